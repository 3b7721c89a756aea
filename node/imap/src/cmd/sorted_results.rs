//! Writes the responses that list messages in sorted order (RFC 5256 §4, RFC 5267 §3).

use sterna_node_mailbox::message_loader::BATCH_MESSAGES;
use sterna_storage_mail::mailstore::Snapshot;
use sterna_storage_types::Uid;

use super::context::CommandContext;
use crate::codec::command::SearchReturn;
use crate::codec::writer;
use crate::response::CommandResult;

/// Messages in the requested order.
pub(super) struct SortedResults<'a> {
    pub(super) uids: &'a [Uid],
    pub(super) known: &'a Snapshot,
    /// Whether UIDs are returned instead of sequence numbers.
    pub(super) uid: bool,
}

impl SortedResults<'_> {
    fn number(&self, uid: Uid) -> u32 {
        if self.uid { uid.get() } else { self.known.sequence_of(uid).unwrap_or(0) }
    }

    /// Writes `* SORT 5 3 4`.
    pub(super) async fn write_plain(
        &self,
        context: &mut CommandContext<'_>,
        by_modseq: bool,
    ) -> CommandResult<()> {
        context.out.buffer.extend_from_slice(b"* SORT");
        for batch in self.uids.chunks(BATCH_MESSAGES) {
            for uid in batch {
                context.out.buffer.push(b' ');
                writer::number(context.out.buffer, u64::from(self.number(*uid)));
            }
            context.out.drain().await?;
        }
        if by_modseq && let Some(highest) = self.highest_modseq(self.uids.iter()) {
            writer::text(context.out.buffer, format_args!(" (MODSEQ {highest})"));
        }
        context.out.buffer.extend_from_slice(b"\r\n");
        Ok(())
    }

    fn highest_modseq<'u>(&self, uids: impl Iterator<Item = &'u Uid>) -> Option<u64> {
        uids.filter_map(|uid| self.known.by_uid(*uid)).map(|message| message.modseq.0).max()
    }

    /// Returns the highest MODSEQ of the messages that `returns` selects (RFC 7162 §3.1.10, RFC 4731 §3.2).
    fn highest_returned(&self, returns: SearchReturn) -> Option<u64> {
        if returns.all || returns.count {
            return self.highest_modseq(self.uids.iter());
        }
        self.highest_modseq(self.ends_and_page(returns))
    }

    /// Returns the messages that the options MIN, MAX and PARTIAL select. A message may appear repeatedly.
    pub(super) fn ends_and_page(&self, returns: SearchReturn) -> impl Iterator<Item = &Uid> {
        let ends = [self.uids.first().filter(|_| returns.min), self.uids.last().filter(|_| returns.max)];
        let page = returns.partial.map_or(0..0, |range| range.of(self.uids.len()));
        ends.into_iter().flatten().chain(&self.uids[page])
    }

    /// Writes `* ESEARCH (TAG "a") UID ALL 5,3:4`.
    pub(super) async fn write_extended(
        &self,
        context: &mut CommandContext<'_>,
        returns: SearchReturn,
        by_modseq: bool,
    ) -> CommandResult<()> {
        let out = &mut *context.out.buffer;
        out.extend_from_slice(b"* ESEARCH (TAG ");
        writer::string(out, context.tag.as_bytes());
        out.extend_from_slice(if self.uid { b") UID" } else { b")" });
        if let Some(first) = self.uids.first().filter(|_| returns.min) {
            writer::text(out, format_args!(" MIN {}", self.number(*first)));
        }
        if let Some(last) = self.uids.last().filter(|_| returns.max) {
            writer::text(out, format_args!(" MAX {}", self.number(*last)));
        }
        if returns.count {
            writer::text(out, format_args!(" COUNT {}", self.uids.len()));
        }
        if by_modseq && let Some(highest) = self.highest_returned(returns) {
            writer::text(out, format_args!(" MODSEQ {highest}"));
        }
        if let Some(range) = returns.partial {
            writer::text(out, format_args!(" PARTIAL ({range} "));
            match &self.uids[range.of(self.uids.len())] {
                [] => out.extend_from_slice(b"NIL"),
                page => self.write_set(context, page).await?,
            }
            context.out.buffer.push(b')');
        }
        if returns.all && !self.uids.is_empty() {
            context.out.buffer.extend_from_slice(b" ALL ");
            self.write_set(context, self.uids).await?;
        }
        context.out.buffer.extend_from_slice(b"\r\n");
        Ok(())
    }

    /// Writes the numbers as a sequence set that keeps their order: only ascending runs become ranges.
    async fn write_set(&self, context: &mut CommandContext<'_>, uids: &[Uid]) -> CommandResult<()> {
        let mut at = 0;
        let mut separator = "";
        while at < uids.len() {
            let first = self.number(uids[at]);
            let mut last = first;
            at += 1;
            while at < uids.len() && last.checked_add(1) == Some(self.number(uids[at])) {
                last += 1;
                at += 1;
            }
            let out = &mut *context.out.buffer;
            match first == last {
                true => writer::text(out, format_args!("{separator}{first}")),
                false => writer::text(out, format_args!("{separator}{first}:{last}")),
            }
            separator = ",";
            context.out.drain().await?;
        }
        Ok(())
    }
}
