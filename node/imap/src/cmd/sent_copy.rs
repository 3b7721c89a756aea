//! Detects duplicates of sent mail. When a user sends mail in the name of a shared mailbox, the server stores
//! a copy in that mailbox's Sent folder, so the copy that the mail program appends would be a duplicate.

use bytes::Bytes;
use sterna_gateway_message::Summary;
use sterna_node_mailbox::message_loader::{MessageLoader, RequiredData, UidBatch};
use sterna_storage_mail::mailstore::AppendUid;
use sterna_storage_types::MailboxKey;

use super::context::CommandContext;
use crate::response::CommandResult;

/// Only this many of the mailbox's newest messages are searched for the server's copy.
const MESSAGES: u32 = 50;

/// Returns the location of the copy that the server has already stored. The copy is found by its Message-ID.
/// `summary` is the summary of the message that the client appends.
pub(super) async fn find(
    context: &CommandContext<'_>,
    key: MailboxKey,
    summary: &Bytes,
) -> CommandResult<Option<AppendUid>> {
    let Ok(summary) = Summary::decode(summary) else { return Ok(None) };
    let Some(wanted) = summary.envelope.message_id.as_ref() else { return Ok(None) };
    let known = context.imap.store.open(key.account, key.mailbox).await?.refresh().await?;
    let first = known.len().saturating_sub(MESSAGES) + 1;
    let uids: Vec<_> = known.iter(first..=known.len()).map(|message| message.uid).collect();
    if uids.is_empty() {
        return Ok(None);
    }
    let loader =
        MessageLoader { context: context.imap.mailboxes(), account: key.account, mailbox: key.mailbox };
    let summaries = RequiredData { records: false, summaries: true };
    let (messages, _held) = loader.read(&UidBatch { uids, is_scattered: false }, summaries).await?;
    for message in messages {
        if let Some(summary) = loader.summary(&message).await?
            && summary.get()?.envelope.message_id.as_ref() == Some(wanted)
        {
            return Ok(Some(AppendUid { uid_validity: known.uid_validity, uids: vec![message.uid] }));
        }
    }
    Ok(None)
}
