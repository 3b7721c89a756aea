//! Lists what the lost parts of tables may have had. The repair cannot know of a record that has left no trace.

use sterna_storage_kv::lsm::salvage::{Doubt, Remains};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{OwnerKind, Schema};
use sterna_storage_kv::{Database, KeyRange, PageOptions, Pager};
use sterna_storage_mail::mailstore::Counters;
use sterna_storage_types::{MailboxKey, Result};

use super::tables::{KnownTables, WHOLE_SERVER, mailbox_key, mailbox_of, uid_of, uids_in};
use super::tally::{LossKind, Tally, Whose};

const PAGE: PageOptions = PageOptions::pairs(1_000);

/// Compares the gaps of the damaged store with the repaired database.
pub(super) struct Survey<'a> {
    pub(super) remains: &'a Remains,
    pub(super) repaired: &'a Database,
    pub(super) tables: &'a KnownTables,
    pub(super) tally: &'a mut Tally,
}

impl Survey<'_> {
    pub(super) async fn run(&mut self) -> Result<()> {
        let KnownTables { accounts, domains, mailboxes, messages, of_flags, given, webhooks, .. } =
            self.tables;
        // The tables whose gaps are listed by owner.
        let mut partial = Vec::new();
        for table in given.iter().copied().filter(|table| self.remains.has_gap(&table.range())) {
            let is_whole = self.remains.gaps().ranges_within(&table.range()).contains(&table.range());
            if is_whole || table.owned_range(0).is_none() {
                self.tally.add(LossKind::Records, Whose::Anyone, Some(table.name));
            } else {
                partial.push(table);
            }
        }
        if [accounts, mailboxes, messages].iter().all(|table| self.remains.has_gap(&table.range())) {
            self.tally.add(LossKind::Records, Whose::Anyone, Some(messages.name));
        }
        // The list of domains does not lead to these.
        if webhooks.owned_range(WHOLE_SERVER).is_some_and(|keys| self.remains.has_gap(&keys)) {
            self.tally.add(LossKind::Records, Whose::Anyone, Some(webhooks.name));
        }
        for (owners, kind) in [(accounts, OwnerKind::Account), (domains, OwnerKind::Domain)] {
            let mut pager = Pager::new(owners.range(), PAGE);
            while let Some(page) = pager.next(self.repaired).await? {
                for id in page.iter().filter_map(|(key, _)| owners.owner_of(key)) {
                    self.survey_owner(id, kind, &partial)?;
                }
            }
        }
        let has_gap = of_flags.iter().chain([messages]).any(|table| self.remains.has_gap(&table.range()));
        let mut pager = Pager::new(mailboxes.range(), PAGE);
        while (has_gap || !self.tally.miscounted.is_empty())
            && let Some(page) = pager.next(self.repaired).await?
        {
            for (key, _) in &page {
                let Some(mailbox) = mailbox_of(mailboxes, key) else { continue };
                self.survey_mailbox(mailbox).await?;
            }
        }
        Ok(())
    }

    fn is_doubted(&self, key: &[u8]) -> Result<bool> {
        Ok(self.remains.doubt(key)? == Some(Doubt::LostBlock))
    }

    fn survey_owner(&mut self, id: u64, kind: OwnerKind, partial: &[&'static Schema]) -> Result<()> {
        let remains = self.remains;
        let with_gap = |table: &Schema| table.owned_range(id).filter(|keys| remains.has_gap(keys));
        for table in partial.iter().filter(|table| table.owner == kind) {
            let Some(keys) = with_gap(table) else { continue };
            // If the owner has only one key, the filter of the damaged table may rule it out.
            let is_single = table.columns.len() == 1 && table.has(&keys.begin);
            if !is_single || self.is_doubted(&keys.begin)? {
                self.tally.add(LossKind::Records, Whose::owner(table, Some(id)), Some(table.name));
            }
        }
        // The repair finds a folder by a key in any of these tables.
        let KnownTables { mailboxes, names, counters, messages, .. } = self.tables;
        if kind == messages.owner
            && [mailboxes, names, counters, messages].iter().all(|table| with_gap(table).is_some())
        {
            self.tally.add(LossKind::Records, Whose::owner(messages, Some(id)), Some(messages.name));
        }
        Ok(())
    }

    async fn survey_mailbox(&mut self, mailbox: MailboxKey) -> Result<()> {
        let KnownTables { counters, messages, summaries, of_flags, .. } = self.tables;
        for table in of_flags {
            if self.is_doubted(&mailbox_key(table, mailbox))? {
                self.tally.add_uids(LossKind::MessagesDoubtful, mailbox, (1, u32::MAX));
            }
        }
        let certain =
            self.remains.get(&mailbox_key(counters, mailbox))?.filter(|found| found.doubt.is_none());
        let counters = certain.and_then(|found| Counters::decode(&found.value?).ok());
        let is_miscounted = self.tally.miscounted.contains(&mailbox);
        let has_lost_commits = self.remains.gaps().first_lost_commit().is_some();
        let gaps = self.uid_gaps(messages, mailbox);
        let suspects = if is_miscounted && (has_lost_commits || (counters.is_some() && gaps.is_empty())) {
            vec![(1, u32::MAX)]
        } else if is_miscounted && counters.is_some() {
            gaps
        } else {
            // The repair knows of each message that still has its record or its summary.
            let others = self.uid_gaps(summaries, mailbox);
            let common = |one: &(u32, u32), other: &(u32, u32)| (one.0.max(other.0), one.1.min(other.1));
            gaps.iter().flat_map(|one| others.iter().map(move |other| common(one, other))).collect()
        };
        let highest = counters.map_or(u32::MAX, |counters| counters.uid_next.saturating_sub(1));
        for (first, last) in suspects {
            if first <= last.min(highest) {
                self.add_absent(mailbox, first, last.min(highest)).await?;
            }
        }
        Ok(())
    }

    /// Returns the UIDs of a mailbox that the gaps in a table of messages may have had.
    fn uid_gaps(&self, table: &Schema, mailbox: MailboxKey) -> Vec<(u32, u32)> {
        let prefix = mailbox_key(table, mailbox);
        let gaps = self.remains.gaps().ranges_within(&KeyRange::prefix(&prefix));
        gaps.iter().map(|keys| uids_in(&prefix, keys)).collect()
    }

    /// Lists those UIDs from `first` to `last` as lost that the repaired mailbox does not have.
    async fn add_absent(&mut self, mailbox: MailboxKey, first: u32, last: u32) -> Result<()> {
        let prefix = mailbox_key(self.tables.messages, mailbox);
        let key = |uid: u32| KeyRange::key(&[&prefix[..], &uid.to_be_bytes()].concat());
        let mut pager = Pager::new(KeyRange::new(key(first).begin, key(last).end), PAGE);
        let mut next = Some(first);
        while let Some(page) = pager.next(self.repaired).await? {
            for uid in page.iter().map(|(key, _)| uid_of(key)) {
                if let Some(absent) = next.filter(|next| *next < uid) {
                    self.tally.add_uids(LossKind::MessagesLost, mailbox, (absent, uid - 1));
                }
                next = uid.checked_add(1);
            }
        }
        if let Some(absent) = next.filter(|next| *next <= last) {
            self.tally.add_uids(LossKind::MessagesLost, mailbox, (absent, last));
        }
        Ok(())
    }
}
