//! Parses the parameters of SELECT and EXAMINE (RFC 7162 §7).

use std::num::NonZeroU32;

use sterna_storage_types::ModSeq;

use super::cursor::{Cursor, Parse, SyntaxError};
use super::sequence_set::SequenceSet;

/// `QRESYNC`: what the client knows of the mailbox (RFC 7162 §3.2.5).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resync {
    /// Last known UIDVALIDITY.
    pub uid_validity: NonZeroU32,
    /// Last known HIGHESTMODSEQ. Some clients send 0, which the grammar excludes, and expect to get all
    /// changes.
    pub modseq: ModSeq,
    /// Known UIDs; `None` for all.
    pub known_uids: Option<SequenceSet>,
    /// A sample of sequence numbers, and the UIDs that the client knows for them.
    pub matches: Option<(SequenceSet, SequenceSet)>,
}

impl Cursor<'_> {
    /// Parses what follows the mailbox of SELECT or EXAMINE. Returns whether `CONDSTORE` was given, and the
    /// `QRESYNC` parameter.
    pub(super) fn select_parameters(&mut self) -> Parse<(bool, Option<Resync>)> {
        let mut condstore = false;
        let mut resync = None;
        if self.take(b' ') {
            self.list(|cursor| {
                match cursor.word()?.as_str() {
                    "CONDSTORE" => condstore = true,
                    "QRESYNC" if resync.is_none() => {
                        cursor.space()?;
                        resync = Some(cursor.resync()?);
                    }
                    _ => return Err(SyntaxError("unknown SELECT parameter")),
                }
                Ok(())
            })?;
        }
        Ok((condstore, resync))
    }

    fn resync(&mut self) -> Parse<Resync> {
        self.expect(b'(', "a parenthesized list expected")?;
        let uid_validity = self.nonzero()?;
        self.space()?;
        let modseq = ModSeq(self.number64()?);
        let mut known_uids = None;
        let mut matches = None;
        let mut has_more = self.take(b' ');
        if has_more && self.peek() != Some(b'(') {
            known_uids = Some(self.closed_set()?);
            has_more = self.take(b' ');
        }
        if has_more {
            self.expect(b'(', "a parenthesized list expected")?;
            let sequences = self.closed_set()?;
            self.space()?;
            matches = Some((sequences, self.closed_set()?));
            self.expect(b')', "two sets expected")?;
        }
        self.expect(b')', "unexpected text in QRESYNC")?;
        Ok(Resync { uid_validity, modseq, known_uids, matches })
    }

    /// Parses a set without `*` and `$`.
    fn closed_set(&mut self) -> Parse<SequenceSet> {
        let set = self.sequence_set()?;
        if set.is_closed() { Ok(set) } else { Err(SyntaxError("QRESYNC takes numbers only")) }
    }
}
