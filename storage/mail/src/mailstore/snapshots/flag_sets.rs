//! Flag sets of a mailbox in memory. Each distinct set is kept once, so that a message stores only the number
//! of its set.

use std::collections::HashMap;
use std::sync::Arc;

use sterna_storage_types::Flags;

use crate::mailstore::records::keywords::{KeywordTable, StoredFlags};

/// Number of a flag set of one mailbox. It is valid only within its snapshot, because a later snapshot may
/// renumber the sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FlagSetId(pub u32);

/// All flag sets that a view has seen. The table only grows, until it is rebuilt without the unused sets.
#[derive(Debug, Clone, Default)]
pub(crate) struct FlagSetTable {
    sets: Vec<Arc<Flags>>,
    numbers: HashMap<StoredFlags, FlagSetId>,
    stored: Vec<StoredFlags>,
    // Ids of the sets without keywords, by system flags. Nearly all messages have one of these.
    plain: Box<[Option<FlagSetId>; 32]>,
    // Number of keywords in all sets together.
    keywords: u64,
}

impl FlagSetTable {
    pub(crate) fn len(&self) -> usize {
        self.sets.len()
    }

    /// Returns the number of keywords in all sets together. Keywords account for most of the table's memory.
    pub(crate) fn keywords(&self) -> u64 {
        self.keywords
    }

    #[inline]
    pub(crate) fn set(&self, id: FlagSetId) -> &Arc<Flags> {
        &self.sets[id.0 as usize]
    }

    pub(crate) fn stored(&self, id: FlagSetId) -> &StoredFlags {
        &self.stored[id.0 as usize]
    }

    /// Returns the id of a flag set that is in the table.
    pub(crate) fn find(&self, stored: &StoredFlags) -> Option<FlagSetId> {
        if stored.keywords.is_empty() {
            return self.plain[usize::from(stored.system.bits())];
        }
        self.numbers.get(stored).copied()
    }

    /// Returns the id of a flag set, adding it if it is new.
    pub(crate) fn intern(&mut self, stored: &StoredFlags, keywords: &KeywordTable) -> FlagSetId {
        if let Some(id) = self.find(stored) {
            return id;
        }
        let id = FlagSetId(self.sets.len() as u32);
        self.keywords += stored.keywords.len() as u64;
        self.sets.push(Arc::new(keywords.decode_flags(stored)));
        self.stored.push(stored.clone());
        if stored.keywords.is_empty() {
            self.plain[usize::from(stored.system.bits())] = Some(id);
        } else {
            self.numbers.insert(stored.clone(), id);
        }
        id
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::{SystemFlag, SystemFlags};

    use super::*;

    #[test]
    fn equal_flag_sets_share_one_id() {
        let mut keywords = KeywordTable::default();
        let mut table = FlagSetTable::default();
        let seen = StoredFlags { system: SystemFlags::EMPTY.with(SystemFlag::Seen), ..Default::default() };
        let tagged = Flags { keywords: ["$Junk".parse().expect("atom")].into(), ..Flags::default() };
        let stored = keywords.encode_flags(&tagged).expect("fits");
        let ids = [table.intern(&seen, &keywords), table.intern(&stored, &keywords)];
        assert_eq!(ids, [table.intern(&seen, &keywords), table.intern(&stored, &keywords)]);
        assert_eq!(**table.set(ids[1]), tagged);
    }
}
