//! Ends running compactions early. `lsm_tree` offers no call for that, but a filter's error has this effect.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use lsm_tree::compaction::filter::{CompactionFilter, Context, Factory, ItemAccessor, Verdict};

/// Makes all compactions of a tree fail while it has been raised more often than lowered.
#[derive(Clone, Default)]
pub(super) struct Interrupt(Arc<AtomicUsize>);

impl Interrupt {
    pub(super) fn raise(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn lower(&self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }

    pub(super) fn is_raised(&self) -> bool {
        self.0.load(Ordering::Relaxed) > 0
    }

    /// Returns whether a compaction failed only because it was interrupted.
    pub(super) fn has_caused(&self, error: &lsm_tree::Error) -> bool {
        self.is_raised()
            && matches!(error, lsm_tree::Error::Io(error) if error.kind() == io::ErrorKind::Interrupted)
    }
}

impl Factory for Interrupt {
    fn name(&self) -> &str {
        "interrupt"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(self.clone())
    }
}

impl CompactionFilter for Interrupt {
    fn filter_item(&mut self, _: ItemAccessor<'_>, _: &Context) -> lsm_tree::Result<Verdict> {
        if self.is_raised() {
            Err(lsm_tree::Error::Io(io::ErrorKind::Interrupted.into()))
        } else {
            Ok(Verdict::Keep)
        }
    }
}
