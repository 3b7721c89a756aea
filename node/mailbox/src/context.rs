//! What the functions of this crate need from the node.

use sterna_gateway_net::budget::Budget;
use sterna_storage_mail::mailstore::MailStore;

use crate::columns::ColumnCache;

/// The parts of a node through which mailboxes are read. It checks no rights: the caller must do that before
/// it names a mailbox.
#[derive(Clone, Copy)]
pub struct MailboxContext<'c> {
    /// Mailboxes and messages.
    pub store: &'c MailStore,
    /// Memory budget of all sessions of the node.
    pub budget: &'c Budget,
    /// Cache of the values by which messages are compared.
    pub columns: &'c ColumnCache,
    /// Whether searches use the search index.
    pub search_index: bool,
}
