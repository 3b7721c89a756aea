//! Decides whether a message continues a conversation that its recipient has muted (`$muted`, RFC 9979 §7.6).
//!
//! Anyone can choose the identifiers and the subject of a message, and so join other people's later mail to a
//! conversation that is then muted. A message therefore counts only if it is a reply, and if it comes from an author
//! of the muted messages or goes to another of their participants, such as a list.

use std::collections::HashSet;

use sterna_gateway_message::Summary;
use sterna_gateway_message::address::HeaderAddress;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::AccountId;

/// Returns whether the message with this summary skips INBOX. `recipient` is the address that it was delivered to. If
/// the store cannot answer, it does not.
pub(super) async fn is_muted(mail: &MailStore, account: AccountId, recipient: &str, summary: &[u8]) -> bool {
    let Some(new) = Summary::decode(summary).ok().filter(is_reply) else { return false };
    let muted = match mail.muted_in_thread(account, summary).await {
        Ok(muted) => muted,
        Err(error) => {
            tracing::debug!(%error, %account, "cannot look for a muted conversation");
            return false;
        }
    };
    muted.iter().any(|stored| Summary::decode(stored).is_ok_and(|old| continues(&new, &old, recipient)))
}

fn is_reply(summary: &Summary<'_>) -> bool {
    summary.envelope.in_reply_to.is_some() || summary.references.as_deref().is_some_and(|ids| !ids.is_empty())
}

fn continues(new: &Summary<'_>, muted: &Summary<'_>, recipient: &str) -> bool {
    let authors = addresses(&muted.envelope.from);
    let mut others = &recipients(muted) | &authors;
    others.remove(&recipient.to_lowercase());
    !addresses(&new.envelope.from).is_disjoint(&authors) || !recipients(new).is_disjoint(&others)
}

fn recipients(summary: &Summary<'_>) -> HashSet<String> {
    &addresses(&summary.envelope.to) | &addresses(&summary.envelope.cc)
}

fn addresses(list: &[HeaderAddress<'_>]) -> HashSet<String> {
    list.iter().filter_map(HeaderAddress::to_address).map(|one| one.to_string().to_lowercase()).collect()
}
