//! Draws choices from the fuzzer's bytes, front to back. After the last byte every choice is the
//! first one, so the meaning of an input does not depend on what follows it.

/// The remaining bytes.
#[derive(Clone, Debug)]
pub struct Draw<'a> {
    rest: &'a [u8],
}

impl<'a> Draw<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Returns whether all bytes are used.
    pub fn is_over(&self) -> bool {
        self.rest.is_empty()
    }

    /// The next byte, or 0 at the end of the input.
    pub fn byte(&mut self) -> u8 {
        let Some((first, rest)) = self.rest.split_first() else { return 0 };
        self.rest = rest;
        *first
    }

    /// A number from 0 to `count` - 1. `count` is at most 256.
    pub fn below(&mut self, count: usize) -> usize {
        usize::from(self.byte()) % count
    }

    pub fn pick<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.below(of.len())]
    }

    pub fn flag(&mut self) -> bool {
        self.byte() & 1 == 1
    }

    /// Returns `true` once in `count` cases, and never after the last byte.
    pub fn rarely(&mut self, count: usize) -> bool {
        self.below(count) == count - 1
    }

    pub fn number(&mut self) -> u64 {
        let mut bytes = [0; 8];
        bytes.fill_with(|| self.byte());
        u64::from_le_bytes(bytes)
    }

    /// A number close to `base` in half of the cases, else a small or any number. The core compares
    /// numbers with known ones, and random numbers almost never match those.
    pub fn near(&mut self, base: u64) -> u64 {
        match self.byte() {
            any @ 0..=223 => base.saturating_add_signed(STEPS[usize::from(any) % STEPS.len()]),
            small @ 224..=247 => u64::from(small - 224),
            248..=251 => base.saturating_add(1 << 32).saturating_sub(u64::from(self.byte() % 4)),
            252..=253 => u64::MAX - u64::from(self.byte()),
            _ => self.number(),
        }
    }

    /// All remaining bytes.
    pub fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.rest)
    }

    /// Up to `most` of the next bytes.
    pub fn some(&mut self, most: usize) -> &'a [u8] {
        let (some, rest) = self.rest.split_at(most.min(self.rest.len()));
        self.rest = rest;
        some
    }
}

/// The nearest first.
const STEPS: [i64; 7] = [0, 1, -1, 2, -2, 3, -3];
