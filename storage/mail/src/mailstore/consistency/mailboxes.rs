//! Gives each mailbox of an account a record and a name of its own, and the account its INBOX.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use sterna_storage_kv::consistency::{Fault, Inspection, Lost, Subject};
use sterna_storage_types::{AccountId, MailboxId, MailboxKey, Result};

use crate::mailstore::commands::mailboxes::next_uid_validity;
use crate::mailstore::records::deferred_task::DRAIN_TASKS;
use crate::mailstore::records::mailbox::{
    MAILBOX_COUNTERS, MAILBOX_NAMES, MAILBOXES, MailAccountRecord, MailboxRecord, SUBSCRIPTIONS,
};
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, MESSAGES, SUMMARIES};
use crate::mailstore::{MailboxName, SpecialUse};

/// The mailboxes of an account, including the deleted ones.
pub(super) struct Mailboxes {
    pub(super) records: BTreeMap<MailboxId, MailboxRecord>,
    /// Whether a mailbox may have had another name, and so other superiors.
    pub(super) has_doubtful_names: bool,
}

/// The work on one account.
struct Naming<'r> {
    id: AccountId,
    account: &'r mut MailAccountRecord,
    /// The index of names as it is stored.
    indexed: HashMap<MailboxName, MailboxId>,
    mailboxes: Mailboxes,
}

/// Inspects records and names. Raises the counters in `account` above the ids and UIDVALIDITY values in use.
pub(super) async fn inspect(
    mail: &mut Inspection<'_>,
    id: AccountId,
    account: &mut MailAccountRecord,
) -> Result<Mailboxes> {
    let mailboxes = Mailboxes { records: BTreeMap::new(), has_doubtful_names: false };
    let mut naming = Naming { id, account, indexed: HashMap::new(), mailboxes };
    let mut names = MAILBOX_NAMES.rows_in(MAILBOX_NAMES.of(id).range());
    while let Some((_, (_, name), mailbox)) = names.next(mail).await? {
        naming.indexed.insert(name, MailboxId(mailbox));
    }
    let mut found: BTreeMap<_, _> =
        naming.indexed.iter().map(|(name, id)| (*id, Some(name.clone()))).collect();
    let tables = [MAILBOXES.prefix().starting(id), MAILBOX_COUNTERS.prefix().starting(id)];
    let messages = [
        MESSAGES.prefix().starting(id),
        EXPUNGED_MESSAGES.prefix().starting(id),
        SUMMARIES.prefix().starting(id),
    ];
    // The ranges begin with their prefixes.
    let prefixes: Vec<Bytes> = tables.into_iter().chain(messages).map(|range| range.begin).collect();
    let mut last = 0;
    while let Some(next) = mail.next_id(&prefixes, Some(last)).await? {
        found.entry(MailboxId(next)).or_default();
        last = next;
    }
    for (mailbox, name) in found {
        naming.inspect_record(mail, MailboxKey { account: id, mailbox }, name).await?;
    }
    naming.inspect_names(mail).await?;
    Ok(naming.mailboxes)
}

impl Naming<'_> {
    /// Reads or creates the record of a mailbox. `indexed` is a name that the index has for it.
    async fn inspect_record(
        &mut self,
        mail: &mut Inspection<'_>,
        key: MailboxKey,
        indexed: Option<MailboxName>,
    ) -> Result<()> {
        let stored = mail.get(MAILBOXES.at(key)).await?;
        let counters = mail.get(MAILBOX_COUNTERS.at(key)).await?.map(|record| record.counters);
        let is_draining = mail.has(&DRAIN_TASKS.key(key)).await?;
        let has_messages = mail.first(MESSAGES.of(key).range()).await?.is_some();
        let is_live = indexed.is_some() || counters.is_some() || has_messages;
        if stored.is_none()
            && !is_live
            && mail.first(EXPUNGED_MESSAGES.of(key).range()).await?.is_none()
            && mail.first(SUMMARIES.of(key).range()).await?.is_none()
        {
            return Ok(());
        }
        let known =
            stored.iter().map(|one| one.uid_validity).chain(counters.map(|one| one.uid_validity)).max();
        let uid_validity = known.unwrap_or_else(|| next_uid_validity(self.account));
        self.account.last_uid_validity = self.account.last_uid_validity.max(uid_validity);
        self.account.next_mailbox = self.account.next_mailbox.max(key.mailbox.0.saturating_add(1));
        let mut record = match stored.clone() {
            Some(stored) => MailboxRecord { uid_validity, ..stored },
            None => {
                self.mailboxes.has_doubtful_names |= indexed.is_none() && is_live;
                let first = (key.mailbox.0 == 1 && is_live).then(MailboxName::inbox);
                let name = indexed.clone().or(first).unwrap_or_else(|| recovered_name(key.mailbox.0));
                new_record(name, uid_validity)
            }
        };
        if record.deleted.is_none() && (is_draining || stored.is_none() && !is_live) {
            record.deleted = Some(mail.now().await?);
        }
        let is_deleted = record.deleted.is_some();
        if stored.as_ref() != Some(&record) {
            let fault = if stored.is_some() { Fault::Wrong } else { Fault::Missing };
            let loss = Lost::MailboxName.of(Subject::Mailbox(key)).filter(|_| !is_deleted);
            mail.replace(MAILBOXES.at(key), &record, fault, loss);
        }
        if is_deleted && counters.is_some() {
            mail.remove(MAILBOX_COUNTERS.key(key), None);
        }
        if is_deleted && has_messages {
            mail.require(DRAIN_TASKS.at(key).pair(&())).await?;
        } else if is_deleted {
            // The task leads to the purge of the record.
            mail.set(DRAIN_TASKS.at(key), &());
        }
        self.mailboxes.records.insert(key.mailbox, record);
        Ok(())
    }

    /// Makes the index list the names in the records. Of two mailboxes with one name, the index decides.
    async fn inspect_names(&mut self, mail: &mut Inspection<'_>) -> Result<()> {
        let account = self.id;
        let Mailboxes { records, has_doubtful_names } = &mut self.mailboxes;
        let mut live: Vec<_> = records.iter_mut().filter(|(_, record)| record.deleted.is_none()).collect();
        live.reverse();
        let (confirmed, others): (Vec<_>, Vec<_>) =
            live.into_iter().partition(|(id, record)| self.indexed.get(&record.name) == Some(*id));
        let mut names = HashMap::new();
        for (id, record) in confirmed.into_iter().chain(others) {
            let key = MailboxKey { account, mailbox: *id };
            if names.contains_key(&record.name) {
                let mut unused = (id.0..).map(recovered_name);
                let name = unused.find(|name| !names.contains_key(name) && !self.indexed.contains_key(name));
                record.name = name.expect("the numbers outlast the names");
                record.special_use = None;
                *has_doubtful_names = true;
                mail.replace(
                    MAILBOXES.at(key),
                    record,
                    Fault::Wrong,
                    Lost::MailboxName.of(Subject::Mailbox(key)),
                );
            }
            if !self.indexed.contains_key(&record.name) && record.name.as_str().starts_with(RECOVERED) {
                mail.set(SUBSCRIPTIONS.at(account, &record.name), &());
            }
            names.insert(record.name.clone(), *id);
        }
        for (name, id) in self.indexed.iter().filter(|(name, id)| names.get(*name) != Some(*id)) {
            let is_live = records.get(id).is_some_and(|record| record.deleted.is_none());
            *has_doubtful_names |= is_live;
            let loss = Lost::MailboxName.of(Subject::Mailbox(MailboxKey { account, mailbox: *id }));
            mail.remove(MAILBOX_NAMES.key(account, name), loss.filter(|_| is_live));
        }
        if !names.contains_key(&MailboxName::inbox()) {
            let key = MailboxKey { account, mailbox: MailboxId(self.account.next_mailbox) };
            let record = new_record(MailboxName::inbox(), next_uid_validity(self.account));
            self.account.next_mailbox += 1;
            self.account.last_uid_validity = record.uid_validity;
            mail.replace(
                MAILBOXES.at(key),
                &record,
                Fault::Missing,
                Lost::UnknownMessages.of(Subject::Account(account)),
            );
            mail.set(SUBSCRIPTIONS.at(account, &record.name), &());
            names.insert(record.name.clone(), key.mailbox);
            records.insert(key.mailbox, record);
            *has_doubtful_names = true;
        }
        for (name, id) in names {
            mail.require(MAILBOX_NAMES.at(account, &name).pair(&id.0)).await?;
        }
        Ok(())
    }
}

/// Begins the name of a mailbox whose own is lost. Its user is subscribed to it, or might not find the mail.
const RECOVERED: &str = "Recovered ";

fn recovered_name(number: u64) -> MailboxName {
    format!("{RECOVERED}{number}").parse().expect("a valid name")
}

/// Returns the record of a mailbox. A standard name gives it the special use that it has in a new account.
fn new_record(name: MailboxName, uid_validity: u32) -> MailboxRecord {
    let standard = SpecialUse::STANDARD.into_iter().find(|(standard, _)| *standard == name.as_str());
    let special_use = standard.map(|(_, special_use)| special_use);
    MailboxRecord {
        name,
        special_use,
        uid_validity,
        deleted: None,
        sort_order: 0,
        placed: None,
        placed_by_store: None,
    }
}
