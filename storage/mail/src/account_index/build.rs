//! Marks every account for a refresh: once after an upgrade, and after each data loss, in which the two databases
//! may have lost different commits.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Transaction, data_loss};
use sterna_storage_types::{AccountId, Result};

use super::keys::{self, Mark};
use super::refresh::{MARKS_READ, read_accounts};
use super::store::AccountIndex;

/// The progress of the latest build.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BuildState {
    /// Numbers of data losses of the mail database and the directory when the build began.
    losses: [u64; 2],
    phase: Phase,
    /// The last account that the phase has marked.
    after: Option<u64>,
    /// Whether any build has ended.
    is_complete: bool,
}

impl Record for BuildState {
    const VERSION: u8 = 1;
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Phase {
    /// Marks the accounts of the directory.
    #[default]
    Accounts,
    /// Marks the indexed accounts, some of which the directory may have lost.
    Entries,
    /// Waits until the marked accounts are refreshed.
    Waiting,
    Ended,
}

impl AccountIndex {
    /// Returns whether the index has all accounts, apart from those that are marked as changed.
    pub(super) async fn is_complete(&self) -> Result<bool> {
        match read_state(&mut self.database.begin()).await? {
            Some(state) => Ok(state.is_complete),
            None => Ok(self.directory()?.accounts_by_id(None, 1).await?.is_empty()),
        }
    }

    /// Makes one step of the build. Returns false if there is nothing to do for now.
    pub(super) async fn build_step(&self) -> Result<bool> {
        let directory = self.directory()?;
        let step = self.database.run_idempotent(async |tx| {
            let stored = read_state(tx).await?;
            let losses = [data_loss::count(tx).await?, directory.data_losses().await?];
            let mut state = stored.clone().unwrap_or_default();
            if state.losses != losses {
                state = BuildState { losses, is_complete: state.is_complete, ..BuildState::default() };
            }
            let after = state.after.map(AccountId);
            let marked: Vec<AccountId> = match state.phase {
                Phase::Accounts => {
                    directory.accounts_by_id(after, MARKS_READ).await?.iter().map(|found| found.id).collect()
                }
                Phase::Entries => read_accounts(tx, keys::entries(after), MARKS_READ).await?,
                Phase::Waiting if read_accounts(tx, Mark::Build.after(None), 1).await?.is_empty() => {
                    Vec::new()
                }
                Phase::Waiting | Phase::Ended => return Ok(false),
            };
            // An empty installation stays empty, so that it can be the target of a migration.
            if stored.is_none() && marked.is_empty() && losses == [0, 0] {
                return Ok(false);
            }
            for account in &marked {
                tx.set(Mark::Build.key(*account), Bytes::new());
            }
            state.advance(&marked);
            tx.set(keys::build_state(), state.encode());
            Ok(true)
        });
        step.await
    }
}

impl BuildState {
    fn advance(&mut self, marked: &[AccountId]) {
        self.after = marked.last().filter(|_| marked.len() == MARKS_READ).map(|last| last.0);
        if self.after.is_none() {
            self.phase = match self.phase {
                Phase::Accounts if self.losses != [0, 0] => Phase::Entries,
                Phase::Accounts | Phase::Entries => Phase::Waiting,
                Phase::Waiting | Phase::Ended => Phase::Ended,
            };
        }
        self.is_complete |= self.phase == Phase::Ended;
    }
}

async fn read_state(tx: &mut Transaction) -> Result<Option<BuildState>> {
    tx.get(&keys::build_state()).await?.as_deref().map(BuildState::decode).transpose()
}
