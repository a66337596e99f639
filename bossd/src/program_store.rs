//! A store behind a program (`run:`): each request is one call of it. The elector and `bossd
//! --check-store` both use it, so they read the same output in the same way.

use store::check::{MISSING, REVIVED};
use store::{Failure, Object, Store, Swap};

use crate::ipc::store::{ProgramCall, ProgramOutput, ProgramVerb};

/// Runs the program of a store, or has it run.
pub(crate) trait Caller {
    /// An error means that the result is unknown.
    async fn call(&self, call: ProgramCall) -> Result<ProgramOutput, String>;
}

pub(crate) struct ProgramStore<C> {
    pub(crate) address: String,
    /// What is added to the key of the record, for an object beside it.
    pub(crate) beside: Option<String>,
    pub(crate) caller: C,
}

impl<C: Caller> ProgramStore<C> {
    async fn call(&self, verb: ProgramVerb) -> Result<Option<Object>, Failure> {
        self.call_for(self.beside.clone(), verb).await
    }

    async fn call_for(
        &self,
        beside: Option<String>,
        verb: ProgramVerb,
    ) -> Result<Option<Object>, Failure> {
        let address = self.address.clone();
        let output = self.caller.call(ProgramCall { address, beside, verb }).await;
        let object = output.and_then(|output| output.map(object_in).transpose());
        object.map_err(|why| Failure::Unknown(format!("the program of the store: {why}")))
    }
}

impl<C: Caller> Store for ProgramStore<C> {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        self.call(ProgramVerb::Read).await
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        let (expected, text) = (expected.map(str::to_owned), bytes.to_vec());
        let written = self.call(ProgramVerb::Swap { expected, text }).await?;
        Ok(written.map_or(Swap::Changed, |object| Swap::Done(object.tag)))
    }

    async fn revives(&self) -> Result<bool, Failure> {
        // Only a version of the program itself is sure to have a form that it accepts.
        let (Some(beside), Some(object)) = (&self.beside, self.read().await?) else {
            return Ok(false);
        };
        let call = |verb| self.call_for(Some(format!("{beside}{MISSING}")), verb);
        let swap = ProgramVerb::Swap { expected: Some(object.tag), text: REVIVED.into() };
        // A program may take a missing record for an error. The read shows what has happened.
        Ok(matches!(call(swap).await, Ok(Some(_))) || call(ProgramVerb::Read).await?.is_some())
    }
}

/// Splits what the program has written: the first line is the tag.
fn object_in(mut output: Vec<u8>) -> Result<Object, String> {
    let end = output.iter().position(|byte| *byte == b'\n').unwrap_or(output.len());
    let bytes = output.split_off(output.len().min(end + 1));
    let tag = String::from_utf8(output).unwrap_or_default().trim().to_owned();
    if tag.is_empty() || tag.len() > LONGEST_TAG || tag.contains(char::is_control) {
        return Err("it has written no version in its first line".to_owned());
    }
    Ok(Object { tag, bytes })
}

/// As long as the tags of real stores.
const LONGEST_TAG: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    type Answer = Result<ProgramOutput, String>;

    impl Caller for Answer {
        async fn call(&self, _: ProgramCall) -> Answer {
            self.clone()
        }
    }

    fn program(caller: Answer) -> ProgramStore<Answer> {
        ProgramStore { address: "run:/usr/bin/store web".to_owned(), beside: None, caller }
    }

    #[tokio::test]
    async fn the_first_line_is_the_tag_and_an_output_without_one_says_nothing() {
        let printed = |text: &str| Ok(Some(text.as_bytes().to_vec()));
        let output = program(printed("7 \r\nboss\ntext"));
        let object = Object { tag: "7".to_owned(), bytes: b"boss\ntext".to_vec() };
        assert_eq!(output.read().await, Ok(Some(object)));
        assert_eq!(output.swap(None, b"").await, Ok(Swap::Done("7".to_owned())));
        let none = program(Ok(None));
        assert_eq!(none.read().await, Ok(None));
        assert_eq!(none.swap(Some("7"), b"").await, Ok(Swap::Changed));
        for unknown in [printed(""), printed("\ntext"), printed(" \ntext"), Err("gone".to_owned())]
        {
            let program = program(unknown);
            assert!(matches!(program.read().await, Err(Failure::Unknown(_))));
            assert!(matches!(program.swap(None, b"").await, Err(Failure::Unknown(_))));
        }
    }
}
