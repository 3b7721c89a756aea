//! Common setup of the directory tests.

pub(super) use std::sync::Arc;

pub(super) use crate::{Account, Alias, Directory, NewAccount, NewDomain, Resolution};
use sterna_storage_kv::{Database, MemoryEngine};
pub(super) use sterna_storage_types::{Address, DomainName};

pub(super) fn name(text: &str) -> DomainName {
    text.parse().expect("domain name")
}

pub(super) fn address(text: &str) -> Address {
    text.parse().expect("address")
}

pub(super) fn addresses(texts: &[&str]) -> Vec<Address> {
    texts.iter().map(|text| address(text)).collect()
}

pub(super) async fn empty() -> (Directory, Database) {
    let database = Database::new(MemoryEngine::new());
    (Directory::open(database.clone()).await.expect("opens"), database)
}

/// Creates the domains `a.example` and `b.example`.
pub(super) async fn two_domains() -> Directory {
    let (directory, _) = empty().await;
    for domain in ["a.example", "b.example"] {
        directory.create_domain(NewDomain::named(name(domain))).await.expect("created");
    }
    directory
}

pub(super) async fn account(directory: &Directory, at: &str) -> Arc<Account> {
    directory.create_account(NewAccount::at(address(at)), async |_, _| Ok(())).await.expect("created")
}

pub(super) async fn forwarding(
    directory: &Directory,
    at: &str,
    forward: &[&str],
    keep_copy: bool,
) -> Arc<Account> {
    let account = account(directory, at).await;
    let update = |account: &mut Account| {
        (account.forward, account.keep_copy) = (addresses(forward), keep_copy);
        Ok(())
    };
    directory.update_account(account.id, update).await.expect("updated")
}

pub(super) async fn alias(directory: &Directory, at: &str, targets: &[&str]) {
    let alias = Alias::new(address(at), addresses(targets));
    directory.create_alias(&alias).await.expect("created");
}

/// Returns the recipients of `at` as sorted text, with `>` before each address in `forwards`. If there are no
/// recipients, returns `not local` or `unknown`.
pub(super) async fn recipients(directory: &Directory, at: &str) -> String {
    let found = directory.resolve(&address(at)).await;
    match found.expect("resolves") {
        Resolution::NotLocal { .. } => "not local".into(),
        Resolution::Unknown => "unknown".into(),
        Resolution::Deliver { accounts, forwards, .. } => {
            let kept = accounts.iter().map(|account| account.address.to_string());
            let sent = forwards.iter().map(|forward| format!(">{forward}"));
            let mut all: Vec<String> = kept.chain(sent).collect();
            all.sort();
            all.join(" ")
        }
    }
}
