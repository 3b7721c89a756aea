//! Starts, changes and ends the moves of domains.

use bytes::Bytes;
use sterna_storage_directory::Account;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::TaskLists;
use sterna_storage_kv::{Database, PageOptions, Pager, RangeOptions, Transaction, data_loss};
use sterna_storage_types::{AccountId, Address, ClusterKey, DomainId, Error, Result, Secret, boxed};

use super::account::{AccountReport, MovingAccount};
use super::job::{AdminScope, DomainMove, MoveSnapshot};
use super::tables::{
    DOMAIN_MOVE_ACCOUNTS, DOMAIN_MOVE_CREDENTIALS, DOMAIN_MOVE_PASSWORDS, DOMAIN_MOVE_REPORTS, DOMAIN_MOVES,
    SealedSecret,
};

/// Accounts that one transaction reads or adds.
const BATCH_ACCOUNTS: usize = 500;

/// The moves of all domains. Cheap to clone.
#[derive(Clone)]
pub struct DomainMoveStore {
    database: Database,
    cluster_key: ClusterKey,
}

/// The credentials for a source.
pub struct MoveSecrets {
    /// What all accounts share. The store does not interpret it.
    pub common: Secret<Vec<u8>>,
    /// Passwords of single addresses. They are added to the stored ones; an empty list erases those.
    pub passwords: Vec<(Address, Secret<String>)>,
}

/// The state of an account that a caller has seen. Its writes take effect only while that state lasts.
#[derive(Debug, Clone, Copy)]
pub struct Claim {
    /// The domain of the move.
    pub domain: DomainId,
    /// The move's generation.
    pub generation: u64,
    /// The account.
    pub account: AccountId,
    /// Its epoch.
    pub epoch: u64,
}

impl Claim {
    /// Returns the claim to an account as it was read.
    pub fn new(domain: DomainId, job: &DomainMove, account: &MovingAccount) -> Self {
        Self { domain, generation: job.generation, account: account.id, epoch: account.epoch }
    }
}

#[boxed]
impl DomainMoveStore {
    /// Creates the store in the mail database.
    pub fn new(database: Database, cluster_key: ClusterKey) -> Self {
        Self { database, cluster_key }
    }

    /// Stores a new move in place of one that has ended. Fails with `Exists` if the domain has another.
    pub async fn start(&self, domain: DomainId, job: &DomainMove, secrets: &MoveSecrets) -> Result<()> {
        let sealed = self.seal(domain, secrets);
        let start = self.database.run_idempotent(async |tx| {
            match DOMAIN_MOVES.at(domain).get(tx).await? {
                Some(stored) if stored.generation == job.generation => return Ok(()),
                Some(stored) if !stored.has_ended => {
                    return Err(Error::Exists("a move of this domain".into()));
                }
                _ => clear(tx, domain),
            }
            let losses = data_loss::count(tx).await?;
            DOMAIN_MOVES
                .at(domain)
                .set(tx, &DomainMove { first_losses: losses, known_losses: losses, ..job.clone() });
            sealed.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
            Ok(())
        });
        start.await
    }

    /// Returns the move of a domain, also one that has ended.
    pub async fn find(&self, domain: DomainId) -> Result<Option<MoveSnapshot>> {
        snapshot_in(&mut self.database.begin(), domain).await
    }

    /// Lists the domains with a move that has not ended.
    pub async fn unfinished(&self) -> Result<Vec<DomainId>> {
        let mut tx = self.database.begin();
        let pairs = tx.range(DOMAIN_MOVE_CREDENTIALS.all(), RangeOptions::SNAPSHOT).collect().await?;
        DOMAIN_MOVE_CREDENTIALS.keys(&pairs)
    }

    /// Returns the list that [`Self::unfinished`] reads.
    pub fn task_lists(&self) -> TaskLists {
        TaskLists::new(&self.database, &[DOMAIN_MOVE_CREDENTIALS.all()])
    }

    /// Lists the moves of all domains, also those that have ended.
    pub async fn all(&self) -> Result<Vec<(DomainId, DomainMove)>> {
        let pairs = self.database.begin().range(DOMAIN_MOVES.all(), RangeOptions::SNAPSHOT).collect().await?;
        DOMAIN_MOVES.entries(&pairs)
    }

    /// Changes a move, and makes its worker look at it. `change` also gets the number of data losses, and may be
    /// applied twice. Fails with `NotFound` if the move has ended.
    pub async fn update(
        &self,
        domain: DomainId,
        change: impl Fn(&mut DomainMove, u64) + Send + Sync,
    ) -> Result<()> {
        let update = self.database.run_idempotent(async |tx| {
            let MoveSnapshot { mut job, losses, .. } = unfinished_in(tx, domain).await?;
            change(&mut job, losses);
            job.revision += 1;
            DOMAIN_MOVES.at(domain).set(tx, &job);
            Ok(())
        });
        update.await
    }

    /// Replaces the credentials, and asks for a pass over all accounts. `scope` is that of their administrator.
    /// Returns `false`, and changes nothing, if `generation` is given and is no longer that of the move.
    pub async fn set_secrets(
        &self,
        domain: DomainId,
        secrets: &MoveSecrets,
        scope: &AdminScope,
        generation: Option<u64>,
    ) -> Result<bool> {
        let sealed = self.seal(domain, secrets);
        let next = rand::random();
        let update = self.database.run_idempotent(async |tx| {
            let mut job = unfinished_in(tx, domain).await?.job;
            if generation.is_some_and(|expected| ![expected, next].contains(&job.generation)) {
                return Ok(false);
            }
            job.generation = next;
            job.credentials_scope.clone_from(scope);
            job.requests += 1;
            job.problem = None;
            DOMAIN_MOVES.at(domain).set(tx, &job);
            if secrets.passwords.is_empty() {
                tx.clear_range(DOMAIN_MOVE_PASSWORDS.of(domain).range());
            }
            sealed.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
            Ok(true)
        });
        update.await
    }

    /// Returns [`MoveSecrets::common`], unless the move has ended.
    pub async fn common_secret(&self, domain: DomainId) -> Result<Option<Secret<Vec<u8>>>> {
        self.open(DOMAIN_MOVE_CREDENTIALS.key(domain)).await
    }

    /// Returns the password of an address at the source.
    pub async fn password(&self, domain: DomainId, address: &Address) -> Result<Option<Secret<String>>> {
        let password = self.open(DOMAIN_MOVE_PASSWORDS.key(domain, &address.lookup_key())).await?;
        Ok(password.map(|octets| Secret::new(String::from_utf8_lossy(octets.expose()).into_owned())))
    }

    /// Ends a move, and erases its credentials. Its accounts and their reports stay.
    pub async fn end(&self, domain: DomainId) -> Result<()> {
        let end = self.database.run_idempotent(async |tx| {
            if let Some(job) = DOMAIN_MOVES.at(domain).get(tx).await? {
                DOMAIN_MOVES.at(domain).set(tx, &DomainMove { has_ended: true, problem: None, ..job });
            }
            clear_secrets(tx, domain);
            Ok(())
        });
        end.await
    }

    /// Deletes the move of a deleted domain. Writes nothing if it has none.
    pub async fn delete(&self, domain: DomainId) -> Result<()> {
        let delete = self.database.run_idempotent(async |tx| {
            if DOMAIN_MOVES.at(domain).exists(tx).await? {
                clear(tx, domain);
            }
            Ok(())
        });
        delete.await
    }

    /// Lists the accounts of a move, lowest id first, starting after `after`.
    pub async fn accounts(
        &self,
        domain: DomainId,
        after: Option<AccountId>,
        limit: usize,
    ) -> Result<Vec<MovingAccount>> {
        let options = RangeOptions { limit: Some(limit), ..RangeOptions::SNAPSHOT };
        let range = DOMAIN_MOVE_ACCOUNTS.of(domain).after(after);
        let pairs = self.database.begin().range(range, options).collect().await?;
        DOMAIN_MOVE_ACCOUNTS.values(&pairs)
    }

    /// Lists all accounts of a move, lowest id first.
    pub async fn all_accounts(&self, domain: DomainId) -> Result<Vec<MovingAccount>> {
        let mut all: Vec<MovingAccount> = Vec::new();
        loop {
            let after = all.last().map(|last| last.id);
            let page = self.accounts(domain, after, BATCH_ACCOUNTS).await?;
            let is_last = page.len() < BATCH_ACCOUNTS;
            all.extend(page);
            if is_last {
                return Ok(all);
            }
        }
    }

    /// Returns an account, if it is in the move.
    pub async fn account(&self, domain: DomainId, id: AccountId) -> Result<Option<MovingAccount>> {
        DOMAIN_MOVE_ACCOUNTS.at(domain, id).get_snapshot(&mut self.database.begin()).await
    }

    /// Adds those of the accounts that the move lacks.
    pub async fn add_accounts(&self, domain: DomainId, accounts: &[MovingAccount]) -> Result<()> {
        for batch in accounts.chunks(BATCH_ACCOUNTS) {
            let keys: Vec<Bytes> = batch.iter().map(|one| DOMAIN_MOVE_ACCOUNTS.key(domain, one.id)).collect();
            let add = self.database.run_idempotent(async |tx| {
                unfinished_in(tx, domain).await?;
                let stored = tx.get_many(&keys, false).await?;
                for (account, stored) in batch.iter().zip(stored) {
                    if stored.is_none() {
                        DOMAIN_MOVE_ACCOUNTS.at(domain, account.id).set(tx, account);
                    }
                }
                Ok(())
            });
            add.await?;
        }
        Ok(())
    }

    /// Changes an account, and returns it with its move. Returns `None`, and changes nothing, if the claim has lapsed
    /// or the move has ended. `change` may be applied twice.
    pub async fn update_account(
        &self,
        claim: Claim,
        change: impl Fn(&mut MovingAccount, &MoveSnapshot) + Send + Sync,
    ) -> Result<Option<(MovingAccount, MoveSnapshot)>> {
        let update = self.database.run_idempotent(async |tx| {
            let Some((before, snapshot)) = claimed_in(tx, claim).await? else { return Ok(None) };
            let mut account = before.clone();
            change(&mut account, &snapshot);
            if account != before {
                DOMAIN_MOVE_ACCOUNTS.at(claim.domain, claim.account).set(tx, &account);
            }
            Ok(Some((account, snapshot)))
        });
        update.await
    }

    /// Returns the last comparison of an account.
    pub async fn report(&self, domain: DomainId, id: AccountId) -> Result<Option<AccountReport>> {
        DOMAIN_MOVE_REPORTS.at(domain, id).get_snapshot(&mut self.database.begin()).await
    }

    /// Stores the comparison of an account, unless the claim has lapsed.
    pub async fn set_report(&self, claim: Claim, report: &AccountReport) -> Result<()> {
        let write = self.database.run_idempotent(async |tx| {
            if claimed_in(tx, claim).await?.is_some() {
                DOMAIN_MOVE_REPORTS.at(claim.domain, claim.account).set(tx, report);
            }
            Ok(())
        });
        write.await
    }

    fn seal(&self, domain: DomainId, secrets: &MoveSecrets) -> Vec<(Bytes, Bytes)> {
        let pair = |key: Bytes, secret: &[u8]| {
            let value = SealedSecret::seal(&self.cluster_key, &key, secret).encode();
            (key, value)
        };
        let mut pairs = vec![pair(DOMAIN_MOVE_CREDENTIALS.key(domain), secrets.common.expose())];
        for (address, password) in &secrets.passwords {
            let key = DOMAIN_MOVE_PASSWORDS.key(domain, &address.lookup_key());
            pairs.push(pair(key, password.expose().as_bytes()));
        }
        pairs
    }

    async fn open(&self, key: Bytes) -> Result<Option<Secret<Vec<u8>>>> {
        let Some(value) = self.database.begin().get_snapshot(&key).await? else { return Ok(None) };
        SealedSecret::decode(&value)?.open(&self.cluster_key, &key).map(Some)
    }
}

/// Returns whether a running move knows the old server's mailbox at an account's address as that of another account,
/// which was renamed only here.
#[boxed]
pub async fn is_mailbox_of_another(database: &Database, account: &Account) -> Result<bool> {
    let holds_address = |entry: &MovingAccount| {
        entry.admission.is_some() && !entry.is_absent && !entry.is_behind(&account.address)
    };
    let mut tx = database.begin();
    let own = DOMAIN_MOVE_ACCOUNTS.at(account.domain, account.id).get_snapshot(&mut tx).await?;
    if own.as_ref().is_some_and(holds_address)
        || DOMAIN_MOVES.at(account.domain).get_snapshot(&mut tx).await?.is_none_or(|job| job.has_ended)
    {
        return Ok(false);
    }
    let range = DOMAIN_MOVE_ACCOUNTS.of(account.domain).range();
    let mut pager = Pager::new(range, PageOptions::new(BATCH_ACCOUNTS, 1 << 20));
    while let Some(page) = pager.next(database).await? {
        if DOMAIN_MOVE_ACCOUNTS.values(&page)?.iter().any(holds_address) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn snapshot_in(tx: &mut Transaction, domain: DomainId) -> Result<Option<MoveSnapshot>> {
    let Some(job) = DOMAIN_MOVES.at(domain).get(tx).await? else { return Ok(None) };
    let losses = data_loss::count(tx).await?;
    Ok(Some(MoveSnapshot { job, losses, now: tx.now().await? }))
}

async fn unfinished_in(tx: &mut Transaction, domain: DomainId) -> Result<MoveSnapshot> {
    let snapshot = snapshot_in(tx, domain).await?.filter(|snapshot| !snapshot.job.has_ended);
    snapshot.ok_or_else(|| Error::NotFound("move".into()))
}

async fn claimed_in(tx: &mut Transaction, claim: Claim) -> Result<Option<(MovingAccount, MoveSnapshot)>> {
    let snapshot = snapshot_in(tx, claim.domain).await?;
    let snapshot = snapshot.filter(|one| !one.job.has_ended && one.job.generation == claim.generation);
    let account = DOMAIN_MOVE_ACCOUNTS.at(claim.domain, claim.account).get(tx).await?;
    Ok(account.filter(|account| account.epoch == claim.epoch).zip(snapshot))
}

fn clear_secrets(tx: &mut Transaction, domain: DomainId) {
    DOMAIN_MOVE_CREDENTIALS.at(domain).clear(tx);
    tx.clear_range(DOMAIN_MOVE_PASSWORDS.of(domain).range());
}

fn clear(tx: &mut Transaction, domain: DomainId) {
    clear_secrets(tx, domain);
    DOMAIN_MOVES.at(domain).clear(tx);
    tx.clear_range(DOMAIN_MOVE_ACCOUNTS.of(domain).range());
    tx.clear_range(DOMAIN_MOVE_REPORTS.of(domain).range());
}
