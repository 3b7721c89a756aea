//! Checks that the numbers of IMAP ascend and are never used again (I2), whichever node has named them.

use std::collections::BTreeMap;

/// What a response says about a mailbox.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Counters {
    pub(crate) uid_validity: Option<u64>,
    pub(crate) uid_next: Option<u64>,
    pub(crate) highest_modseq: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Numbers {
    /// The highest values of each mailbox, by account and name.
    highest: BTreeMap<String, Counters>,
    /// The message that each UID of a mailbox has named.
    messages: BTreeMap<(String, u64), usize>,
}

impl Numbers {
    /// Returns the values below which a command that begins now must not go.
    pub(crate) fn floor(&self, mailbox: &str) -> Counters {
        self.highest.get(mailbox).copied().unwrap_or_default()
    }

    /// Records a response. Fails with the broken rule.
    pub(crate) fn raise(
        &mut self,
        mailbox: &str,
        floor: Counters,
        seen: Counters,
    ) -> Result<(), &'static str> {
        let is_below = |seen: Option<u64>, floor: Option<u64>| seen.is_some() && seen < floor;
        let highest = self.highest.entry(mailbox.into()).or_default();
        if seen.uid_validity.zip(highest.uid_validity).is_some_and(|(seen, known)| seen != known) {
            return Err("I2: UIDVALIDITY changes");
        }
        *highest = Counters {
            uid_validity: highest.uid_validity.or(seen.uid_validity),
            uid_next: highest.uid_next.max(seen.uid_next),
            highest_modseq: highest.highest_modseq.max(seen.highest_modseq),
        };
        match (is_below(seen.uid_next, floor.uid_next), is_below(seen.highest_modseq, floor.highest_modseq)) {
            (true, _) => Err("I2: UIDs descend"),
            (_, true) => Err("I2: MODSEQs descend"),
            _ => Ok(()),
        }
    }

    /// Records that a UID names a message. Fails with the other message that it has named.
    pub(crate) fn name(&mut self, mailbox: &str, uid: u64, message: usize) -> Result<(), usize> {
        let known = *self.messages.entry((mailbox.into(), uid)).or_insert(message);
        if known == message { Ok(()) } else { Err(known) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_later_commands_must_see_higher_numbers() {
        let at = |uid_next| Counters { uid_next: Some(uid_next), ..Counters::default() };
        let mut numbers = Numbers::default();
        let early = numbers.floor("INBOX");
        assert_eq!(numbers.raise("INBOX", early, at(5)), Ok(()));
        assert_eq!(numbers.raise("INBOX", early, at(4)), Ok(()), "the commands overlap");
        assert_eq!(numbers.raise("INBOX", numbers.floor("INBOX"), at(4)), Err("I2: UIDs descend"));
    }
}
