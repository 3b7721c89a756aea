//! The results of an import.

use sterna_storage_mail::mailstore::Applied;

/// What an import has done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    /// Messages that were stored.
    pub copied: u64,
    /// Their size.
    pub copied_octets: u64,
    /// Messages that were imported before, or that the account has already.
    pub existed: u64,
    /// Messages that got other flags.
    pub flags_changed: u64,
    /// Messages that were moved to another mailbox.
    pub moved: u64,
    /// Messages that were deleted.
    pub deleted: u64,
    /// Messages that were deleted at the source, and that stay because they were changed here.
    pub spared: u64,
    /// Messages that were left out, because the account may have deleted them long ago.
    pub skipped: u64,
    /// Messages and folders that were reported to `Observer::fail`.
    pub failed: u64,
    /// Whether the import is incomplete because `Observer::should_stop` has ended it.
    pub is_stopped: bool,
}

impl Totals {
    /// Counts the changes that a difference has caused.
    pub(super) fn add(&mut self, applied: &Applied) {
        match applied {
            Applied::Stored => self.copied += 1,
            Applied::Existed { is_moved, has_new_flags } => {
                self.moved += u64::from(*is_moved);
                self.flags_changed += u64::from(*has_new_flags);
            }
            Applied::Deleted => self.deleted += 1,
            Applied::Spared => self.spared += 1,
            Applied::Skipped => self.skipped += 1,
            Applied::Noted | Applied::TextNeeded | Applied::Refused(_) => {}
        }
    }
}
