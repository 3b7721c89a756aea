//! Checks and stores the messages and mailboxes of an import.

use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_message::offload;
use sterna_gateway_net::budget;
use sterna_node_api::{ImportTextView, MailboxView, NewMailboxView};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{IMPORT_LOOKUPS, MailboxName, NewMessage, Quota};
use sterna_storage_types::{DomainId, Error, Flags, Timestamp};

use super::{ImportError, ImportResult, ImportState};
use crate::stored_texts::TextStores;

/// How long a request of an import waits for memory from the node's budget.
pub(crate) const IMPORT_MEMORY_TIMEOUT: Duration = Duration::from_secs(20);

/// Number of bodies that one import request writes at the same time. They are written concurrently because
/// each upload to a bucket takes about 50 ms.
pub(crate) const IMPORT_CONCURRENT_BODIES: usize = 8;

/// Returns the space that is left within the quotas of the account and its domain.
pub(crate) async fn free_octets(state: &ImportState, account: &Account) -> ImportResult<Option<u64>> {
    let quota = quota(state, account).await?;
    let mut free = Vec::new();
    if let Some(octets) = quota.account_octets {
        free.push(octets.saturating_sub(state.mail.usage(account.id).await?.octets));
    }
    if let Some(octets) = quota.domain_octets {
        free.push(octets.saturating_sub(state.mail.domain_usage(account.domain).await?));
    }
    Ok(free.into_iter().min())
}

pub(crate) async fn quota(state: &ImportState, account: &Account) -> ImportResult<Quota> {
    let domain = state.directory.domain(account.address.domain()).await?;
    let domain_octets = domain.and_then(|domain| domain.quota_octets);
    Ok(Quota { account_octets: account.quota_octets, domain_octets })
}

/// Returns for each text how many messages of the mailbox have it, or `None` if the mailbox is missing or empty.
pub(crate) async fn count_texts(
    state: &ImportState,
    account: &Account,
    mailbox: &MailboxName,
    texts: &[ImportTextView],
) -> ImportResult<Option<Vec<u32>>> {
    if texts.len() > IMPORT_LOOKUPS {
        let most = IMPORT_LOOKUPS;
        let message = format!("a request may have at most {most} messages");
        return Err(ImportError::TooLarge(message));
    }
    let stores = TextStores { mail: state.mail.clone(), budget: state.budget.clone() };
    Ok(budget::long_work(state.imports.texts.count(&stores, account.id, mailbox, texts)).await?)
}

/// Writes a text to the body store, and returns its message.
pub(crate) async fn new_message(
    state: &ImportState,
    domain: DomainId,
    text: Bytes,
    flags: Flags,
    internal_date: Timestamp,
) -> ImportResult<NewMessage> {
    // Ends the poll after some messages, so that the payer's other work gets a turn.
    tokio::task::consume_budget().await;
    let summary = offload::summarize(text.clone()).await.map_err(ImportError::internal)?;
    let body = state.bodies.write(domain, &text).await?.into();
    Ok(NewMessage { body, local_header: Bytes::new(), summary, flags, internal_date })
}

/// Checks that IMAP can return the message text unchanged.
pub(crate) fn check_text(text: &[u8], message_octets: u64) -> ImportResult<()> {
    if text.len() as u64 > message_octets {
        let message = format!("{} octets, but smtp.message_octets allows {message_octets}", text.len());
        return Err(ImportError::TooLarge(message));
    }
    if memchr::memchr(0, text).is_some() {
        return Err(ImportError::invalid("a message cannot contain NUL"));
    }
    if memchr::memchr_iter(b'\n', text).any(|at| at == 0 || text[at - 1] != b'\r') {
        return Err(ImportError::invalid("lines must end in CR LF"));
    }
    Ok(())
}

/// Creates a mailbox, subscribes to it, or does both. Returns the mailbox if this call has created it.
pub(crate) async fn create_mailbox(
    state: &ImportState,
    account: &Account,
    new: NewMailboxView,
) -> ImportResult<Option<MailboxView>> {
    let NewMailboxView { name, subscribe, create, import_id } = new;
    let mut created = None;
    if create {
        match state.mail.create_mailbox(account.id, &name, None).await {
            Ok(mailbox) => created = Some(MailboxView::from(mailbox)),
            Err(Error::Exists(_)) => {}
            Err(error) => return Err(error.into()),
        }
        if import_id.is_some() {
            state.groupware.withhold_inherited_shares(account.id, &name).await?;
        }
    }
    if subscribe {
        state.mail.set_subscribed(account.id, &name, true).await?;
    }
    // Recorded last, so that the next import repeats an interrupted request.
    if let Some(id) = import_id {
        state.mail.record_imported_folder(account.id, id.0).await?;
    }
    Ok(created)
}
