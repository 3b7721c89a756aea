//! The interface of a mail source: it lists its folders and their messages, and reads the text of selected
//! messages.

use std::collections::HashMap;

use async_trait::async_trait;
use sterna_node_api::ImportTextView;
use sterna_storage_types::{ImportId, Timestamp};

/// A folder at the source.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceFolder {
    /// The levels of the folder's name, outermost first.
    pub levels: Vec<String>,
    /// The folder's special-use attribute, such as `\Sent`, if the source provides one.
    pub special_use: Option<String>,
    /// Whether the folder is subscribed. `None` if the source has no subscriptions.
    pub subscribed: Option<bool>,
    /// Whether this entry is only a subscribed name. Such an entry cannot contain messages.
    pub name_only: bool,
    /// Why the folder cannot be read, although it seems to contain mail. Such a folder is never opened.
    pub unreadable: Option<String>,
}

/// What identifies a message at its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Identity {
    /// A hash of names or numbers that stay the same, such as UIDVALIDITY and UID.
    Source(ImportId),
    /// A hash of the message's text, if the source has no stable identifier.
    Content(ImportId),
}

/// A message as the source lists it.
#[derive(Debug, Clone, Copy)]
pub struct ListedMessage {
    /// What a later import recognizes the message by.
    pub identity: Identity,
    /// The position by which the source finds the message in the open folder.
    pub position: u64,
    /// Its size, as the source states it.
    pub size_octets: u64,
}

/// A message with its text.
#[derive(Debug, Clone)]
pub struct SourceMessage {
    /// Flags and keywords, as in IMAP.
    pub flags: Vec<String>,
    /// When the message arrived at the source.
    pub internal_date: Timestamp,
    /// The text in the form of `text::storable`.
    pub text: Vec<u8>,
}

/// A message that cannot be read: its name at the source, and the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unreadable {
    /// Names the message for the operator.
    pub name: String,
    /// Why it cannot be read.
    pub reason: String,
}

/// The flags of messages by their positions, or why the source refuses them.
pub type SourceFlags = Result<HashMap<u64, Vec<String>>, Unreadable>;

/// A source of mail. If a method call fails as a whole, the import ends. If [`Self::read`] only reports
/// single messages as [`Unreadable`], the import continues.
#[async_trait(?Send)]
pub trait MailSource {
    /// Returns all folders.
    async fn folders(&mut self) -> anyhow::Result<Vec<SourceFolder>>;

    /// Returns warnings about mail that [`Self::folders`] does not or may not cover.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// Opens the folder with this index in [`Self::folders`] and lists its messages, oldest first.
    async fn open(&mut self, folder: usize) -> anyhow::Result<Vec<ListedMessage>>;

    /// Returns the number of messages that the open folder has, but that the source did not list.
    fn unlisted(&self) -> u64 {
        0
    }

    /// Returns the id that a message of the open folder has in every folder that shows it, if the source has
    /// such ids.
    fn account_wide_id(&self, _message: &ListedMessage) -> Option<u64> {
        None
    }

    /// Returns how often each text has occurred in the open folder before its listed messages, if the source is
    /// only a part of the folder.
    fn earlier_copies(&self) -> HashMap<ImportId, u32> {
        HashMap::new()
    }

    /// Describes the text of a message of the open folder, if that needs no download.
    fn describe(&self, _message: &ListedMessage) -> Option<ImportTextView> {
        None
    }

    /// Reads messages of the open folder. Returns one result per message, in order, or `None` for a message
    /// that was deleted after it was listed.
    async fn read(
        &mut self,
        messages: &[ListedMessage],
    ) -> anyhow::Result<Vec<Option<Result<SourceMessage, Unreadable>>>>;

    /// Reads the flags of messages of the open folder. Leaves out messages that are gone.
    async fn flags(&mut self, messages: &[ListedMessage]) -> anyhow::Result<SourceFlags> {
        let mut found = HashMap::new();
        for listed in messages {
            if let Some(Some(Ok(message))) = self.read(std::slice::from_ref(listed)).await?.pop() {
                found.insert(listed.position, message.flags);
            }
        }
        Ok(Ok(found))
    }

    /// Returns a human-readable name for a message of the open folder.
    fn name(&self, message: &ListedMessage) -> String;
}
