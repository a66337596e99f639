//! The timing of a cluster: heartbeat h, lease L, promise P, fence window D, slot delta, and the
//! bound rho on the rate error of a clock. This file checks the relations between them on which the
//! guarantee rests, and computes the bounds that `bossd --check` prints (PROTOCOL.md 7).

use std::fmt;

use crate::moment::Span;

/// The longest promise. A vote is never withheld for longer.
pub const LONGEST_PROMISE: Span = Span::from_secs(60);
/// The shortest heartbeat interval. Below it the noise of the scheduler is larger than the
/// interval.
pub const SHORTEST_HEARTBEAT: Span = Span::from_millis(5);
/// The largest rate error that can be configured, in parts per million.
pub const LARGEST_RHO_PPM: u32 = 50_000;
/// C2: how long an attempt at an election waits for the vote of a store.
const STORE_PATIENCE: Span = Span::from_secs(1);

/// Defaults for one kind of network.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Profile {
    /// Bare metal with realtime scheduling. A failover takes a fifth of a second.
    Fast,
    /// One data centre. This is the default.
    Lan,
    /// Virtual machines that may be paused for a while.
    Vm,
    /// Two servers, with a record in a store as the third vote (PROTOCOL.md 6). The store takes up to
    /// 600 ms for a request.
    Pair,
    /// Sites with a round trip of up to 80 ms.
    Wan,
}

impl Profile {
    /// All profiles, in the order of the manual.
    pub const ALL: [Self; 5] = [Self::Fast, Self::Lan, Self::Vm, Self::Pair, Self::Wan];

    /// The name in cluster.toml.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Lan => "lan",
            Self::Vm => "vm",
            Self::Pair => "pair",
            Self::Wan => "wan",
        }
    }

    /// The round trip that the printed bounds assume.
    pub const fn round_trip(self) -> Span {
        match self {
            Self::Fast => Span::from_millis(1),
            Self::Lan => Span::from_millis(5),
            Self::Vm => Span::from_millis(10),
            // To the store.
            Self::Pair => Span::from_millis(50),
            Self::Wan => Span::from_millis(80),
        }
    }

    /// The time of a durable write that the printed bounds assume.
    const fn durable_write(self) -> Span {
        match self {
            Self::Fast => Span::from_millis(2),
            Self::Lan | Self::Vm | Self::Pair | Self::Wan => Span::from_millis(10),
        }
    }
}

/// The timing of a cluster. It is a part of the cluster state, so all members use the same.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Timing {
    /// The profile that gave the defaults.
    pub profile: Profile,
    /// h: the interval of heartbeats.
    pub heartbeat: Span,
    /// L: how long a leader may act after it has sent a heartbeat that a quorum acknowledges.
    pub lease: Span,
    /// D: how long an urgent demote may take, with everything that belongs to it.
    pub fence: Span,
    /// rho: the bound on the rate error of a clock, in parts per million.
    pub rho_ppm: u32,
    /// delta: the distance between the starts of two candidates.
    pub slot: Span,
    /// eps: added to every wait for the resolution of clocks and the cost of reading them.
    pub margin: Span,
}

/// Why a timing is refused. The text names the keys of cluster.toml.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimingError {
    /// h is below [`SHORTEST_HEARTBEAT`].
    HeartbeatTooShort(Span),
    /// L is below 4 h.
    LeaseTooShort { lease: Span, least: Span },
    /// P is above [`LONGEST_PROMISE`].
    PromiseTooLong(Span),
    /// D is zero, or D' is above [`LONGEST_PROMISE`].
    FenceOutOfRange(Span),
    /// rho is above [`LARGEST_RHO_PPM`].
    RhoTooLarge(u32),
}

impl Timing {
    /// The defaults of `profile` (the table in PROTOCOL.md 7).
    pub const fn of(profile: Profile) -> Self {
        let (h, l, d, slot, margin) = match profile {
            Profile::Fast => (20, 100, 50, 5, 2),
            Profile::Lan => (80, 400, 800, 15, 5),
            Profile::Vm => (300, 1_500, 1_500, 25, 5),
            Profile::Pair => (100, 1_400, 800, 25, 5),
            Profile::Wan => (500, 3_000, 2_000, 250, 5),
        };
        Self {
            profile,
            heartbeat: Span::from_millis(h),
            lease: Span::from_millis(l),
            fence: Span::from_millis(d),
            rho_ppm: 5_000,
            slot: Span::from_millis(slot),
            margin: Span::from_millis(margin),
        }
    }

    /// P = L(1+rho)/(1-rho) + eps: how long a voter's promise lasts.
    pub fn promise(&self) -> Span {
        self.outlasting(self.lease)
    }

    /// D' = D(1+rho)/(1-rho) + eps: how long a successor waits for a predecessor's fence window.
    pub fn fence_wait(&self) -> Span {
        self.outlasting(self.fence)
    }

    /// Q: how long the promise in the record of a store lasts (N2). It is renewed after a third, and its
    /// last quarter is still as long as P.
    pub fn record_promise(&self) -> Span {
        self.promise().times(4).max(Span::from_secs(10)).min(LONGEST_PROMISE)
    }

    /// N1: how long the answer of a store is waited for. Then the record is read to learn what became of the
    /// request. A slow store needs a long lease, which then leaves time for one more request.
    pub fn store_patience(&self) -> Span {
        self.lease.part(2).clamp(Span::from_secs(1), Span::from_secs(5))
    }

    /// Returns how long to wait by one clock until `span` has passed by another clock, if both are
    /// as wrong as rho permits.
    pub fn outlasting(&self, span: Span) -> Span {
        outlast(span, self.rho_ppm, self.margin)
    }

    /// G4: how long a member may act in its role after its last reply that the leader has got.
    pub fn role_right(&self) -> Span {
        self.lease.times(2)
    }

    /// T: how long a leader waits for a member that is silent. The member has then given up its role
    /// (G6).
    pub fn role_wait(&self) -> Span {
        self.outlasting(self.role_right().plus(self.fence))
    }

    /// W4: how much of the lease must be left when a promote starts. A whole lease is never left, because it
    /// counts from the sending of a heartbeat.
    pub fn promote_margin(&self) -> Span {
        self.heartbeat.max(Span::from_millis(20)).min(self.lease.part(2))
    }

    /// C2: the longest duration of an attempt at an election.
    pub fn attempt(&self) -> Span {
        if self.profile == Profile::Pair {
            return STORE_PATIENCE.min(self.promise());
        }
        let wanted = self.profile.round_trip().times(4).plus(self.profile.durable_write().times(2));
        wanted.max(self.slot.times(8)).min(self.promise().part(2))
    }

    /// C2: how long to wait for voters whose disks may be as slow as this node's, which took
    /// `durable` to write its vote.
    pub fn attempt_on(&self, durable: Span) -> Span {
        self.attempt().max(durable.times(2).min(self.promise()))
    }

    /// Checks the relations in PROTOCOL.md 7.
    pub fn check(&self) -> Result<(), TimingError> {
        if self.heartbeat < SHORTEST_HEARTBEAT {
            return Err(TimingError::HeartbeatTooShort(self.heartbeat));
        }
        if self.rho_ppm > LARGEST_RHO_PPM {
            return Err(TimingError::RhoTooLarge(self.rho_ppm));
        }
        let least = self.heartbeat.times(4);
        if self.lease < least {
            return Err(TimingError::LeaseTooShort { lease: self.lease, least });
        }
        if self.promise() > LONGEST_PROMISE {
            return Err(TimingError::PromiseTooLong(self.promise()));
        }
        if self.fence == Span::ZERO || self.fence_wait() > LONGEST_PROMISE {
            return Err(TimingError::FenceOutOfRange(self.fence));
        }
        Ok(())
    }

    /// Returns what an operator can expect with this number of voters, without the time of hooks.
    pub fn bounds(&self, voters: u32) -> Bounds {
        self.bounds_with(voters, self.profile.round_trip())
    }

    /// The same if each answer of another voter takes `rtt`.
    pub fn bounds_with(&self, voters: u32, rtt: Span) -> Bounds {
        let fsync = self.profile.durable_write();
        let write = rtt.plus(fsync);
        let slots = self.slot.times(u64::from(voters.saturating_sub(1)));
        let election = slots.plus(self.slot).plus(rtt.times(2)).plus(fsync);
        Bounds {
            host_loss_worst: self
                .promise()
                .plus(election)
                .plus(write.max(self.fence_wait()))
                .plus(write),
            host_loss_least: self.promise().minus(self.heartbeat).plus(self.fence_wait()),
            elector_crash: slots.plus(write.times(3)),
            graceful: write.times(3),
            stall_tolerated: self.lease.minus(self.heartbeat),
        }
    }
}

/// span (1+rho)/(1-rho) + eps.
fn outlast(span: Span, rho_ppm: u32, margin: Span) -> Span {
    let million = 1_000_000_u128;
    let rho = u128::from(rho_ppm);
    let stretched =
        (u128::from(span.as_nanos()) * (million + rho)).div_ceil(million - rho.min(million - 1));
    Span::from_nanos(u64::try_from(stretched).unwrap_or(u64::MAX)).plus(margin)
}

/// The figures that `bossd --check` prints. The time of hooks is added to them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// After the loss of the boss's host, the next promote hook starts within this time. This
    /// assumes the profile's round trip and write time, and an election that succeeds at the first
    /// attempt.
    pub host_loss_worst: Span,
    /// After the loss of the boss's host, no promote hook starts before this time.
    pub host_loss_least: Span,
    /// After the boss's elector has died: from its restart to the next promote hook.
    pub elector_crash: Span,
    /// In a planned change: from the end of the demote hooks to the start of the promote hooks.
    pub graceful: Span,
    /// How long the boss's election thread may stand still without losing the lease.
    pub stall_tolerated: Span,
}

impl std::error::Error for TimingError {}

impl fmt::Display for TimingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HeartbeatTooShort(h) => {
                write!(f, "heartbeat is {h}, but must be at least {SHORTEST_HEARTBEAT}")
            }
            Self::LeaseTooShort { lease, least } => write!(
                f,
                "lease is {lease}, but must be at least four heartbeats ({least}): one lost \
                 datagram would cost the boss its lease"
            ),
            Self::PromiseTooLong(p) => write!(
                f,
                "lease gives a promise of {p}, but votes may be withheld for {LONGEST_PROMISE} at \
                 most: shorten lease"
            ),
            Self::FenceOutOfRange(d) => write!(
                f,
                "fence-window is {d}, but must be above zero and, with the clocks' error, at most \
                 {LONGEST_PROMISE}"
            ),
            Self::RhoTooLarge(ppm) => write!(
                f,
                "rho is {} %, but must be at most {} %",
                f64::from(*ppm) / 10_000.0,
                f64::from(LARGEST_RHO_PPM) / 10_000.0
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_profiles_keep_the_relations_and_the_table_of_the_protocol() {
        let worst_ms = |p| Timing::of(p).bounds(3).host_loss_worst.as_millis();
        for profile in Profile::ALL {
            Timing::of(profile).check().expect("a profile is valid");
        }
        assert!((170..=200).contains(&worst_ms(Profile::Fast)), "{}", worst_ms(Profile::Fast));
        assert!((1_250..=1_400).contains(&worst_ms(Profile::Lan)), "{}", worst_ms(Profile::Lan));
        assert!((3_050..=3_200).contains(&worst_ms(Profile::Vm)), "{}", worst_ms(Profile::Vm));
        assert!((2_400..2_500).contains(&worst_ms(Profile::Pair)), "{}", worst_ms(Profile::Pair));
        assert!((5_700..=6_100).contains(&worst_ms(Profile::Wan)), "{}", worst_ms(Profile::Wan));
    }

    #[test]
    fn a_promise_outlasts_a_lease_on_the_worst_clocks() {
        for profile in Profile::ALL {
            let timing = Timing::of(profile);
            let rho = f64::from(timing.rho_ppm) / 1e6;
            let promise_real = timing.promise().as_nanos() as f64 / (1.0 + rho);
            let lease_real = timing.lease.as_nanos() as f64 / (1.0 - rho);
            assert!(promise_real > lease_real, "{profile:?}");
        }
    }

    #[test]
    fn the_promise_in_a_record_covers_heartbeats_until_it_is_renewed() {
        let longest = Timing { lease: Span::from_secs(14), ..Timing::of(Profile::Wan) };
        for timing in Profile::ALL.map(Timing::of).into_iter().chain([longest]) {
            let (promise, record) = (timing.promise(), timing.record_promise());
            let renewed = record.part(3).plus(timing.heartbeat.times(2));
            assert!(renewed.plus(promise) < record.part(10).times(9), "{timing:?}");
        }
    }

    #[test]
    fn a_role_is_given_again_after_its_right_and_the_fence_window() {
        for profile in Profile::ALL {
            let timing = Timing::of(profile);
            let rho = f64::from(timing.rho_ppm) / 1e6;
            let wait_real = timing.role_wait().as_nanos() as f64 / (1.0 + rho);
            let act_real = timing.role_right().plus(timing.fence).as_nanos() as f64 / (1.0 - rho);
            assert!(wait_real > act_real, "{profile:?}");
            assert!(timing.role_right() > timing.promise(), "it outlasts the election of a leader");
        }
    }

    #[test]
    fn invalid_timings_are_refused_with_the_reason() {
        let lan = Timing::of(Profile::Lan);
        let short = Timing { lease: Span::from_millis(319), ..lan };
        assert!(matches!(short.check(), Err(TimingError::LeaseTooShort { .. })));
        let long = Timing { lease: Span::from_secs(60), ..lan };
        assert!(matches!(long.check(), Err(TimingError::PromiseTooLong(_))));
        let none = Timing { fence: Span::ZERO, ..lan };
        assert!(matches!(none.check(), Err(TimingError::FenceOutOfRange(_))));
        let wild = Timing { rho_ppm: 50_001, ..lan };
        assert!(matches!(wild.check(), Err(TimingError::RhoTooLarge(_))));
        let quick = Timing { heartbeat: Span::from_millis(4), ..lan };
        assert!(matches!(quick.check(), Err(TimingError::HeartbeatTooShort(_))));
    }
}
