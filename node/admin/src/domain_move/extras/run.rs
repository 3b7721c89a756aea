//! The input and the result of a pass.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;

use sterna_node_api::{ImportFailureView, MailboxView};
use sterna_node_import::copy::Follow;
use sterna_node_import::failure::FailureKind;
use sterna_node_import::imap::ImapServer;
use sterna_node_import::tokens::Tokens;
use sterna_storage_directory::Account;
use sterna_storage_types::Secret;

use crate::domain_move::failure::describe;
use crate::mail_imports::ImportState;

/// Maximum scripts, shares, events and contacts of an account that a move names as left behind.
///
/// Past the limit: the last entry says that there are more.
const LEFT_BEHIND_ENTRIES: usize = 100;
/// Longest name or reason of such an entry, in characters.
const LEFT_BEHIND_CHARACTERS: usize = 300;

/// Where an account's calendars and contacts are.
pub(crate) enum DavPlace {
    /// The URL of a server, which finds the user by the login.
    Server(String),
    /// The URL of the user's principal; `None` if its address does not fit into one.
    Principal(Option<String>, Option<DavUser>),
}

/// A user that may read the collections of all others.
#[derive(Clone)]
pub(crate) struct DavUser {
    pub(crate) login: String,
    pub(crate) password: Secret<String>,
}

/// Where the old server has an account's data.
pub(crate) struct Extras {
    /// The account's IMAP server and login, with its guard. The other protocols use the same login.
    pub(crate) imap: ImapServer,
    /// The top-level folders that were imported under their own names.
    pub(crate) kept_names: BTreeSet<String>,
    /// The port of ManageSieve on the same host, usually 4190. With `None`, no scripts are brought.
    pub(crate) sieve_port: Option<u16>,
    /// The CalDAV and CardDAV server. Google needs none.
    pub(crate) dav: Option<DavPlace>,
    /// The tokens, if the move logs in as an application.
    pub(crate) tokens: Option<Arc<Tokens>>,
    /// How far scripts, calendars and contacts follow the source.
    pub(crate) follow: Follow,
    /// Whether shares are granted and withdrawn as at the source.
    pub(crate) follows_shares: bool,
    /// Whether the user has worked here since the switch, so that a mailbox with a folder's name may be another.
    pub(crate) is_switched: bool,
    /// The mailboxes that this pass has created, which are certainly copies.
    pub(crate) created: Vec<MailboxView>,
}

/// What the account has here of the source's, and what has stayed behind.
#[derive(Debug, Default)]
pub(crate) struct Brought {
    pub(crate) scripts: u64,
    pub(crate) shares: u64,
    /// Events, tasks and contacts.
    pub(crate) objects: u64,
    /// At most 100 entries.
    pub(crate) left_behind: Vec<ImportFailureView>,
    /// Whether a server has failed, so that another pass may bring more. `left_behind` has the reason.
    pub(crate) is_incomplete: bool,
    /// The first error with which a server has refused the login.
    pub(crate) refused_login: Option<String>,
    /// Whether the shares were compared without such a failure.
    pub(crate) has_all_shares: bool,
}

/// A running pass over one account.
pub(super) struct Run<'a> {
    pub(super) state: &'a Arc<ImportState>,
    pub(super) account: &'a Account,
    pub(super) follow: Follow,
    pub(super) follows_shares: bool,
    pub(super) is_switched: bool,
    pub(super) created: Vec<MailboxView>,
    pub(super) brought: Brought,
}

impl Run<'_> {
    /// Reports something that stays behind.
    pub(super) fn leave(&mut self, name: &str, reason: impl Display) {
        self.brought.left_behind.push(entry(name, &reason.to_string()));
        self.shorten();
    }

    /// Reports a failure that another pass may not have. It comes first, so that a full list has it.
    pub(super) fn fail(&mut self, name: &str, reason: impl Display) {
        self.brought.is_incomplete = true;
        self.brought.left_behind.insert(0, entry(name, &format!("{reason:#}")));
        self.shorten();
    }

    /// Like [`Self::fail`], and notes a refused login.
    pub(super) fn fail_with(&mut self, name: &str, error: &anyhow::Error) {
        if FailureKind::of(error) == FailureKind::CredentialRefused {
            self.brought.refused_login.get_or_insert_with(|| format!("{name}: {error:#}"));
        }
        self.fail(name, describe(error));
    }

    fn shorten(&mut self) {
        let entries = &mut self.brought.left_behind;
        if entries.len() > LEFT_BEHIND_ENTRIES {
            entries.truncate(LEFT_BEHIND_ENTRIES - 1);
            entries.push(entry("further entries", "the list is full"));
        }
    }
}

fn entry(name: &str, reason: &str) -> ImportFailureView {
    let line = |text: &str| -> String {
        text.chars()
            .take(LEFT_BEHIND_CHARACTERS)
            .map(|one| if one.is_control() { ' ' } else { one })
            .collect()
    };
    ImportFailureView { name: line(name), reason: line(reason) }
}
