//! Inspects the indexes that span mailboxes or accounts, and drops what the server computes again by itself.

use bytes::Bytes;
use sterna_storage_bodies::Owner;
use sterna_storage_bodies::consistency::{drop_reference, stored_body};
use sterna_storage_kv::consistency::{Entries, Fault, Inspection, SourceOf};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Counter;
use sterna_storage_types::{MailboxKey, Result};

use super::sharing;
use crate::mailstore::checkpoint::CHECKPOINT_HEADERS;
use crate::mailstore::commands::push::{PUSH_ACCOUNTS, PUSH_SUBSCRIPTIONS, PushSubscriptions};
use crate::mailstore::email_records::keys::IndexId;
use crate::mailstore::email_records::records::Head;
use crate::mailstore::email_records::tables::{DUE_EMAIL_INDEXES, INDEX_HEADS};

use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, MAILBOX_COUNTERS, MAILBOXES};
use crate::mailstore::search_index::records::{INDEX_PARTS, INDEX_SCHEDULE};
use crate::mailstore::sharing::tables::{LAST_SHARE_NOTIFICATIONS, SHARE_NOTIFICATION_LOG};
use crate::mailstore::withheld::by_account::{ACCOUNT_QUARANTINES, DUE_DIGESTS};
use crate::mailstore::withheld::listing::{WITHHELD_EXPIRIES, WITHHELD_MESSAGES, WithheldMessage};
use crate::mailstore::withheld::requests::RELEASE_REQUESTS;

/// Inspects the indexes, after all accounts.
pub(crate) async fn inspect_indexes(mail: &mut Inspection<'_>) -> Result<()> {
    sharing::inspect_grants(mail).await?;
    inspect_search_parts(mail).await?;
    inspect_push_accounts(mail).await?;
    // An expiry may outlast its record.
    let expiries: Entries<'_> = &|key, value| {
        Ok(vec![WITHHELD_EXPIRIES.at(WithheldMessage::decode(value)?.expires.day(), key).pair(&())])
    };
    for records in
        [WITHHELD_MESSAGES.scan(), ACCOUNT_QUARANTINES.scan(), DUE_DIGESTS.scan(), RELEASE_REQUESTS.scan()]
    {
        mail.fill(records, expiries).await?;
    }
    let mut notifications = SHARE_NOTIFICATION_LOG.rows();
    while let Some((_, (user, number), _)) = notifications.next(mail).await? {
        if mail.get(LAST_SHARE_NOTIFICATIONS.at(user)).await?.unwrap_or_default().0 < number {
            mail.replace(LAST_SHARE_NOTIFICATIONS.at(user), &Counter(number), Fault::Wrong, None);
        }
    }
    if mail.repairs() {
        mail.clear_range(CHECKPOINT_HEADERS.all()).await?;
        drop_email_indexes(mail).await?;
        // The next start lists all mailboxes as due, and indexes what no part covers.
        mail.write(INDEX_SCHEDULE.key(), None);
    }
    Ok(())
}

/// Removes the parts that have no body or no mailbox, or that overlap the part before them.
async fn inspect_search_parts(mail: &mut Inspection<'_>) -> Result<()> {
    let mut covered: Option<(MailboxKey, u32)> = None;
    let mut parts = INDEX_PARTS.rows();
    while let Some((key, (mailbox, uid), part)) = parts.next(mail).await? {
        let counters = mail.get(MAILBOX_COUNTERS.at(mailbox)).await?;
        let is_sound = covered < Some((mailbox, uid.get()))
            && counters.is_none_or(|record| part.last_uid < record.counters.uid_next)
            && mail.has(&MAILBOXES.key(mailbox)).await?
            && stored_body(mail, part.body).await?.is_some();
        if is_sound {
            covered = Some((mailbox, part.last_uid));
        } else {
            mail.remove(key, None);
            drop_reference(mail, part.body, Owner::SearchIndex { mailbox, uid });
        }
    }
    Ok(())
}

async fn inspect_push_accounts(mail: &mut Inspection<'_>) -> Result<()> {
    let mut subscriptions = PUSH_SUBSCRIPTIONS.rows();
    while let Some((_, account, own)) = subscriptions.next(mail).await? {
        if !own.list.is_empty()
            && mail.get(MAIL_ACCOUNTS.at(account)).await?.is_some_and(|record| !record.deleted)
        {
            mail.require(PUSH_ACCOUNTS.at(account).pair(&())).await?;
        }
    }
    let source: SourceOf<'_> = &|key, _| Ok(PUSH_SUBSCRIPTIONS.key(PUSH_ACCOUNTS.parse(key)?));
    let listed: Entries<'_> = &|key, value| {
        let entry = (PUSH_ACCOUNTS.key(PUSH_SUBSCRIPTIONS.parse(key)?), Bytes::new());
        Ok(PushSubscriptions::decode(value)?.list.first().map(|_| entry).into_iter().collect())
    };
    mail.prune(PUSH_ACCOUNTS.scan(), source, listed).await
}

/// Has each index of Emails built again. Its Threads depend on the order of arrival, so they cannot be compared.
async fn drop_email_indexes(mail: &mut Inspection<'_>) -> Result<()> {
    let mut accounts = MAIL_ACCOUNTS.rows();
    while let Some((_, account, record)) = accounts.next(mail).await? {
        let index = IndexId::owners(account);
        let joins_threads = mail.get(INDEX_HEADS.at(index)).await?.is_none_or(|head| head.joins_threads);
        mail.clear_range(INDEX_HEADS.prefix().sharing(index)).await?;
        if !record.deleted {
            mail.set(INDEX_HEADS.at(index), &Head { joins_threads, ..Head::default() });
            mail.set(DUE_EMAIL_INDEXES.at(account), &());
        }
    }
    Ok(())
}
