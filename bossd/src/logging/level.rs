//! The log level of this process, which can be changed at run time. It has no lock, unlike the filter
//! that the library can reload, because realtime threads log too.

use std::sync::atomic::{AtomicUsize, Ordering};

use tracing::subscriber::Interest;
use tracing::{Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::Context;

const LEVELS: [Level; 5] = [Level::ERROR, Level::WARN, Level::INFO, Level::DEBUG, Level::TRACE];
/// A place in [`LEVELS`].
static PRESENT: AtomicUsize = AtomicUsize::new(0);

/// Sets the level, and tells the code that logs.
pub(super) fn set(level: Level) {
    let place = LEVELS.partition_point(|other| *other < level);
    if PRESENT.swap(place, Ordering::Relaxed) != place {
        tracing_core::callsite::rebuild_interest_cache();
    }
}

/// The layer that leaves out each line that the level does not include.
pub(super) struct ByLevel;

impl<S: Subscriber> Layer<S> for ByLevel {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if *metadata.level() <= present() { Interest::always() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        *metadata.level() <= present()
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(present().into())
    }
}

fn present() -> Level {
    LEVELS[PRESENT.load(Ordering::Relaxed)]
}
