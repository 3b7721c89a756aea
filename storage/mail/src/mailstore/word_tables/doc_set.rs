//! Sets of messages within one part of the index. A message is identified by its position in the part.

/// A bitmap with one bit per message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::mailstore) struct DocSet(Vec<u64>);

impl DocSet {
    /// Creates an empty set for a part with this many messages.
    pub(in crate::mailstore) fn none(messages: usize) -> Self {
        Self(vec![0; messages.div_ceil(64)])
    }

    /// Creates the set of all messages.
    pub(in crate::mailstore) fn all(messages: usize) -> Self {
        let mut set = Self::none(messages);
        (0..messages).for_each(|doc| set.insert(doc));
        set
    }

    pub(in crate::mailstore) fn insert(&mut self, doc: usize) {
        self.0[doc / 64] |= 1 << (doc % 64);
    }

    pub(in crate::mailstore) fn contains(&self, doc: usize) -> bool {
        self.0[doc / 64] & 1 << (doc % 64) != 0
    }

    pub(in crate::mailstore) fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    /// Keeps only the messages that are in the other set too.
    pub(in crate::mailstore) fn intersect(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(word, other)| *word &= other);
    }

    /// Returns the messages, ascending.
    pub(in crate::mailstore) fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        self.0.iter().enumerate().flat_map(|(at, word)| {
            let mut left = *word;
            std::iter::from_fn(move || {
                let bit = left.trailing_zeros() as usize;
                left &= left.checked_sub(1)?;
                Some(at * 64 + bit)
            })
        })
    }
}
