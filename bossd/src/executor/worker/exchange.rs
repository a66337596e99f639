//! What a program gets on its standard input, and answers on its standard output.

use std::cell::{Cell, RefCell};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{ChildStdin, ChildStdout};

#[derive(Debug, Default)]
pub(super) struct Exchange {
    pub(super) input: Vec<u8>,
    /// Empty until the program has closed its standard output.
    pub(super) output: RefCell<Vec<u8>>,
    /// `None` if the program was killed or could not be started.
    pub(super) status: Cell<Option<i32>>,
    /// The program has ended, but a process that it has started still has its output open.
    pub(super) is_left_open: Cell<bool>,
}

impl Exchange {
    /// Writes the input, and reads the output until its end or until it is longer than `most`. Returns
    /// its length.
    pub(super) async fn carry_out(
        &self,
        stdin: Option<ChildStdin>,
        stdout: Option<ChildStdout>,
        most: usize,
    ) -> usize {
        let write = async {
            if let Some(mut stdin) = stdin {
                // A program may end without reading it. Then its exit status says what that means.
                let _ = stdin.write_all(&self.input).await;
            }
        };
        let read = async {
            let mut output = Vec::new();
            if let Some(stdout) = stdout {
                let longest = u64::try_from(most).unwrap_or(u64::MAX).saturating_add(1);
                // What comes before an error is incomplete.
                if stdout.take(longest).read_to_end(&mut output).await.is_err() {
                    output.clear();
                }
            }
            output
        };
        let ((), output) = tokio::join!(write, read);
        let length = output.len();
        self.output.replace(output);
        length
    }
}
