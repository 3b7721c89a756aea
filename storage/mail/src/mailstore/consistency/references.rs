//! Compares messages with the references to their bodies, in both directions. A reference suffices to bring a lost
//! message back.

use sterna_storage_bodies::Owner;
use sterna_storage_bodies::consistency::{
    drop_reference, is_stale_reference, require_reference, stored_body,
};
use sterna_storage_kv::consistency::{Fault, Inspection, Lost, Subject};
use sterna_storage_types::{BodyId, MailboxKey, Result, Uid};

use crate::mailstore::email_records::keys::{EmailKey, IndexId};
use crate::mailstore::email_records::tables::EMAIL_COPIES;
use crate::mailstore::records::keywords::StoredFlags;
use crate::mailstore::records::message::{
    EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, SUMMARIES, StoredMessage, WithheldMark, decode_summary,
    uid_of,
};
use crate::mailstore::search_index::records::INDEX_PARTS;
use crate::mailstore::withheld::recalled::RECALLED_BODIES;

/// Requires the reference of each message, and of each part of the search index.
pub(crate) async fn require_references(mail: &mut Inspection<'_>) -> Result<()> {
    let mut messages = MESSAGES.rows();
    while let Some((key, (mailbox, _), message)) = messages.next(mail).await? {
        require_reference(mail, message.body, Owner::Message { mailbox, uid: uid_of(&key)? }).await?;
    }
    let mut expunged = EXPUNGED_MESSAGES.rows();
    while let Some((key, (mailbox, _), kept)) = expunged.next(mail).await? {
        require_reference(mail, kept.message.body, Owner::Expunged { mailbox, uid: uid_of(&key)? }).await?;
    }
    let mut parts = INDEX_PARTS.rows();
    while let Some((_, (mailbox, uid), part)) = parts.next(mail).await? {
        require_reference(mail, part.body, Owner::SearchIndex { mailbox, uid }).await?;
    }
    Ok(())
}

/// Makes sure that the owner of a reference in a mailbox exists, or drops the reference.
pub(crate) async fn follow_reference(mail: &mut Inspection<'_>, body: BodyId, owner: Owner) -> Result<()> {
    let held = match owner {
        Owner::Message { mailbox, uid } => match mail.get(MESSAGES.at(mailbox, uid.get())).await? {
            Some(message) => Some(message.body),
            None if mail.has(&EXPUNGED_MESSAGES.key(mailbox, uid.get())).await? => None,
            None => return bring_back(mail, body, mailbox, uid).await,
        },
        Owner::Expunged { mailbox, uid } => match mail.get(EXPUNGED_MESSAGES.at(mailbox, uid.get())).await? {
            Some(kept) => Some(kept.message.body),
            None => return bring_back_hidden(mail, body, mailbox, uid).await,
        },
        Owner::SearchIndex { mailbox, uid } => {
            mail.get(INDEX_PARTS.at(mailbox, uid)).await?.map(|part| part.body)
        }
        Owner::Queue(_) => return Ok(()),
    };
    if held != Some(body) {
        drop_reference(mail, body, owner);
    }
    Ok(())
}

/// Writes the record of a message again. If its body is lost too, the inspection of the mailbox reports that.
async fn bring_back(mail: &mut Inspection<'_>, body: BodyId, mailbox: MailboxKey, uid: Uid) -> Result<()> {
    let key = MESSAGES.key(mailbox, uid.get());
    let subject = Subject::Message(mailbox, uid);
    // A current reference shows that the recall has spared this copy.
    if is_stale_reference(mail, body, Owner::Message { mailbox, uid })
        && mail.has(&RECALLED_BODIES.key(body)).await?
    {
        mail.note(key, Fault::Missing, Lost::Message.of(subject));
        drop_reference(mail, body, Owner::Message { mailbox, uid });
        require_reference(mail, body, Owner::Expunged { mailbox, uid }).await?;
        return bring_back_hidden(mail, body, mailbox, uid).await;
    }
    let (message, has_body) = derive(mail, body, mailbox, uid).await?;
    if has_body && local_header_octets(mail, mailbox, uid).await?.is_none() {
        mail.note(SUMMARIES.key(mailbox, uid.get()), Fault::Missing, Lost::LocalHeader.of(subject));
    }
    let loss = Lost::Flags.of(subject).filter(|_| has_body);
    mail.replace(MESSAGES.at(mailbox, uid.get()), &message, Fault::Missing, loss);
    Ok(())
}

/// Writes the record of an expunged message again. It may have been withheld, so its user cannot restore it. An
/// administrator can still release it, and a legal hold keeps it.
async fn bring_back_hidden(
    mail: &mut Inspection<'_>,
    body: BodyId,
    mailbox: MailboxKey,
    uid: Uid,
) -> Result<()> {
    let (message, has_body) = derive(mail, body, mailbox, uid).await?;
    let mark = match mail.has(&RECALLED_BODIES.key(body)).await? {
        true => WithheldMark::Recalled,
        false => WithheldMark::Quarantined,
    };
    let kept = ExpungedMessage { at: mail.now().await?, moved: true, withheld: Some(mark), message };
    let loss = Lost::DeletedMessage.of(Subject::Message(mailbox, uid)).filter(|_| has_body);
    mail.replace(EXPUNGED_MESSAGES.at(mailbox, uid.get()), &kept, Fault::Missing, loss);
    Ok(())
}

async fn local_header_octets(
    mail: &mut Inspection<'_>,
    mailbox: MailboxKey,
    uid: Uid,
) -> Result<Option<u32>> {
    let summary = mail.get(SUMMARIES.at(mailbox, uid.get())).await?;
    Ok(summary.and_then(|value| decode_summary(&value).ok()).map(|(prefix, _)| prefix.len() as u32))
}

/// Returns a record without flags, and whether the body exists. Its MODSEQ is so low that the change log or a range of
/// flags supplies them, if one has the message.
async fn derive(
    mail: &mut Inspection<'_>,
    body: BodyId,
    mailbox: MailboxKey,
    uid: Uid,
) -> Result<(StoredMessage, bool)> {
    let stored = stored_body(mail, body).await?;
    let prefix_octets = local_header_octets(mail, mailbox, uid).await?.unwrap_or(0);
    let email =
        mail.get(EMAIL_COPIES.at(IndexId::owners(mailbox.account), mailbox.mailbox, uid.get())).await?;
    let message = StoredMessage {
        flags: StoredFlags::default(),
        modseq: 1,
        internal_date: email.map_or(body.time(), EmailKey::received),
        save_date: body.time(),
        size_octets: stored.map_or(0, |stored| stored.size_octets) + u64::from(prefix_octets),
        prefix_octets,
        body,
        // Rules for the age of mail count from now.
        added: Some(mail.now().await?),
        // It may have been imported.
        is_spared: true,
    };
    Ok((message, stored.is_some()))
}
