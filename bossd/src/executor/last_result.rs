//! Keeps the last result of a function. Checks that read the same files every few seconds then parse them
//! only after a change, and the code of the parsers need not stay in memory.

pub(super) struct LastResult<Input, Output>(Option<(Input, Output)>);

impl<Input, Output> Default for LastResult<Input, Output> {
    fn default() -> Self {
        Self(None)
    }
}

impl<Input: PartialEq, Output> LastResult<Input, Output> {
    /// Calls `work` unless `input` is the same as last time. So `input` must stand for everything that the
    /// result depends on.
    pub(super) fn of(&mut self, input: Input, work: impl FnOnce(&Input) -> Output) -> &Output {
        self.0.take_if(|(last, _)| *last != input);
        &self.0.get_or_insert_with(|| compute(input, work)).1
    }
}

/// The linker can place this apart from the code that runs at rest.
#[inline(never)]
fn compute<Input, Output>(input: Input, work: impl FnOnce(&Input) -> Output) -> (Input, Output) {
    let output = work(&input);
    (input, output)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_work_is_done_again_only_after_a_change() {
        let (mut last, mut done) = (LastResult::default(), Vec::new());
        for input in [1, 1, 2, 2, 1] {
            let doubled = last.of(input, |input| {
                done.push(*input);
                input * 2
            });
            assert_eq!(*doubled, input * 2);
        }
        assert_eq!(done, [1, 2, 1]);
    }
}
