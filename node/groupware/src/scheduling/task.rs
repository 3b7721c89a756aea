//! A task of the outbox, its progress, and whether it may still go out.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use sterna_gateway_calendar::itip::{Delivery, Dispatch};
use sterna_storage_directory::{Account, Directory, Standing, Tenure};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Result, Timestamp};

/// The messages of one change.
#[derive(Serialize, Deserialize)]
pub(crate) struct Task {
    pub(super) dispatch: Dispatch,
    /// The account that has made the change: the owner, or a delegate.
    pub(super) holder: AccountId,
    tenure: Tenure,
    /// Whether the holder was a shared account, which sends although it cannot log in.
    is_shared: bool,
    /// Whether the messages also go out as mail.
    pub(super) sends_mail: bool,
    /// By the wall clock.
    pub(super) created: Timestamp,
    /// Keeps [`Dispatch::turns_private`], since only the end of a record can take a new field.
    #[serde(default)]
    pub(super) turns_private: bool,
}

impl Record for Task {
    const VERSION: u8 = 1;
}

/// Whether a task may go out (invariant I13).
pub(super) enum Permit {
    Granted,
    Paused,
    Ended,
}

impl Task {
    pub(crate) fn new(dispatch: Dispatch, holder: &Account) -> Self {
        Self {
            turns_private: dispatch.turns_private,
            dispatch,
            holder: holder.id,
            tenure: Tenure::of(holder),
            is_shared: holder.shared,
            sends_mail: true,
            created: Timestamp::now(),
        }
    }

    pub(crate) fn with_mail(self, sends_mail: bool) -> Self {
        Self { sends_mail, ..self }
    }

    pub(super) async fn permit(&self, directory: &Directory, owner: &Account) -> Result<Permit> {
        let Some(holder) = directory.account(self.holder).await? else { return Ok(Permit::Ended) };
        let Some(domain) = directory.domain_by_id(holder.domain).await? else { return Ok(Permit::Ended) };
        Ok(match self.tenure.standing(&holder, &domain) {
            Standing::Ended => Permit::Ended,
            _ if !owner.enabled || !domain.enabled => Permit::Paused,
            Standing::Valid => Permit::Granted,
            Standing::Paused if self.is_shared => Permit::Granted,
            Standing::Paused if holder.id == owner.id => Permit::Paused,
            // The owner's later messages must not wait for a suspended delegate.
            Standing::Paused => Permit::Ended,
        })
    }
}

/// What the attempts at a task have done. The steps are safe to repeat, so this only saves work.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Progress {
    /// The accounts that are done.
    pub(super) accounts: BTreeSet<AccountId>,
    /// The places of the notices that need no more mail.
    pub(super) letters: BTreeSet<usize>,
    /// What has become of each recipient, by its place among all recipients in alphabetical order.
    pub(super) deliveries: BTreeMap<usize, Delivery>,
    /// Attempts in which a step has failed.
    pub(super) failures: u32,
    /// The recipients with a status from a calendar, which says more than that of the mail.
    #[serde(default)]
    pub(super) reached: BTreeSet<usize>,
    /// The recipients that have not got their mail, so that their calendars get nothing either.
    #[serde(default)]
    pub(super) refused: BTreeSet<usize>,
    /// A hash of the meeting's UID.
    #[serde(default)]
    pub(super) meeting: [u8; 16],
    /// What later tasks about that meeting have to wait for; everything if it is not known.
    #[serde(default)]
    pub(super) backlog: Option<Backlog>,
    /// The languages of the first attempt. They divide the recipients among the mails, and so decide the queue ids.
    #[serde(default)]
    pub(super) languages: Option<LanguageTags>,
}

/// The languages of a task's mail.
#[derive(Serialize, Deserialize)]
pub(super) struct LanguageTags {
    pub(super) sender: String,
    /// For each other tag, the places of its recipients.
    pub(super) others: BTreeMap<String, BTreeSet<usize>>,
}

/// What tasks have left to do.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Backlog {
    pub(super) accounts: BTreeSet<AccountId>,
    pub(super) has_mail: bool,
}

impl Record for Progress {
    const VERSION: u8 = 1;
}
