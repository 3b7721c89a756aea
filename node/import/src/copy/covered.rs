//! Remembers the messages of the folders so far, so that a virtual folder adds only the others.

use std::collections::HashSet;

use sterna_storage_types::ImportId;

use crate::source::{ListedMessage, MailSource};

/// What tells that two folders show the same message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Mark {
    /// The source's id of the message in all folders.
    Id(u64),
    /// The hash of its text, for sources without such ids.
    Content(ImportId),
    /// Its size, for estimates before the text is read.
    Size(u64),
}

impl Mark {
    /// Returns the mark of a message in the open folder. `otherwise` applies if the source has no id for it.
    pub(super) fn of(source: &dyn MailSource, message: &ListedMessage, otherwise: Self) -> Self {
        source.account_wide_id(message).map_or(otherwise, Self::Id)
    }
}

/// A set of messages. It stays empty unless the import has a virtual folder.
pub(super) struct Covered(Option<HashSet<Mark>>);

impl Covered {
    pub(super) fn new(is_needed: bool) -> Self {
        Self(is_needed.then(HashSet::new))
    }

    pub(super) fn extend(&mut self, marks: impl IntoIterator<Item = Mark>) {
        if let Some(known) = &mut self.0 {
            known.extend(marks);
        }
    }

    pub(super) fn count(&self) -> usize {
        self.0.as_ref().map_or(0, HashSet::len)
    }

    pub(super) fn contains(&self, mark: Mark) -> bool {
        self.0.as_ref().is_some_and(|known| known.contains(&mark))
    }
}
