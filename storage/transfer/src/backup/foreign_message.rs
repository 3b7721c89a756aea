//! Copies messages into the installation from the stores of a backup or of a former primary region.

use futures::TryStreamExt;
use sterna_storage_stores::bodies::BodyStore;
use sterna_storage_stores::mailstore::{BodyRef, MailStore, MessageMetadata, NewMessage};
use sterna_storage_types::{DomainId, Error, Result};

/// Where a copied message gets its body from.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CopiedBody {
    /// The installation already has the body, and the copy shares it.
    Shared(BodyRef),
    /// The body is encrypted again, with the key of this domain.
    New(DomainId),
}

/// Reads a message from a backup or a former primary region and prepares to add it to the installation. If
/// the message needs a new body, that body is written to `bodies`.
pub(crate) async fn copy(
    (mail, their_bodies): (&MailStore, &BodyStore),
    record: &MessageMetadata,
    bodies: &BodyStore,
    body: CopiedBody,
) -> Result<NewMessage> {
    let body = match body {
        CopiedBody::Shared(body) => body.into(),
        CopiedBody::New(domain) => {
            let mut writer = bodies.writer(domain);
            let body = their_bodies.open_body(record.body).await?;
            let mut chunks = body.read(0..body.len());
            while let Some(chunk) = chunks.try_next().await? {
                writer.write(&chunk).await?;
            }
            writer.finish().await?.into()
        }
    };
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
    let (mut chunks, mut hasher) = (message.read(0..message.len()), blake3::Hasher::new());
    while let Some(chunk) = chunks.try_next().await? {
        hasher.update(&chunk);
    }
    Ok(hasher.finalize())
}
