//! A value that its copies share until one of them is changed. The election's thread copies all facts
//! several times a second, and most of them seldom change.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub struct CopyOnWrite<T>(Arc<T>);

impl<T> From<T> for CopyOnWrite<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Deref for CopyOnWrite<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for CopyOnWrite<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_shares_the_value_and_does_not_see_a_later_change() {
        let mut value = CopyOnWrite::from(vec![1]);
        let copy = value.clone();
        assert_eq!(copy.as_ptr(), value.as_ptr());
        value.push(2);
        assert_eq!((&*copy, &*value), (&vec![1], &vec![1, 2]));
    }
}
