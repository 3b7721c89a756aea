//! Backups, restores, repacks, damage, and the passing of days.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};
use rand::Rng;
use rand::seq::{IndexedRandom, IteratorRandom};
use serde_json::{Value, json};

use super::model::{Account, Claim, Model, Move, Server, State, password_of};
use super::operator::{Backup, Operator, elements};
use crate::faults::Mode;
use crate::installation::{Node, Place, Replica, is_body};

const DAY_MS: i64 = 24 * 60 * 60 * 1_000;
/// Covers a few rounds of each worker that deletes, with the intervals of these seeds.
const CLEANUP_TIME: Duration = Duration::from_secs(3);
/// Time after which the backup target lists a change of the legal holds.
const LISTING_TIME: Duration = Duration::from_secs(40);
/// The model goes back to the time of the backup, so it has the accounts that were erased since.
pub(super) const RESTORE_ALL: &str =
    "sterna backup restore --all --skip-erasures --cluster-key /etc/sterna/cluster.key";
const RESTORE: &str = "POST /backups/restore?account={account}&at={at}&skip_erasures=true";
/// Requests that read, repair or drop what is derived from mail. None of them may change a claim.
const CHECKS: [&str; 9] = [
    "POST /bodies/verify?read=true",
    "POST /backups/verify",
    "POST /scrubs/bodies",
    "DELETE /scrubs/bodies",
    "POST /scrubs/metadata",
    "POST /search/rebuild",
    "POST /accounts/{address}/search/rebuild",
    "POST /accounts/{address}/shares/repair",
    "DELETE /accounts/{address}/import",
];

impl Operator {
    /// Returns the time and the state of each backup.
    pub(super) async fn list_backups(&self) -> Result<Vec<(i64, String)>> {
        let listed = self.read(Server::New, "GET /backups", &[]).await?;
        let entry = |it: &Value| Some((it["at"].as_i64()?, it["state"].as_str()?.to_owned()));
        Ok(elements(&listed["items"]).filter_map(entry).collect())
    }

    pub(super) async fn back_up(&mut self) -> Result<()> {
        self.insist(Server::New, "POST /backups", &[], Value::Null).await?;
        let listed = self.list_backups().await?;
        self.tell(format!("the backups are {listed:?}"));
        self.backups.retain(|at, _| listed.iter().any(|(listed, _)| listed == at));
        // An interrupted attempt may have made one too.
        for (at, _) in listed {
            let backup = || Backup { model: self.model.clone(), objects: self.it.objects_in(Place::BACKUP) };
            self.backups.entry(at).or_insert_with(backup);
        }
        // `--at` counts in seconds.
        self.it.world.sleep(Duration::from_secs(1)).await;
        Ok(())
    }

    /// Restores an account from any backup. Prefers one that no longer exists.
    pub(super) async fn restore(&mut self) -> Result<()> {
        let Some((at, backup)) = self.backups.iter().choose(&mut self.random) else { return Ok(()) };
        let missing = backup.model.live().filter(|it| !self.model.accounts[it.person].is_live());
        let missing = missing.choose(&mut self.random).filter(|_| self.random.random_bool(0.8));
        let Some(saved) = missing.or_else(|| backup.model.live().choose(&mut self.random)).cloned() else {
            return Ok(());
        };
        let own = &self.model.accounts[saved.person];
        let holder = self.model.holder_of(&saved.address).filter(|it| it.person != own.person);
        // The address would stand for the present holder's account, which the backup has under another.
        let is_ambiguous = holder.is_some_and(|holder| backup.model.live().any(|it| it.id == holder.id));
        if is_ambiguous || !own.is_live() && self.model.relays(saved.domain()) {
            return Ok(());
        }
        // Whether a restore finds an account that an earlier one has created depends on the backups of both.
        let (target, is_named) = match holder {
            _ if own.is_live() => (own, own.id != saved.id),
            Some(holder) if self.random.random_bool(0.5) => (holder, true),
            _ => (own, false),
        };
        let mut route = RESTORE.to_owned();
        if is_named {
            route += &format!("&to={}", target.address);
        }
        if self.random.random_bool(0.15) {
            route += "&into=Restored";
        }
        let person = target.person;
        let is_taken = holder.is_some() && !target.is_live();
        let values = [saved.address.as_str(), &at.to_string()];
        // The manual asks for the domain first.
        while !self.model.domains.contains(saved.domain()) {
            self.add_domain().await?;
        }
        let Some(result) = self.ask(Server::New, &route, &values, Value::Null).await? else { return Ok(()) };
        ensure!(!is_taken, "{} is restored although another account has its address", saved.address);
        if !self.model.accounts[person].is_live() {
            self.revive(&saved).await?;
        }
        let is_complete = elements(&result["mailboxes"]).all(|mailbox| mailbox["unreadable"] == 0);
        let is_excused = !self.damaged.is_empty();
        ensure!(is_complete || is_excused, "an undamaged backup has unreadable messages: {result}");
        let account = &mut self.model.accounts[person];
        saved.claims.keys().for_each(|number| account.allow(*number));
        if is_complete && !account.is_moving {
            saved.firm_at(Server::New).for_each(|number| account.receive(number, Server::New));
        }
        Ok(())
    }

    /// Follows a restore that has created an account, which may be suspended or lack its password.
    async fn revive(&mut self, saved: &Account) -> Result<()> {
        let body = json!({"enabled": true, "password": password_of(saved.person)});
        let view = self.insist(Server::New, "PATCH /accounts/{address}", &[&saved.address], body).await?;
        self.it.world.count("phase: account created by a restore");
        let account = &mut self.model.accounts[saved.person];
        account.change_claims(|_| Claim::Possible);
        *account = Account {
            id: view["id"].as_u64().unwrap_or_default(),
            address: saved.address.clone(),
            state: State::Live,
            home: Server::New,
            is_moving: false,
            is_held: false,
            ..account.clone()
        };
        Ok(())
    }

    /// Restores an account from each backup, as the manual advises for messages without a sound copy.
    pub(super) async fn restore_from_all(&self, account: &Account) -> Result<()> {
        for (at, backup) in &self.backups {
            if backup.model.live().any(|saved| saved.id == account.id) {
                self.ask(Server::New, RESTORE, &[&account.address, &at.to_string()], Value::Null).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn repack(&mut self) -> Result<()> {
        self.ask(Server::New, "POST /bodies/repack?older_than_days=0", &[], Value::Null).await?;
        match self.random.random_range(0..10) {
            0 => self.ask(Server::New, "DELETE /bodies/repack", &[], Value::Null).await.map(drop),
            // It meets the next actions.
            1..3 => Ok(()),
            _ => {
                let has_ended = async || {
                    let view = self.read(Server::New, "GET /bodies/repack", &[]).await?;
                    ensure!(view["state"] != "running", "the repack reports {view}");
                    Ok(())
                };
                self.persist(has_ended).await
            }
        }
    }

    pub(super) async fn verify(&mut self) -> Result<()> {
        let Some(account) = self.choose(Account::is_live) else { return Ok(()) };
        let route = CHECKS.choose(&mut self.random).expect("a route");
        let values = [account.address.as_str()];
        self.ask(Server::New, route, &values[..route.matches('{').count()], Value::Null).await.map(drop)
    }

    /// Damages one of two equal copies of an object with bodies. Prefers those that only the newest backup has.
    pub(super) fn damage(&mut self) {
        let it = &self.it;
        let original = |copy: &Replica| Replica { place: it.places()[0], key: copy.key.clone() };
        let mut copies = it.objects_in(Place::BACKUP);
        copies.retain(|copy| {
            let is_spared = self.damaged.iter().all(|(damaged, _)| damaged.key != copy.key);
            is_body(&copy.key) && is_spared && it.read_object(copy) == it.read_object(&original(copy))
        });
        if let Some(earlier) = self.backups.values().rev().nth(1).filter(|_| self.random.random_bool(0.7)) {
            copies.retain(|copy| !earlier.objects.contains(copy));
        }
        let chosen = copies.choose(&mut self.random).filter(|_| !self.model.has_lost_bodies);
        let Some(copy) = chosen else { return };
        let replica = if self.random.random_bool(0.75) { copy.clone() } else { original(copy) };
        let mode = Mode::draw(&mut self.random);
        let (left, offset) = mode.apply(&it.read_object(copy).expect("just listed"), &mut self.random);
        mode.count(&it.world, if replica == *copy { "backup's object" } else { "original" });
        self.tell(format!("{mode:?} at {offset}: {}", it.describe(&replica)));
        it.overwrite_object(&replica, left.as_deref());
        self.damaged.push((replica, left));
    }

    /// Empties a machine, and gives it the newest cluster key for [`RESTORE_ALL`].
    pub(super) fn prepare_restore(&self, node: &Node) -> Result<()> {
        let key = self.it.cluster_key(self.node(Server::New))?;
        self.it.wipe(node);
        Ok(fs::write(self.it.path(node, "etc/sterna/cluster.key"), key)?)
    }

    /// Destroys the server with its bodies, and restores the newest backup.
    pub(super) async fn lose_server(&mut self) -> Result<()> {
        let Some(newest) = self.backups.values().last() else { return Ok(()) };
        // The old server would not go back in time.
        if newest.model.moving != Move::None || self.model.has_lost_bodies {
            return Ok(());
        }
        // Nor would the legal holds.
        let held = |model: &Model| Vec::from_iter(model.live().filter(|it| it.is_held).map(|it| it.id));
        if held(&newest.model) != held(&self.model) {
            return Ok(());
        }
        self.await_calm().await?;
        let it = self.it.clone();
        let node = &it.nodes[0];
        it.world.sleep(LISTING_TIME).await;
        it.hold(node);
        self.prepare_restore(node)?;
        it.buckets[0].destroy();
        self.model = newest.model.clone();
        let is_open = |(copy, left): &&(Replica, Option<Vec<u8>>)| {
            newest.objects.contains(copy) && it.read_object(copy) == *left
        };
        let damaged: Vec<_> = self.damaged.iter().filter(is_open).map(|(copy, _)| copy).collect();
        if !damaged.is_empty() {
            self.model.has_lost_bodies = true;
            self.endangered.extend(0..self.messages.len());
            let sound =
                self.backups.values().filter(|it| damaged.iter().all(|copy| !it.objects.contains(copy)));
            for account in sound.flat_map(|backup| backup.model.live()) {
                self.recoverable.extend(account.firm_at(Server::New).map(|number| (account.id, number)));
            }
            it.world.count("phase: restore of a damaged backup");
        }
        // After a loss of messages the status is 1, although the server can be started.
        let restored = self.run(node, &format!("{RESTORE_ALL} --skip-unreadable")).await;
        if !self.model.has_lost_bodies {
            restored?;
        }
        it.release(node);
        self.await_service(node).await
    }

    /// Sets the store clock of the stopped server ahead, and all wall clocks. Then lets the server clean up.
    pub(super) async fn pass_days(&mut self, days: u64) -> Result<()> {
        self.await_calm().await?;
        let it = self.it.clone();
        let node = &it.nodes[0];
        it.stop(node).await;
        for node in [node, &it.spare].into_iter().chain(&it.old_server) {
            it.world.machine(node.machine).clock.error_ms += DAY_MS * days as i64;
        }
        self.run(node, &format!("sterna-simulator pass-days {days}")).await?;
        self.model.pass_days(days);
        it.release(node);
        self.await_service(node).await?;
        it.world.sleep(CLEANUP_TIME).await;
        Ok(())
    }
}
