//! Brings the job to the node that a test needs. A priority is not enough for that: on a busy machine
//! another node can win the first election, and a boss stays.

use control::client::PATIENCE;
use control::interface::Switchover;

use crate::bed::{LONGEST_PAUSE, poll};
use crate::{Acting, Bed, agreed};

impl Bed {
    /// Waits for a boss, and hands the job over to this node if it is another one.
    pub fn make_boss(&mut self, index: usize) -> Acting {
        self.steer(index, |boss| boss.filter(|boss| boss.index == index).cloned())
    }

    /// The same for a node whose promote hangs or fails. Returns as soon as its hooks have created this
    /// file in its directory.
    pub fn offer_job(&mut self, index: usize, file: &str) {
        let file = self.node(index).dir.join(file);
        self.steer(index, |_| file.exists().then_some(()));
    }

    /// Orders each other boss to hand over, until the job has `arrived`. An order that is refused is
    /// repeated: the boss may not have heard the node yet.
    fn steer<T>(&mut self, index: usize, arrived: impl Fn(Option<&Acting>) -> Option<T>) -> T {
        let order = Switchover { to: self.node(index).name.clone() };
        let (mut ordered, mut refusal) = (0, None);
        let found = poll(LONGEST_PAUSE, || {
            let boss = agreed(&self.seen());
            if let Some(found) = arrived(boss.as_ref()) {
                return Some(found);
            }
            let boss = boss.filter(|boss| boss.index != index && boss.epoch > ordered)?;
            match self.node(boss.index).client(PATIENCE).ok()?.switchover(&order) {
                Ok(_) => ordered = boss.epoch,
                Err(why) => refusal = Some(why.to_string()),
            }
            None
        });
        found.unwrap_or_else(|| {
            self.give_up(&format!("the job on {} (last refusal: {refusal:?})", order.to))
        })
    }
}
