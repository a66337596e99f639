//! What the hosts of a contender serve: virtual addresses that follow health checks. The same for boss
//! and keepalived.

use std::net::Ipv4Addr;

use network::SHARED;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// Nothing; there is only the action.
    None,
    /// The shared address, with a check of a file.
    One,
    /// Four addresses, with four checks: two files, the interface, and a program that runs every
    /// second.
    Four,
}

/// The end of the names of contenders with [`Service::One`].
pub const ONE: &str = ", one address";
/// The end of the names of contenders with [`Service::Four`].
pub const FOUR: &str = ", 4 addresses, 4 checks";

impl Service {
    pub(super) fn suffix(self) -> &'static str {
        match self {
            Self::None => "",
            Self::One => ONE,
            Self::Four => FOUR,
        }
    }

    /// Describes the service for the results.
    pub(crate) fn configured(self) -> &'static str {
        match self {
            Self::None => "",
            Self::One => ", one address, a check of a file",
            Self::Four => {
                ", four addresses, checks of two files, of the interface and of a program that runs every \
                 second"
            }
        }
    }

    pub(super) fn addresses(self) -> Vec<Ipv4Addr> {
        let count = match self {
            Self::None => 0,
            Self::One => 1,
            Self::Four => 4,
        };
        (0..count).map(|number| Ipv4Addr::from_bits(SHARED.to_bits() + number)).collect()
    }

    /// Returns the names of the checked files. A host is ill while the first one contains 1.
    pub(super) fn files(self) -> &'static [&'static str] {
        match self {
            Self::None => &[],
            Self::One => &[ILL],
            Self::Four => &[ILL, "other"],
        }
    }

    /// Returns whether the interface is checked, and a program.
    pub(super) fn checks_more(self) -> bool {
        self == Self::Four
    }
}

/// The file that makes a host ill.
pub(super) const ILL: &str = "ill";
