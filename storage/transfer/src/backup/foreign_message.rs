//! Copies messages into the installation from the stores of a backup or of a former primary region.

use futures::TryStreamExt;
use sterna_storage_mail::mailstore::{
    BodySource, MailStore, MailboxName, MessageMetadata, NewMessage, SpecialUse,
};
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, Result, Uid};

/// Messages that a restore or a merge adds to a mailbox in one commit.
const RESTORED_MESSAGES_BATCH: usize = 50;
/// Size at which a batch of restored messages ends, in octets of bodies.
const RESTORED_OCTETS_BATCH: u64 = 2 << 20;

/// The messages that one commit adds.
#[derive(Default)]
pub(crate) struct MessageBatch {
    pub(crate) records: Vec<MessageMetadata>,
    octets: u64,
}

impl MessageBatch {
    pub(crate) fn push(&mut self, record: MessageMetadata) {
        self.octets += record.size_octets;
        self.records.push(record);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.records.len() >= RESTORED_MESSAGES_BATCH || self.octets >= RESTORED_OCTETS_BATCH
    }
}

/// Returns a message of a backup or a former primary region, ready to be added to the installation with this body.
pub(crate) async fn with_body(
    mail: &MailStore,
    record: &MessageMetadata,
    body: BodySource,
) -> Result<NewMessage> {
    let summary = mail.summary(record.account, record.mailbox, record.uid).await?;
    Ok(NewMessage {
        body,
        local_header: mail.local_header(record).await?,
        summary: summary.unwrap_or_default(),
        flags: record.flags.clone(),
        internal_date: record.internal_date,
    })
}

/// Whether the error means that a single message is damaged or missing.
pub(crate) fn is_damage(error: &Error) -> bool {
    matches!(error, Error::Corrupt(_) | Error::NotFound(_))
}

/// Returns a hash of the message's whole text.
pub(crate) async fn hash(mail: &MailStore, record: &MessageMetadata) -> Result<blake3::Hash> {
    let message = mail.read(record).await?;
    let mut chunks = message.read(0..message.len());
    let mut hasher = blake3::Hasher::new();
    while let Some(chunk) = chunks.try_next().await? {
        hasher.update(&chunk);
    }
    Ok(hasher.finalize())
}

/// Returns whether a message of the installation has the text with this [`hash`]. A message that was deleted
/// meanwhile or is damaged does not count as a match.
pub(crate) async fn has_text(
    mail: &MailStore,
    mailbox: MailboxKey,
    uid: Uid,
    text: blake3::Hash,
) -> Result<bool> {
    let found = match mail.record(mailbox.account, mailbox.mailbox, uid).await {
        Ok(record) => hash(mail, &record).await,
        Err(error) => Err(error),
    };
    match found {
        Err(error) if is_damage(&error) => Ok(false),
        found => Ok(found? == text),
    }
}

/// Creates a mailbox for copied messages. If a client has created it meanwhile, returns that mailbox.
pub(crate) async fn ensure_mailbox(
    mail: &MailStore,
    account: AccountId,
    name: &MailboxName,
    special_use: Option<SpecialUse>,
) -> Result<MailboxId> {
    match mail.create_mailbox(account, name, special_use).await {
        Err(Error::Exists(_)) => Ok(mail.mailbox(account, name).await?.id),
        created => Ok(created?.id),
    }
}
