//! Brings the job to the node that a test needs. A priority is not enough for that: on a busy machine
//! another node can win the first election, and a boss stays.

use control::client::PATIENCE;
use control::interface::Switchover;

use crate::{Acting, Bed, agreed};

impl Bed {
    /// Waits for a boss, and hands the job over to this node if it is another one.
    pub fn make_boss(&mut self, index: usize) -> Acting {
        let mut boss = self.boss();
        for _ in 0..HANDOVERS {
            if boss.index != index {
                self.order_switchover(index, &boss);
                boss = self.boss_after(&boss);
            }
        }
        assert_eq!(boss.index, index, "the job has not arrived after {HANDOVERS} switchovers");
        boss
    }

    /// The same for a node whose promote hangs or fails. Returns as soon as its hooks have created this
    /// file in its directory.
    pub fn offer_job(&mut self, index: usize, file: &str) {
        let file = self.node(index).dir.join(file);
        let mut asked = 0;
        for _ in 0..=HANDOVERS {
            let other = self.until(&format!("{} or another boss", file.display()), |seen| {
                let other = agreed(seen).filter(|boss| boss.index != index && boss.epoch > asked);
                if file.exists() { Some(None) } else { other.map(Some) }
            });
            let Some(other) = other else { return };
            self.order_switchover(index, &other);
            asked = other.epoch;
        }
        panic!("no hook has created {}", file.display());
    }

    /// Repeats the order while it is refused: the boss may not have heard the node yet.
    fn order_switchover(&self, index: usize, boss: &Acting) {
        let order = Switchover { to: self.node(index).name.clone() };
        crate::until(&format!("a switchover from {} to {}", boss.name, order.to), || {
            self.node(boss.index).client(PATIENCE).ok()?.switchover(&order).ok()
        });
    }
}

/// A handover can end at a third node if the successor is slow.
const HANDOVERS: usize = 2;
