//! Refuses submitted mail in which a filter finds spam or malware. If an account repeatedly sends spam, for example because its
//! password was stolen, the account is blocked from sending for a while, and its queued mail is put on hold.

use sterna_gateway_checks::filters::ScanResult;
use sterna_gateway_smtp::Peer;
use sterna_gateway_smtp::codec::{EnhancedCode, Reply};
use sterna_storage_auxiliary::counters::SharedCounters;
use sterna_storage_directory::Account;
use sterna_storage_kv::record::Record;
use sterna_storage_mail::queue::{Entry, Queue};
use sterna_storage_types::{AccountId, OperationId, boxed};

use super::acceptor::Acceptor;
use super::receive::PendingMessage;
use crate::deliver::storage_reply::TRY_AGAIN;
use crate::deliver::{Deliverer, Envelope, metrics};
use crate::trace::steps;

/// Number of an account's messages with spam or malware that block it from sending. The messages are counted
/// over a window of one to two hours.
///
/// Past the limit: `450 4.7.1` for up to two hours or until an administrator sets its password, and its
/// queued mail is held.
const OUTGOING_SPAM: i64 = 5;

const TOO_LARGE: Reply =
    Reply::new(552, EnhancedCode(5, 3, 4), "The message is too large for the content filter");
const SUSPENDED: Reply = Reply::new(
    450,
    EnhancedCode(4, 7, 1),
    "This account has sent spam and cannot send for up to two hours, or until an administrator sets a new password",
);

/// Fails with `450` if the account has sent too much spam or malware, and with `451` if its counter cannot be read.
pub(super) async fn check_block(acceptor: &Acceptor, account: &Account) -> Result<(), Reply> {
    let Acceptor::Deliverer(deliverer) = acceptor else { return Ok(()) };
    match SharedCounters::new(deliverer.database().clone()).total(counter(account.id)).await {
        Ok(count) if count >= OUTGOING_SPAM => Err(SUSPENDED),
        Ok(_) => Ok(()),
        Err(error) => {
            tracing::debug!(%error, "cannot read the account's spam counter");
            Err(TRY_AGAIN)
        }
    }
}

/// Refuses a judged message with `550` if a filter has found spam or malware, and counts it. A message that is too large
/// for a filter gets `552`, and does not count.
pub(super) async fn check_scans(
    acceptor: &Acceptor,
    peer: &Peer,
    account: &Account,
    message: &PendingMessage,
) -> Result<(), Reply> {
    let scans = message.judged.as_ref().map_or(&[][..], |judged| &judged.scans);
    let found = scans.iter().find_map(|scan| match &scan.result {
        ScanResult::Infected(name) => Some(format!("malware {}", printable(name))),
        ScanResult::Spam(_) => Some(format!("{} calls it spam", scan.filter)),
        _ => None,
    });
    let Some(found) = found else {
        let is_too_large = scans.iter().any(|scan| matches!(scan.result, ScanResult::TooLarge(_)));
        return if is_too_large { Err(TOO_LARGE) } else { Ok(()) };
    };
    let id = message.id;
    let login = &account.address;
    // Meaning: `account` has sent a message that a filter objects to (`found`).
    // Remedy: if it was not the user, change the password.
    tracing::warn!(%id, account = %login, found, peer = %peer.address, "outgoing spam or malware refused");
    metrics::outgoing_spam();
    // The message is refused whether or not the counter can be updated, so an error is ignored. If
    // several messages are scanned at the same time, each of them may find the counter at or above the
    // limit. That is harmless, because each such message only puts the account's mail on hold again.
    if let Acceptor::Deliverer(deliverer) = acceptor
        && let Ok(counts) =
            SharedCounters::new(deliverer.database().clone()).add(&[(counter(account.id), 1)]).await
        && counts.iter().any(|count| *count >= OUTGOING_SPAM)
    {
        // Meaning: the filters found spam or malware in five of the account's messages within an hour.
        // Remedy: see [what to do](docs/admin/filters.md#outgoing-mail).
        tracing::error!(account = %login, "account blocked from sending because of spam, queued mail put on hold");
        metrics::account_suspended();
        deliverer.drain().spawn(hold_mail_of(deliverer.clone(), account.id));
    }
    let text = format!("Message refused: {found}, id {id}. Ask your administrator if this is a mistake");
    Err(Reply::with_text(550, EnhancedCode(5, 7, 1), text))
}

/// Lets an account that is blocked for spam send again. Nothing that the account can do itself may call this,
/// because the thief of a password can do it too.
#[boxed]
pub async fn lift_block(queue: &Queue, account: AccountId) -> sterna_storage_types::Result<()> {
    queue.shared_counters().reset(counter(account)).await
}

/// Returns the id of the account's spam counter. Stored keys are derived from the string `spam of account`,
/// so do not change that string.
fn counter(account: AccountId) -> OperationId {
    OperationId::derived(&[b"spam of account", &account.0.to_be_bytes()])
}

/// Returns the name of the malware in a form that is safe to put in a reply.
fn printable(name: &str) -> String {
    name.chars().filter(char::is_ascii_graphic).take(100).collect()
}

/// Puts a hold on every queued message that the account has submitted.
async fn hold_mail_of(deliverer: Deliverer, account: AccountId) {
    let queue = deliverer.queue();
    let mut after = None;
    let mut held = 0_u32;
    loop {
        let page = match queue.list(after, usize::MAX).await {
            Ok(page) => page,
            Err(error) => {
                // Meaning: storage unavailable.
                // Remedy: run `sterna queue hold --sender ADDRESS`.
                tracing::warn!(
                    %error,
                    "cannot list the queue, some messages of the blocked account may not be on hold"
                );
                break;
            }
        };
        let Some(last) = page.last() else { break };
        after = Some(last.entry.id);
        for Entry { id, payload, .. } in page.into_iter().map(|listed| listed.entry).filter(|one| !one.held) {
            let envelope = Envelope::decode(&payload);
            let is_own = envelope.is_ok_and(|envelope| {
                envelope.origin.account == Some(account) || envelope.sending_account() == Some(account)
            });
            if is_own && queue.hold(id).await.is_ok() {
                deliverer.trace().record(steps::step("held").with("reason", "its account sends spam").of(id));
                held += 1;
            }
        }
    }
    tracing::info!(held, "messages of an account that sends spam are on hold");
}
