//! A store behind a program (`run:`), which the worker runs.

use ::store::{Failure, Object, Store, Swap};
use election::Span;

use crate::elector::executor_orders::ExecutorOrders;
use crate::ipc::store::{ProgramCall, ProgramOutput, ProgramVerb, object_in};

/// Has the worker call the program.
pub(in crate::elector) type Programs = ExecutorOrders<ProgramCall, ProgramOutput, ()>;

pub(super) struct ProgramStore {
    pub(super) address: String,
    /// What is added to the key of the record, for an object beside it.
    pub(super) beside: Option<String>,
    pub(super) programs: Programs,
}

impl ProgramStore {
    async fn call(&self, verb: ProgramVerb) -> Result<ProgramOutput, Failure> {
        let (address, beside) = (self.address.clone(), self.beside.clone());
        let late = |patience: Span| format!("it has not answered within {patience}");
        let answer = self.programs.give(ProgramCall { address, beside, verb }, late).await;
        answer.map_err(|why| Failure::Unknown(format!("the program of the store: {why}")))
    }
}

impl Store for ProgramStore {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        self.call(ProgramVerb::Read).await?.map(object).transpose()
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        let (expected, text) = (expected.map(str::to_owned), bytes.to_vec());
        match self.call(ProgramVerb::Swap { expected, text }).await? {
            Some(output) => Ok(Swap::Done(object(output)?.tag)),
            None => Ok(Swap::Changed),
        }
    }
}

fn object(output: Vec<u8>) -> Result<Object, Failure> {
    let why = "the program of the store: it has written no version in its first line";
    object_in(output).ok_or_else(|| Failure::Unknown(why.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(answer: Result<ProgramOutput, String>) -> ProgramStore {
        let waiting = std::sync::Arc::new(std::sync::OnceLock::<Programs>::new());
        let answers = std::sync::Arc::clone(&waiting);
        let programs = Programs::new(move |ask, _| {
            answers.get().expect("it is set").answered(ask, answer.clone());
            true
        });
        assert!(waiting.set(programs.clone()).is_ok());
        ProgramStore { address: "run:/usr/bin/store web".to_owned(), beside: None, programs }
    }

    #[tokio::test]
    async fn the_first_line_is_the_tag_and_an_output_without_one_says_nothing() {
        let output = program(Ok(Some(b"7\nboss\ntext".to_vec())));
        let object = Object { tag: "7".to_owned(), bytes: b"boss\ntext".to_vec() };
        assert_eq!(output.read().await, Ok(Some(object)));
        assert_eq!(output.swap(None, b"").await, Ok(Swap::Done("7".to_owned())));
        let none = program(Ok(None));
        assert_eq!(none.read().await, Ok(None));
        assert_eq!(none.swap(Some("7"), b"").await, Ok(Swap::Changed));
        for unknown in [Ok(Some(Vec::new())), Ok(Some(b"\ntext".to_vec())), Err("gone".to_owned())]
        {
            let program = program(unknown);
            assert!(matches!(program.read().await, Err(Failure::Unknown(_))));
            assert!(matches!(program.swap(None, b"").await, Err(Failure::Unknown(_))));
        }
    }
}
