//! The table of the checks that a message passes (invariant I15). A way in only states who has sent the message.

use sterna_storage_types::{AccountId, DomainId};

/// Who has handed a message to this system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// Another server, or a declared gateway.
    Server,
    /// A private address. It may be a device, or a load balancer or gateway that hides the sender.
    PrivateAddress,
    /// A program for which the operator vouches: in `unchecked_networks`, by LMTP, or a trusted user of `sendmail`.
    OwnMachine,
    /// Any other user of `sendmail`. From names that user.
    LocalUser,
    /// An account that has logged in, or a device that is declared to send as it.
    Account(Login),
    /// This system, which has accepted the message and asks about recipients that it has found since, or about what the
    /// rules do beside a verdict.
    Accepted,
}

/// What a login confirms about a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Login {
    /// The account.
    pub account: AccountId,
    /// Its domain.
    pub domain: DomainId,
    /// Whether the account may use From, or has resent a message whose author's signature verifies.
    pub is_author_confirmed: bool,
    /// Whether From or Sender names another domain of this system than the account's.
    pub names_other_domain: bool,
}

/// A check of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Check {
    /// All that rests on the client's address: SPF, a failure of DMARC, reverse DNS, block lists, limits and greylisting.
    /// Also whether the sender's domain exists, since devices often have none.
    Address,
    /// DKIM and ARC. Without this check, From is believed.
    Signatures,
    /// The virus scanner.
    Viruses,
    /// Rspamd, SpamAssassin and milters.
    SpamFilters,
    /// The verdicts of the rules for incoming mail, and the check for executables. All other rules apply by every way.
    Rules,
    /// The signs of phishing.
    Phishing,
    /// Reputation and the classifier.
    Learned,
    /// The recipients' blocked senders.
    BlockedSenders,
}

impl Arrival {
    /// Returns whether the check applies, unless a setting switches it off.
    pub fn has(self, check: Check) -> bool {
        let (server, private_address, own_machine, local_user, account, accepted) = match check {
            Check::Address => (true, false, false, false, false, false),
            Check::Signatures | Check::Learned => (true, true, false, false, false, false),
            Check::Viruses => (true, true, true, true, true, false),
            Check::SpamFilters => (true, true, false, false, true, false),
            Check::Phishing => (true, true, false, false, true, true),
            Check::Rules => (true, true, false, true, true, true),
            Check::BlockedSenders => (true, true, false, true, true, false),
        };
        match self {
            Self::Server => server,
            Self::PrivateAddress => private_address,
            Self::OwnMachine => own_machine,
            Self::LocalUser => local_user,
            Self::Account(_) => account,
            Self::Accepted => accepted,
        }
    }

    /// Returns the login, if an account has sent the message.
    pub fn login(self) -> Option<Login> {
        match self {
            Self::Account(login) => Some(login),
            _ => None,
        }
    }
}
