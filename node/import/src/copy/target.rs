//! The interface of the account that receives imported mail.

use async_trait::async_trait;
use sterna_node_api::{ImportOutcomeView, ImportTextView, ImportedMessageView, MailboxView, NewMailboxView};
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::ImportId;

/// Maximum octets of messages in one request of an import.
///
/// Past the limit: `413` if the messages exceed this limit plus the maximum size of one message.
/// Test: `messages_are_imported_once_and_exported`.
pub const IMPORT_REQUEST_OCTETS: usize = 8 << 20;
/// Maximum messages in one request of an import.
///
/// Past the limit: more messages in one import request: `400`.
/// No test: `sterna import` sends several requests.
pub const IMPORT_REQUEST_MESSAGES: usize = 1_000;

/// A message to store.
pub struct Upload {
    /// Its ids and attributes.
    pub head: ImportedMessageView,
    /// Its text; empty if the account has this copy already.
    pub text: Vec<u8>,
}

/// An account. Each method can safely be repeated.
#[async_trait(?Send)]
pub trait Target {
    /// Returns the size of the largest message that is accepted.
    fn message_octets(&self) -> u64;

    /// Returns all mailboxes.
    async fn mailboxes(&self) -> anyhow::Result<Vec<MailboxView>>;

    /// Creates a missing mailbox, subscribes to the mailbox, or does both. `new` selects the actions.
    async fn create(&self, new: NewMailboxView) -> anyhow::Result<()>;

    /// Looks up at most `IMPORT_LOOKUPS` import ids. Returns for each id the content hash of its message, or
    /// `None` if the account has not imported that id.
    async fn look_up(&self, ids: &[ImportId]) -> anyhow::Result<Vec<Option<ImportId>>>;

    /// Returns for each of at most `IMPORT_LOOKUPS` texts how many messages of the mailbox have it. Returns `None`
    /// if the mailbox is missing or empty.
    async fn count_texts(
        &self,
        mailbox: &MailboxName,
        texts: &[ImportTextView],
    ) -> anyhow::Result<Option<Vec<u32>>>;

    /// Stores messages in a mailbox. Returns a result for each message.
    async fn store(&self, mailbox: u64, messages: Vec<Upload>) -> anyhow::Result<Vec<ImportOutcomeView>>;

    /// Reserves the memory that the import's lists of folders and messages need from now on.
    async fn reserve_lists(&self, _octets: usize) -> anyhow::Result<()> {
        Ok(())
    }
}
