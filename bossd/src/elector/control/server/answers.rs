//! Answers queries from the latest picture, without waiting.

use std::sync::Arc;

use control::interface::{
    Apply, CompareReply, ExplainReply, HistoryReply, HooksReply, PlanReply, Refusal, RefusalKind,
    StatusReply,
};
use control::varlink::Fault;
use serde_json::Value;

use super::Connection;
use crate::clock::now;
use crate::elector::control::apply;
use crate::elector::view::explain::explain;
use crate::elector::view::hooks;
use crate::elector::view::picture::Picture;
use crate::elector::view::posture::present;
use crate::hooks::plan::HookEvent;

impl Connection {
    /// Returns the latest picture. It is not borrowed for longer, because the election's thread
    /// would wait for that.
    fn picture(&self) -> Arc<Picture> {
        self.shared.pictures.borrow().clone()
    }

    pub(super) fn status(&self) -> Value {
        let status = present(self.picture().status(), now());
        serde_json::to_value(StatusReply { status }).expect("a status is JSON")
    }

    pub(super) fn explanation(&self, node: Option<&str>) -> Result<Value, Fault> {
        let picture = self.picture();
        let name = node.unwrap_or(&picture.status().node);
        let Some(explanation) = explain(&picture, now(), name) else {
            let text = picture.status().no_member(name);
            return Err(Refusal::new(RefusalKind::UnknownNode, text).into());
        };
        Ok(serde_json::to_value(ExplainReply { explanation }).expect("an explanation is JSON"))
    }

    pub(super) fn comparison(&self, asked: &Apply) -> Result<Value, Fault> {
        let picture = self.picture();
        let comparison = apply::compare(&picture, &asked.file, &asked.text)?;
        Ok(serde_json::to_value(CompareReply { comparison }).expect("a comparison is JSON"))
    }

    pub(super) fn hooks(&self) -> Value {
        let hooks = hooks::hooks(&self.picture());
        serde_json::to_value(HooksReply { hooks }).expect("a list is JSON")
    }

    pub(super) fn plan(&self, event: HookEvent) -> Value {
        let plan = hooks::planned(&self.picture(), event);
        serde_json::to_value(PlanReply { plan }).expect("a plan is JSON")
    }

    pub(super) fn history(&self) -> Value {
        let history = self.picture().history();
        serde_json::to_value(HistoryReply { history }).expect("a history is JSON")
    }
}
