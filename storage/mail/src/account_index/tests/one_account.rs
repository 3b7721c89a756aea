//! Counts the keys that the life of one account reads in both databases, background work included.

use sterna_storage_directory::{Alias, NewGroup};
use sterna_storage_kv::testing::counting::CountingEngine;
use sterna_storage_types::Address;

use super::*;

const STEPS: [&str; 5] = ["create", "rename", "delete", "undelete", "purge"];

struct Counted {
    fixture: Fixture,
    engines: [Arc<CountingEngine>; 2],
    accounts: usize,
}

fn at(name: &str, number: usize) -> Address {
    format!("{name}{number}@a.example").parse().unwrap()
}

impl Counted {
    async fn new() -> Self {
        let engines = [CountingEngine::new(), CountingEngine::new()];
        let fixture =
            Fixture::new(Database::new(engines[0].clone()), Database::new(engines[1].clone())).await;
        while fixture.directory.referrers_conversion().advance().await.unwrap() {}
        Self { fixture, engines, accounts: 0 }
    }

    /// Adds accounts up to this number. Each tenth has mailboxes, an alias and a group, and gets a forward.
    async fn grow_to(&mut self, accounts: usize) {
        for first in (self.accounts..accounts).step_by(10) {
            self.fixture.add_many(first..first + 8).await;
            let address = at("other", first);
            self.fixture.create(&address.to_string(), false).await;
            self.refer_to(&address).await;
            if first.is_multiple_of(10_000) {
                self.finish_step().await;
            }
        }
        self.accounts = accounts;
    }

    /// Creates an account that forwards to the address, an alias, and a group with it as owner and member.
    async fn refer_to(&self, target: &Address) {
        let directory = &self.fixture.directory;
        let named = |prefix: &str| format!("{prefix}-{target}").parse::<Address>().unwrap();
        let targets = vec![target.clone()];
        let new = NewAccount { forward: targets.clone(), ..NewAccount::at(named("forward")) };
        directory.create_account(new, |_, _| async { Ok(()) }).await.unwrap();
        let group = NewGroup { address: named("group"), is_list: false, owners: targets.clone() };
        directory.create_group(group).await.unwrap();
        directory.add_group_members(&named("group"), &targets).await.unwrap();
        directory.create_alias(&Alias::new(named("alias"), targets)).await.unwrap();
    }

    /// Does the background work that is due, and returns the keys that were read since the last call.
    async fn finish_step(&self) -> u64 {
        let Fixture { directory, mail, index, .. } = &self.fixture;
        let latest = directory.latest_version().await.unwrap();
        directory.subscribe().wait_for(|version| *version >= latest).await.unwrap();
        mail.settle_accounts(directory, ShardSet::ALL).await.unwrap();
        while mail.run_due_tasks(Timestamp::now()).await.unwrap() > 0 {}
        index.round(ShardSet::ALL, false).await.unwrap();
        tokio::task::yield_now().await;
        self.engines.iter().map(|engine| engine.take().keys_read).sum()
    }

    /// Makes the calls of the admin API and of the cleanup, and returns the keys that each of [`STEPS`] reads.
    async fn life(&self, number: usize) -> [u64; 5] {
        let Fixture { directory, mail, index, .. } = &self.fixture;
        let old = at("old", number);
        let new = at("new", number);
        self.refer_to(&old).await;
        self.finish_step().await;

        let id = self.fixture.create(&old.to_string(), false).await;
        index.add_now(id).await;
        assert_eq!(directory.references_to(self.fixture.domains[0], &old).await.unwrap().len(), 4);
        let create = self.finish_step().await;

        let account = directory.rename_account(&old, &new).await.unwrap();
        let rename = self.finish_step().await;

        directory.close_account(id).await.unwrap();
        assert_eq!(directory.end_references(&account).await.unwrap().len(), 5);
        let delete = self.finish_step().await;

        let closed = directory.restorable_account(&new, None).await.unwrap();
        let account = directory.reopen_account(&closed).await.unwrap();
        directory.restore_places(&account, None).await.unwrap();
        let undelete = self.finish_step().await;

        directory.close_account(id).await.unwrap();
        self.finish_step().await;
        directory.purge_account(&directory.restorable_account(&new, None).await.unwrap()).await.unwrap();
        assert_eq!(directory.deleted_accounts(None, 10).await.unwrap().len(), 1);
        mail.delete_account(id).await.unwrap();
        directory.forget_deleted_account(id).await.unwrap();
        [create, rename, delete, undelete, self.finish_step().await]
    }

    /// Returns the least counts of three lives, which leaves out filling a cache and reserving ids.
    async fn keys_among(&mut self, accounts: usize) -> Vec<(&'static str, u64)> {
        self.grow_to(accounts).await;
        let mut least = [u64::MAX; 5];
        for number in accounts..accounts + 3 {
            let keys = Box::pin(self.life(number)).await;
            least = std::array::from_fn(|step| least[step].min(keys[step]));
        }
        STEPS.into_iter().zip(least).collect()
    }
}

/// `STERNA_ACCOUNTS` sets other sizes, such as `10000,1000000`.
#[tokio::test(start_paused = true)]
#[allow(clippy::print_stdout, reason = "the counts are a measurement")]
async fn account_reads_same_keys_at_all_sizes() {
    let sizes = std::env::var("STERNA_ACCOUNTS").unwrap_or_else(|_| "30,300".into());
    let mut counted = Counted::new().await;
    let mut first = None;
    for accounts in sizes.split(',') {
        let keys = Box::pin(counted.keys_among(accounts.parse().unwrap())).await;
        println!("keys read among {accounts} accounts: {keys:?}");
        assert_eq!(*first.get_or_insert_with(|| keys.clone()), keys);
    }
}
