//! Remembers the recent states of short lists that have no change log, because they derive from the directory.
//! A state names each object with a hash of its content, so two states show what has changed between them.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, Result, boxed};

use crate::account_objects::{KNOWN_LIST_STATES, KnownStates, ListState, ObjectList};
use crate::mailstore::MailStore;
use crate::mailstore::records::mailbox::read_account;

/// Maximum states of one list that are remembered.
const KNOWN_STATES: usize = 64;
/// Maximum objects in all remembered states of one list. Each takes 16 octets of one value.
const KNOWN_STATE_OBJECTS: usize = 6_000;

async fn read(tx: &mut Transaction, account: AccountId, list: ObjectList) -> Result<Vec<ListState>> {
    Ok(KNOWN_LIST_STATES.at(account, list).get(tx).await?.unwrap_or_default().states)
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
            KNOWN_LIST_STATES.at(account, list).set(tx, &KnownStates { states });
            Ok(())
        };
        self.inner.db.run_idempotent(write).await
    }
}
