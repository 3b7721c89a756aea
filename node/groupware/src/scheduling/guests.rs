//! The accounts that had the addresses of a meeting when they were invited. A later user of such an address gets
//! nothing until the organizer invites it anew. The record is a note of the organizer's account.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sterna_gateway_calendar::itip::{Method, Notice};
use sterna_storage_directory::{Account, Addressee};
use sterna_storage_groupware::{ETag, Home, HomeEdit, Memory};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, Result, Timestamp, boxed};

use super::apply::copy_of;
use super::ownership::{Original, Ownership};
use crate::service::Groupware;

/// Addresses of one meeting that are bound to their accounts.
///
/// Past the limit: a later user of a further address gets the meeting's changes.
const BOUND_GUESTS: usize = 2_000;

/// The id and the creation time of each guest's account, by a hash of its address.
#[derive(Default, Serialize, Deserialize)]
struct Accounts {
    by_address: BTreeMap<[u8; 8], Original>,
}

impl Record for Accounts {
    const VERSION: u8 = 1;
}

/// What one task knows about the parties of its meeting.
#[derive(Default)]
pub(super) struct Guests {
    stored: Accounts,
    /// The account that organizes the meeting, if the task is a guest's.
    organizer: Option<Original>,
    /// When the meeting was first stored, if it has no record: it is imported, or from an earlier release.
    unrecorded_since: Option<Timestamp>,
    /// What the task changes in the record. `None` if it has met no local address.
    changes: Option<BTreeMap<[u8; 8], Option<Original>>>,
}

fn note_name(uid: &str) -> String {
    format!("\0guests {}", ETag::of(uid.as_bytes()))
}

#[boxed]
async fn read_accounts(home: &mut Home<'_>, uid: &str) -> Result<Option<Accounts>> {
    Ok(home.memory(&note_name(uid)).await?.and_then(|note| Accounts::decode(&note.details).ok()))
}

#[boxed]
impl Guests {
    pub(super) async fn read(home: &mut Home<'_>, uid: &str, notices: &[Notice]) -> Result<Guests> {
        let mut guests = Self::default();
        if notices.iter().any(|notice| notice.method == Method::Reply) {
            guests.organizer = home.memory(uid).await?.and_then(|memory| Ownership::of(&memory).account());
        } else if let Some(stored) = read_accounts(home, uid).await? {
            guests.stored = stored;
        } else {
            guests.unrecorded_since = copy_of(home, uid).await?.map(|copy| copy.since);
        }
        Ok(guests)
    }

    /// Returns whether an address still is that of the account that the meeting means by it.
    pub(super) async fn admits(
        &mut self,
        service: &Groupware,
        uid: &str,
        attendee: &str,
        notice: Option<&Notice>,
    ) -> Result<bool> {
        let directory = &service.directory;
        let Ok(address) = attendee.parse::<Address>() else { return Ok(true) };
        if notice.is_some_and(|notice| notice.method == Method::Reply) {
            let Some(organizer) = self.organizer else { return Ok(true) };
            return has_kept(service, organizer, &address).await;
        }
        if directory.receiving_domain(address.domain()).await?.is_none() {
            return Ok(true);
        }
        let changes = self.changes.get_or_insert_default();
        let key = *ETag::of(attendee.as_bytes()).0.first_chunk().expect("a hash has 16 octets");
        let is_new = notice.is_some_and(|notice| notice.method == Method::Request && !notice.is_update);
        if let Some(guest) = self.stored.by_address.get(&key).filter(|_| !is_new) {
            return has_kept(service, *guest, &address).await;
        }
        let holder = match directory.addressee(&address).await? {
            Some(Addressee::Account(id)) => directory.account(id).await?,
            _ => None,
        };
        if let Some((holder, since)) = holder.as_ref().zip(self.unrecorded_since.filter(|_| !is_new))
            && is_newcomer(service, holder, uid, since).await?
        {
            // No account has this id.
            changes.insert(key, Some((AccountId(0), since)));
            return Ok(false);
        }
        changes.insert(key, holder.map(|holder| (holder.id, holder.created)));
        Ok(true)
    }

    /// Stores what the task has found. That also renews the note, which would expire.
    pub(super) async fn save(&self, home: &mut HomeEdit<'_>, uid: &str) -> Result<()> {
        let Some(changes) = &self.changes else { return Ok(()) };
        let mut accounts = read_accounts(home, uid).await?.unwrap_or_default();
        for (key, guest) in changes {
            accounts.by_address.remove(key);
            let has_room = accounts.by_address.len() < BOUND_GUESTS;
            accounts.by_address.extend(guest.filter(|_| has_room).map(|guest| (*key, guest)));
        }
        home.remember(&note_name(uid), &Memory { details: accounts.encode().to_vec(), ..Memory::default() })
            .await
    }
}

/// Returns whether an address leads to an account, or to what a restore has made of it.
#[boxed]
async fn has_kept(service: &Groupware, account: Original, address: &Address) -> Result<bool> {
    let directory = &service.directory;
    let id = directory.restored_id(account.0).await?;
    if !directory.is_reassigned(address, id).await? || directory.is_address_of(id, address).await? {
        return Ok(true);
    }
    // A restore from another installation's backup leaves no link from the former id.
    match directory.account_by_address(address).await? {
        Some(holder) => Ok(directory.original_of(&holder).await? == account),
        None => Ok(false),
    }
}

/// Returns whether an account has got its address after `since`, and knows nothing of the meeting.
#[boxed]
async fn is_newcomer(service: &Groupware, holder: &Account, uid: &str, since: Timestamp) -> Result<bool> {
    if holder.address_since.unwrap_or(holder.created) <= since || holder.on_old_server {
        return Ok(false);
    }
    if holder.address_since.is_none() && service.directory.original_of(holder).await?.1 <= since {
        return Ok(false);
    }
    let mut tx = service.store.begin();
    let mut home = service.store.open(&mut tx, holder.id).await?;
    Ok(copy_of(&mut home, uid).await?.is_none() && home.memory(uid).await?.is_none())
}
