//! Creates, renames and deletes domains and accounts. An account that moves is changed on both servers.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use rand::Rng;
use rand::seq::IteratorRandom;
use serde_json::{Value, json};

use super::model::{Account, Claim, DOMAINS, NAMES, Server, State, UNDELETE_DAYS, domain_of, password_of};
use super::operator::Operator;

impl Operator {
    /// Creates a domain that keeps its junk, so that no rule deletes mail.
    pub(super) async fn create_domain(&self, server: Server, body: Value) -> Result<()> {
        let name = body["name"].as_str().unwrap_or_default().to_owned();
        self.ask(server, "POST /domains", &[], body).await?;
        self.insist(server, "PATCH /domains/{name}", &[&name], json!({"trash_days": null})).await.map(drop)
    }

    pub(super) async fn add_domain(&mut self) -> Result<()> {
        let Some(name) = DOMAINS.into_iter().find(|name| !self.model.domains.contains(name)) else {
            return Ok(());
        };
        self.create_domain(Server::New, json!({"name": name})).await?;
        self.model.domains.insert(name);
        Ok(())
    }

    pub(super) async fn delete_domain(&mut self) -> Result<()> {
        let names = self.model.domains.iter().copied().filter(|name| !self.model.relays(name));
        let Some(name) = names.choose(&mut self.random) else { return Ok(()) };
        self.ask(Server::New, "DELETE /domains/{name}?accounts=true", &[name], Value::Null).await?;
        let is_kept = self.ask(Server::New, "GET /domains/{name}", &[name], Value::Null).await?.is_some();
        let is_held = self.model.live().any(|account| account.domain() == name && account.is_held);
        ensure!(is_kept == is_held, "{name} is kept: {is_kept}; it has a hold: {is_held}");
        if !is_kept {
            self.ask(Server::New, "POST /deleted-domains/{name}/restore", &[name], Value::Null).await?;
            let restored = self.ask(Server::New, "GET /domains/{name}", &[name], Value::Null).await?;
            ensure!(restored.is_some_and(|domain| domain["enabled"] == true), "{name} is not undeleted");
            self.ask(Server::New, "DELETE /domains/{name}?accounts=true", &[name], Value::Null).await?;
            self.ask(Server::New, "DELETE /deleted-domains/{name}", &[name], Value::Null).await?;
            self.model.domains.remove(name);
            let accounts = self.model.accounts.iter_mut().filter(|account| account.domain() == name);
            accounts.for_each(|account| account.state = State::Gone);
        }
        Ok(())
    }

    /// Returns an address that no account has, in a domain that fits. Most are in the first domain.
    fn free_address(&mut self, fits: impl Fn(&str) -> bool) -> Option<String> {
        let domains = self.model.domains.iter().filter(|domain| fits(domain));
        let all = domains.flat_map(|domain| NAMES.map(|name| format!("{name}@{domain}")));
        let mut free = all.filter(|address| self.model.holder_of(address).is_none());
        if self.random.random_bool(0.6) { free.next() } else { free.choose(&mut self.random) }
    }

    pub(super) async fn add_account(&mut self) -> Result<()> {
        let Some(address) = self.free_address(|_| true) else { return Ok(()) };
        let person = self.model.accounts.len();
        let is_moving = self.model.relays(domain_of(&address));
        let body = |on_old_server: bool| json!({"address": address, "password": password_of(person), "on_old_server": on_old_server});
        self.ask(Server::New, "POST /accounts", &[], body(is_moving)).await?;
        // An alias may have the address.
        let Some(id) = self.id_of(Server::New, &address).await? else { return Ok(()) };
        if is_moving {
            self.ask(Server::Old, "POST /accounts", &[], body(false)).await?;
            self.id_of(Server::Old, &address).await?.context("the old server refuses the account")?;
            self.release_address(&address).await?;
        }
        self.model.accounts.push(Account {
            person,
            id,
            address,
            state: State::Live,
            home: if is_moving { Server::Old } else { Server::New },
            is_moving,
            is_held: false,
            claims: BTreeMap::new(),
            readers: BTreeSet::new(),
        });
        if is_moving { self.give_passwords().await } else { Ok(()) }
    }

    pub(super) async fn delete_account(&mut self) -> Result<()> {
        let Some(account) = self.choose(Account::is_live) else { return Ok(()) };
        let address = &account.address;
        for server in account.servers() {
            self.ask(*server, "DELETE /accounts/{address}", &[address], Value::Null).await?;
            let is_kept = self.id_of(*server, address).await?.is_some();
            ensure!(is_kept == account.is_held, "{address} is kept: {is_kept}; it has a hold: {}", !is_kept);
            if is_kept {
                return Ok(());
            }
        }
        self.model.accounts[account.person].state = State::DeletedUntil(self.model.day + UNDELETE_DAYS);
        Ok(())
    }

    fn choose_deleted(&mut self) -> Option<Account> {
        self.choose(|account| matches!(account.state, State::DeletedUntil(_)))
    }

    pub(super) async fn undelete(&mut self) -> Result<()> {
        let Some(account) = self.choose_deleted() else { return Ok(()) };
        let address = &account.address;
        // The old server has other ids, and restores the account that it has deleted last.
        let namesakes = self.model.accounts.iter().filter(|other| other.address == *address).count();
        if self.model.holder_of(address).is_some() || account.is_moving && namesakes > 1 {
            return Ok(());
        }
        for server in account.servers() {
            self.ask(*server, "DELETE /aliases/{address}", &[address], Value::Null).await?;
            let id = if *server == Server::New { format!("?id={}", account.id) } else { String::new() };
            let route = "POST /deleted-accounts/{address}/restore".to_owned() + &id;
            self.ask(*server, &route, &[address], Value::Null).await?;
            self.id_of(*server, address).await?.with_context(|| format!("{address} does not return"))?;
        }
        if account.is_moving {
            self.release_address(address).await?;
        }
        self.model.accounts[account.person].state = State::Live;
        Ok(())
    }

    pub(super) async fn purge(&mut self) -> Result<()> {
        let Some(account) = self.choose_deleted() else { return Ok(()) };
        self.purge_account(&account).await
    }

    pub(super) async fn purge_account(&mut self, account: &Account) -> Result<()> {
        let values = [account.address.as_str(), &account.id.to_string()];
        self.ask(Server::New, "DELETE /deleted-accounts/{address}?id={id}", &values, Value::Null).await?;
        self.model.accounts[account.person].state = State::Gone;
        Ok(())
    }

    /// Renames an account, also into the other domain, and usually deletes the alias that this leaves.
    pub(super) async fn rename(&mut self) -> Result<()> {
        let Some(account) = self.choose(Account::is_live) else { return Ok(()) };
        let model = self.model.clone();
        let Some(new) = self.free_address(|domain| model.relays(domain) == account.is_moving) else {
            return Ok(());
        };
        let old = &account.address;
        let keeps_alias = !account.is_moving && self.random.random_bool(0.3);
        if account.is_moving {
            ensure!(self.rename_at(Server::Old, [old, &new], false).await?, "the old server refuses");
        }
        if self.rename_at(Server::New, [old, &new], keeps_alias).await? {
            if account.is_moving {
                self.release_address(&new).await?;
            }
            self.model.accounts[account.person].address = new;
        } else if account.is_moving {
            ensure!(self.rename_at(Server::Old, [&new, old], false).await?, "the old server refuses");
        }
        Ok(())
    }

    /// Tells the new server that the old one no longer has an address for its former user.
    async fn release_address(&self, address: &str) -> Result<()> {
        let body = json!({"add": [], "remove": [address]});
        self.ask(Server::New, "PATCH /domains/{name}/recipients", &[domain_of(address)], body).await.map(drop)
    }

    /// Returns whether the account has the new address.
    async fn rename_at(&self, server: Server, [old, new]: [&str; 2], keeps_alias: bool) -> Result<bool> {
        self.ask(server, "POST /accounts/{address}/rename", &[old], json!({"address": new})).await?;
        let is_renamed = self.id_of(server, new).await?.is_some();
        if is_renamed && !keeps_alias {
            self.ask(server, "DELETE /aliases/{address}", &[old], Value::Null).await?;
        }
        Ok(is_renamed)
    }

    pub(super) async fn toggle_hold(&mut self) -> Result<()> {
        let Some(account) = self.choose(Account::is_live) else { return Ok(()) };
        let address = &account.address;
        if account.is_held {
            self.ask(Server::New, "DELETE /accounts/{address}/hold", &[address], Value::Null).await?;
        } else {
            self.insist(Server::New, "PUT /accounts/{address}/hold", &[address], json!({"reason": "a case"}))
                .await?;
        }
        let day = self.model.day;
        let account = &mut self.model.accounts[account.person];
        account.is_held = !account.is_held;
        account.change_claims(|claim| match claim {
            Claim::DeletedUntil(until) if until <= day => Claim::Possible,
            claim => claim,
        });
        Ok(())
    }
}
