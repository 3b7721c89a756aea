//! The one rule for what outlasts a request: which change of an account ends its API tokens, its webhooks, the
//! shares that it has received, and its scheduled messages (invariant I13).
//!
//! | the account | API token | webhook | share | scheduled message |
//! | --- | --- | --- | --- | --- |
//! | gets a new password | stays | stays | stays | stays |
//! | has its sessions ended | stays | stays | stays | stays |
//! | is renamed | stays | stays | stays | stays |
//! | gets a wider role | stays | stays | stays | stays |
//! | loses its role | ends | ends | stays | stays |
//! | is suspended by an administrator | pauses | pauses | pauses | pauses |
//! | has its domain disabled | pauses | pauses | pauses | pauses |
//! | becomes a shared mailbox | pauses | pauses | pauses | pauses |
//! | has all its credentials revoked | ends | ends | stays | ends |
//! | is suspended by a sync or by SCIM | ends | ends | pauses | ends |
//! | is deleted | ends | ends | ends | ends |
//!
//! What pauses works again once the change is undone. What ends does not. Nothing gains a right. Only the restore of an
//! account from a backup can give a share back, to a new account (`ShareRestore` in the mail store).
//! `each_change_ends_what_its_holder_has` tries each cell of this table, and compares it with the manual.
//!
//! Tokens are in the directory, so the change itself deletes them (`revocation`) or lowers their limit
//! (`api_token`). The others are in the metadata, and no transaction spans both stores. A webhook and a scheduled
//! message therefore store a [`Tenure`], which is checked before each use. A webhook also stores the id of its
//! grant ([`RoleParts::grant`](crate::RoleParts::grant)). Shares are removed by `MailStore::settle_account`.
//! It also pauses those between accounts that a move to another domain has separated.
//! A password link stores the tenure of its creator too, and the term of that account's role.
//! The move of a domain and a join token act for their owners as a webhook does.
//! More ends with a password that its user has not chosen: see `given_password`. What the account has granted or set
//! up itself does not end, but waits for its owner: see `pause`.

use serde::{Deserialize, Serialize};
use sterna_storage_types::Timestamp;

use crate::model::{Account, Domain};

/// The period between two withdrawals of all that an account holds. This type is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tenure(Timestamp);

/// Whether an object may act for its holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It may.
    Valid,
    /// Not while its holder cannot log in.
    Paused,
    /// Never again.
    Ended,
}

impl Tenure {
    /// Returns the present tenure of an account. It repeats the stored time, so the nodes' clocks may differ.
    pub fn of(account: &Account) -> Self {
        Self(account.withdrawn.unwrap_or(Timestamp::from_millis(0)))
    }

    /// Returns the tenure at a time of the wall clock, such as the creation of an object that an earlier release has
    /// stored without one.
    pub fn at(created: Timestamp) -> Self {
        Self(created)
    }

    pub(crate) fn start(self) -> Timestamp {
        self.0
    }

    pub(crate) fn has_ended(self, holder: &Account) -> bool {
        holder.withdrawn.is_some_and(|withdrawn| withdrawn > self.0)
    }

    /// Returns whether an object of this tenure may act for its holder, which is in `domain`.
    pub fn standing(self, holder: &Account, domain: &Domain) -> Standing {
        if self.has_ended(holder) {
            Standing::Ended
        } else if holder.may_log_in() && domain.enabled {
            Standing::Valid
        } else {
            Standing::Paused
        }
    }
}

/// Ends the present tenure of an account. The caller writes the account's record.
pub(crate) fn end(account: &mut Account) {
    let next = Timestamp::from_millis(Tenure::of(account).0.as_millis() + 1);
    account.withdrawn = Some(Timestamp::now().max(next));
}
