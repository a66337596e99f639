//! The way to the program of a store (`run:`), which the worker runs.

use election::Span;

use crate::elector::executor_orders::ExecutorOrders;
use crate::ipc::store::{ProgramCall, ProgramOutput};
use crate::program_store::Caller;

/// Has the worker call the program.
pub(in crate::elector) type Programs = ExecutorOrders<ProgramCall, ProgramOutput, ()>;

impl Caller for Programs {
    async fn call(&self, call: ProgramCall) -> Result<ProgramOutput, String> {
        let late = |patience: Span| format!("it has not answered within {patience}");
        self.give(call, late).await.map_err(|refusal| refusal.text)
    }
}
