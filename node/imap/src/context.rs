//! State shared by all IMAP sessions of a node.

use std::net::IpAddr;

use sterna_gateway_checks::filters::learning::FilterTrainer;
use sterna_gateway_login::Authenticator;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::{Drain, ServerTls};
use sterna_node_mailbox::columns::ColumnCache;
use sterna_node_mailbox::context::MailboxContext;
use sterna_storage_bodies::BodyStore;
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::Live;

use crate::config::ImapConfig;

/// Shared state, passed to each connection.
pub struct ImapContext {
    /// Mailboxes and messages.
    pub store: MailStore,
    /// Storage for the bodies of appended messages.
    pub bodies: BodyStore,
    /// Domains and their quotas.
    pub directory: Directory,
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// TLS for STARTTLS. If `None`, only trusted networks can log in on a plain port.
    pub tls: Option<ServerTls>,
    /// Memory budget of all sessions of the node.
    pub budget: Budget,
    /// Signals a graceful shutdown.
    pub drain: Drain,
    /// IMAP settings.
    pub config: Live<ImapConfig>,
    /// Receives the messages that users move, mark and upload; `None` unless spam filters learn from these.
    pub trainer: Option<FilterTrainer>,
    /// Cache of the values by which SEARCH, SORT and THREAD compare messages.
    pub columns: ColumnCache,
}

impl ImapContext {
    /// Returns the parts through which mailboxes are read.
    pub(crate) fn mailboxes(&self) -> MailboxContext<'_> {
        MailboxContext {
            store: &self.store,
            budget: &self.budget,
            columns: &self.columns,
            search_index: self.config.load().search_index,
        }
    }

    /// Whether a client at this address may log in without TLS.
    pub fn trusts(&self, peer: IpAddr) -> bool {
        self.config.load().trusted_networks.iter().any(|network| network.contains(peer))
    }
}
