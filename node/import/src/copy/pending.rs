//! Finds out which messages of a folder are new to the account.
//!
//! Each imported message gets an id. The id is a hash of three values: the target mailbox, the message's
//! text, and the number of earlier messages in the folder that have the same text. The id is therefore the
//! same whether the message comes from a file or by IMAP. It also stays the same if the source renumbers its
//! messages. Because of the third value, identical messages in one folder get different ids, so all are
//! imported.
//!
//! The source's own id for a message is stored too, so that a later import can skip the message without
//! reading its text.

use std::collections::HashMap;

use sterna_storage_mail::mailstore::{IMPORT_LOOKUPS, MailboxName};
use sterna_storage_types::ImportId;

use super::target::Target;
use crate::source::{Identity, ListedMessage, MailSource};
use crate::text;

/// Counts how often each message text occurs in a folder.
#[derive(Clone)]
struct Occurrences(HashMap<ImportId, u32>);

impl Occurrences {
    fn next(&mut self, content: ImportId) -> u32 {
        let count = self.0.entry(content).or_default();
        let earlier = *count;
        *count = earlier.saturating_add(1);
        earlier
    }
}

/// The messages of a folder that the account does not have.
pub(super) struct Pending {
    mailbox: MailboxName,
    pub(super) messages: Vec<ListedMessage>,
    /// The messages in the folder that the account already has, with the hashes of their texts.
    pub(super) known: Vec<(ListedMessage, ImportId)>,
    occurrences: Occurrences,
}

/// The import ids of one copy of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CopyIds {
    pub(super) copy: ImportId,
    pub(super) source: ImportId,
    pub(super) content: ImportId,
}

impl Pending {
    pub(super) async fn find(
        target: &dyn Target,
        source: &dyn MailSource,
        mailbox: &MailboxName,
        listed: Vec<ListedMessage>,
    ) -> anyhow::Result<Self> {
        let mut occurrences = Occurrences(source.earlier_copies());
        let mut in_list = occurrences.clone();
        let ids: Vec<ImportId> = listed
            .iter()
            .map(|message| match message.identity {
                Identity::Source(id) => id,
                Identity::Content(content) => copy_id(mailbox, content, in_list.next(content)),
            })
            .collect();
        drop(in_list);
        let mut messages = Vec::new();
        let mut known = Vec::new();
        for (message, content) in listed.into_iter().zip(imported(target, &ids).await?) {
            match content {
                Some(content) => {
                    occurrences.next(content);
                    known.push((message, content));
                }
                None => messages.push(message),
            }
        }
        Ok(Self { mailbox: mailbox.clone(), messages, known, occurrences })
    }

    /// Returns the ids of a new message with this text.
    pub(super) fn ids(&mut self, message: &ListedMessage, text: &[u8]) -> CopyIds {
        let content = text::hash(&[text]);
        let copy = copy_id(&self.mailbox, content, self.occurrences.next(content));
        let source = match message.identity {
            Identity::Source(id) => id,
            Identity::Content(_) => copy,
        };
        CopyIds { copy, source, content }
    }
}

/// Looks up any number of import ids.
pub(super) async fn imported(target: &dyn Target, ids: &[ImportId]) -> anyhow::Result<Vec<Option<ImportId>>> {
    let mut contents = Vec::with_capacity(ids.len());
    for ids in ids.chunks(IMPORT_LOOKUPS) {
        contents.extend(target.look_up(ids).await?);
    }
    Ok(contents)
}

fn copy_id(mailbox: &MailboxName, content: ImportId, occurrence: u32) -> ImportId {
    text::hash(&[b"copy", mailbox.as_str().as_bytes(), &content.0, &occurrence.to_le_bytes()])
}
