//! The elector's handle to the tasks of this server, which the worker runs. It knows how they are, and
//! forwards changes.

use control::interface::{Done, Refusal};
use control::task::{ChangeTask, Task};
use election::Span;

use super::executor_orders::ExecutorOrders;

pub type Tasks = ExecutorOrders<ChangeTask, Done, Task>;

impl Tasks {
    /// Has the worker change or run a task. Returns what was done, or why not, with the remedy.
    pub async fn change(&self, change: ChangeTask) -> Result<Done, Refusal> {
        let late = |patience: Span| {
            format!(
                "the process that runs the tasks has not answered within {patience}: see `bossctl task \
                 list` for what has changed, and look at the disk that has the state directory"
            )
        };
        self.give(change, late).await
    }
}
