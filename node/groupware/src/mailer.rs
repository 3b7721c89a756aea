//! How the messages about meetings leave and arrive as mail (RFC 6047).

use std::collections::BTreeMap;

use sterna_gateway_calendar::content::Component;
use sterna_gateway_calendar::itip::Delivery;
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_language::Language;
use sterna_gateway_net::dns::Resolver;
use sterna_storage_directory::Account;
use sterna_storage_types::{AccountId, Address, OperationId, Result, Timestamp, boxed};

/// The languages in which a message is written.
#[derive(Debug, Clone, Default)]
pub struct Languages {
    /// That of the calendar's owner, which the other recipients get.
    pub sender: Language,
    /// Those of the recipients in this installation that have one.
    pub known: BTreeMap<Address, Language>,
}

impl Languages {
    /// Returns the language for a recipient.
    pub fn of(&self, recipient: &Address) -> Language {
        self.known.get(recipient).copied().unwrap_or(self.sender)
    }
}

/// One iTIP message, to be sent as one mail.
#[derive(Debug, Clone, Copy)]
pub struct Letter<'a> {
    /// The same in each attempt, also on another node.
    pub id: OperationId,
    /// When the change was made, by the wall clock.
    pub created: Timestamp,
    /// The owner of the calendar. The accounts of its domain get the message directly once the mail is accepted,
    /// so the mail must not change their calendars.
    pub owner: &'a Account,
    /// The account that has made the change, unless that is the owner.
    pub delegate: Option<&'a Account>,
    /// The owner's address in the meeting.
    pub from: &'a Address,
    /// Addresses as they are in the meeting: colleagues, groups and others.
    pub recipients: &'a [Address],
    /// The language of the subject and the text for each of them.
    pub languages: &'a Languages,
    /// Whether the recipients were invited before.
    pub is_update: bool,
    /// A calendar with METHOD, and with the time zones that it uses.
    pub message: &'a Component,
}

/// Sends mail for the service.
#[boxed]
pub trait Mailer: Send + Sync {
    /// Queues a mail durably, and returns what has become of it for each recipient, in their order. After a
    /// temporary error the call is repeated, and later messages about the meeting wait. A daily limit is therefore no error,
    /// but [`Delivery::Failed`].
    async fn send(&self, letter: &Letter<'_>) -> Result<Vec<Delivery>>;

    /// Returns those of the accounts that have blocked the mail of an address.
    async fn blocking(&self, from: &Address, accounts: &[AccountId]) -> Result<Vec<AccountId>>;
}

/// What the service needs for the mail that arrives.
#[derive(Clone, Default)]
pub struct Reception {
    /// Records what each message has done to a calendar.
    pub trace: Trace,
    /// Finds the DKIM keys for mail that was not checked on arrival. Without it such mail changes nothing.
    pub resolver: Option<Resolver>,
}
