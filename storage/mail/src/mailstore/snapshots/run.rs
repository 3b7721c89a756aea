//! Runs of messages in which UID and MODSEQ advance by constant steps. Checkpoints store messages in this
//! form.

use super::flag_sets::FlagSetId;

/// Messages with adjacent UIDs, equal flags, and evenly spaced MODSEQs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::mailstore) struct Run {
    /// UID and MODSEQ of the first message.
    pub(in crate::mailstore) uid: u32,
    pub(in crate::mailstore) modseq: u64,
    /// Number of messages, at least 1.
    pub(in crate::mailstore) length: u32,
    /// Difference from one MODSEQ to the next.
    pub(in crate::mailstore) step: i64,
    pub(in crate::mailstore) flags: FlagSetId,
}

impl Run {
    /// Returns a run that consists of a single message.
    pub(in crate::mailstore) fn single(uid: u32, modseq: u64, flags: FlagSetId) -> Self {
        Self { uid, modseq, length: 1, step: 0, flags }
    }

    pub(in crate::mailstore) fn last_uid(&self) -> u32 {
        self.uid + (self.length - 1)
    }

    /// Returns the MODSEQ of the message at this position.
    pub(in crate::mailstore) fn modseq_at(&self, at: u32) -> u64 {
        self.modseq.wrapping_add_signed(self.step.wrapping_mul(at.into()))
    }

    pub(in crate::mailstore) fn highest_modseq(&self) -> u64 {
        self.modseq.max(self.modseq_at(self.length - 1))
    }

    /// Splits the run after `length` messages (at least one). Returns the first part, and the rest if there
    /// is any.
    pub(in crate::mailstore) fn split(self, length: u32) -> (Self, Option<Self>) {
        if length >= self.length {
            return (self, None);
        }
        let rest = Self {
            uid: self.uid + length,
            modseq: self.modseq_at(length),
            length: self.length - length,
            ..self
        };
        (Self { length, ..self }, Some(rest))
    }
}
