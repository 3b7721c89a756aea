//! Remembers the recent states of short lists that have no change log, because they derive from the directory.
//! A state names each object with a hash of its content, so two states show what has changed between them.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Result, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::records::mailbox::read_account;
use crate::object_keys::{self, Kind};

/// Maximum states of one list that are remembered.
const KNOWN_STATES: usize = 64;
/// Maximum objects in all remembered states of one list. Each takes 16 octets of one value.
const KNOWN_STATE_OBJECTS: usize = 6_000;

/// A list of an account. The number is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObjectList {
    /// Its identities.
    Identities = 0,
    /// Its mail filter scripts.
    Scripts = 1,
}

/// The hash of each object's content, by the object's id.
pub type ListState = BTreeMap<[u8; 8], [u8; 8]>;

#[derive(Default, Serialize, Deserialize)]
pub(in crate::mailstore) struct KnownStates {
    /// Newest first.
    states: Vec<ListState>,
}

impl Record for KnownStates {
    const VERSION: u8 = 1;
}

fn key(account: AccountId, list: ObjectList) -> Bytes {
    object_keys::key(account, Kind::KnownStates).u8(list as u8).finish()
}

async fn read(tx: &mut Transaction, account: AccountId, list: ObjectList) -> Result<Vec<ListState>> {
    let value = tx.get(&key(account, list)).await?;
    Ok(value.map(|value| KnownStates::decode(&value)).transpose()?.unwrap_or_default().states)
}

#[boxed]
impl MailStore {
    /// Returns the remembered states of a list, newest first.
    pub async fn known_states(&self, account: AccountId, list: ObjectList) -> Result<Vec<ListState>> {
        read(&mut self.inner.db.begin(), account, list).await
    }

    /// Remembers a state as the newest, and forgets the oldest ones. Writes nothing if it is the newest already.
    pub async fn remember_state(
        &self,
        account: AccountId,
        list: ObjectList,
        state: &ListState,
    ) -> Result<()> {
        let write = async |tx: &mut Transaction| {
            let mut states = read(tx, account, list).await?;
            if states.first() == Some(state) {
                return Ok(());
            }
            read_account(tx, account).await?;
            states.retain(|known| known != state);
            states.insert(0, state.clone());
            states.truncate(KNOWN_STATES);
            while states.iter().map(ListState::len).sum::<usize>() > KNOWN_STATE_OBJECTS {
                states.pop();
            }
            tx.set(key(account, list), KnownStates { states }.encode());
            Ok(())
        };
        self.inner.db.run_idempotent(write).await
    }
}
