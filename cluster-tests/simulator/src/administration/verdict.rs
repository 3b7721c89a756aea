//! Lets all deadlines pass, and compares the store and each good backup with the model.

use std::time::Duration;

use anyhow::{Context, Result};
use rand::Rng;
use serde_json::Value;
use sterna_storage_bodies::{DELETION_DEADLINE, PURGE_DEADLINE};
use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::{DateTime, Day};

use super::mail::folders;
use super::model::{Account, Model, Server, owner_of, password_of};
use super::operator::Operator;
use super::storage::RESTORE_ALL;
use crate::audit::read_mailbox;
use crate::installation::{Node, Place};

const DAY_SECONDS: u64 = 24 * 60 * 60;
/// The days on which the server runs. What one deletes may start the next period. Up to the deadline of purges: the
/// sweep, the end of the trace, a rewrite of the metadata, and the end of its log and of the grace period.
const PURGE_DAYS: [u64; 4] = [29, 31, 45, PURGE_DEADLINE.as_secs() / DAY_SECONDS];
/// The further days, up to the deadline of all deletions.
const DELETION_DAYS: [u64; 3] = [100, 140, DELETION_DEADLINE.as_secs() / DAY_SECONDS];
/// Covers a rewrite of the metadata, and the deletion of the log that the one before has left.
const REWRITE_TIME: Duration = Duration::from_secs(12);
/// An automatic repair begins within 15 seconds of the read that finds the damage.
const REPAIR_TIME: Duration = Duration::from_secs(20);

/// A firm claim that a server does not meet.
struct Shortfall {
    number: usize,
    /// Why a listed message cannot be read; `None` if it is in no folder.
    error: Option<String>,
}

impl Operator {
    pub(super) async fn audit(&mut self) -> Result<()> {
        self.it.tell("auditor", "ends the move, and lets all deadlines pass");
        self.await_calm().await?;
        self.end_move().await?;
        let purged = Box::pin(self.purge_last()).await?;
        let start = self.model.day;
        self.visit_days(start, &PURGE_DAYS).await?;
        if self.damaged.is_empty() {
            self.check_purges(&purged).await?;
        }
        self.visit_days(start, &DELETION_DAYS).await?;
        let replaced = &self.body_objects(Place::BACKUP) - &self.body_objects(self.it.places()[0]);
        // Either the earlier backups expire, or some of them are restored below.
        let kept = self.it.shape.administration.map_or(1, |it| it.kept_backups);
        let expires = self.model.has_lost_bodies || self.random.random_bool(0.3);
        for _ in 0..if expires { kept } else { 1 } {
            self.back_up().await?;
        }
        let listed = self.list_backups().await?;
        let held: Vec<_> = self.model.live().filter(|account| account.is_held).cloned().collect();
        for account in &held {
            self.undelete_mail(account).await?;
        }
        self.check_store().await?;
        // A segment with a damaged body stays until that is repaired.
        if self.damaged.is_empty() {
            self.check_erasure().await?;
            if expires {
                self.check_expired_objects(&replaced);
            }
        }
        // A backup inherits damage that nothing has found, but not damage that a restore has reported.
        let mut verified = listed.clone();
        if !self.damaged.is_empty() {
            self.insist(Server::New, "POST /backups/verify", &[], Value::Null).await?;
            verified = self.list_backups().await?;
        }
        for entry in listed.iter().filter(|(_, state)| state == "good") {
            let model = &self.backups[&entry.0].model;
            if verified.contains(entry) || model.has_lost_bodies {
                self.check_backup(entry.0, model).await?;
            }
        }
        Ok(())
    }

    /// Lets the server work on each of these days, which count from `start`.
    async fn visit_days(&mut self, start: u64, days: &[u64]) -> Result<()> {
        for day in days {
            self.pass_days(start + day - self.model.day).await?;
            self.it.world.sleep(REWRITE_TIME).await;
        }
        Ok(())
    }

    async fn check_store(&self) -> Result<()> {
        self.it.tell("auditor", "reads all mail");
        for account in self.model.live() {
            for server in account.servers() {
                let node = self.node(*server);
                let read = async || self.read_account(&self.model, account, node, *server).await;
                let mut shortfalls = read().await?;
                if !shortfalls.is_empty() && !self.damaged.is_empty() {
                    self.it.world.sleep(REPAIR_TIME).await;
                    if self.model.has_lost_bodies {
                        self.restore_from_all(account).await?;
                    }
                    shortfalls = read().await?;
                }
                // No copy was left when the server was lost.
                shortfalls.retain(|Shortfall { number, error }| {
                    let is_lost = self.endangered.contains(number) && error.is_some();
                    !is_lost || self.recoverable.contains(&(account.id, *number))
                });
                self.report("the store", account, node, &shortfalls);
            }
        }
        Ok(())
    }

    async fn check_backup(&self, at: i64, model: &Model) -> Result<()> {
        let it = &self.it;
        let spare = &it.spare;
        let DateTime { day: Day { year, month, day }, hour, minute, second } =
            DateTime::from_timestamp(Timestamp::from_millis(at + 999));
        it.tell("auditor", format!("restores the backup {at}"));
        self.prepare_restore(spare)?;
        let command = format!("{RESTORE_ALL} --trial --at {year}-{month}-{day}T{hour}:{minute}:{second}");
        if let Err(error) = self.run(spare, &command).await {
            it.world.fail("I16: a good backup does not restore", "", format!("{error:#}"));
        }
        it.release(spare);
        self.await_service(spare).await?;
        for account in model.live() {
            let shortfalls = self.read_account(model, account, spare, Server::New).await?;
            self.report("a good backup", account, spare, &shortfalls);
        }
        it.hold(spare);
        it.world.kill(spare.machine);
        it.world.count("phase: backup restored and compared");
        Ok(())
    }

    /// Reads all that an account's user can, at a node that stands for `server`. Anything foreign is a finding at once.
    async fn read_account(
        &self,
        model: &Model,
        account: &Account,
        node: &Node,
        server: Server,
    ) -> Result<Vec<Shortfall>> {
        let address = &account.address;
        let log_in = async || self.it.imap(node, address, &password_of(account.person)).await;
        let imap = self.persist(log_in).await.with_context(|| format!("{address} at {}", node.name))?;
        let [own, shared] = folders(&imap).await?;
        for folder in shared {
            let owner = owner_of(&folder).and_then(|owner| model.accounts.get(owner));
            if !owner.is_some_and(|owner| owner.readers.contains(&account.person)) {
                let evidence = format!("{address} sees {folder} at {}", node.name);
                self.it.world.fail("I16: a user can read another's folder", address, evidence);
            }
        }
        let firm = account.firm_at(server).filter(|number| !self.recalled.contains(number));
        let mut shortfalls: Vec<_> = firm.map(|number| Shortfall { number, error: None }).collect();
        for folder in own {
            imap.command(&format!("EXAMINE {folder}")).await?;
            for held in read_mailbox(&imap, &folder, true).await? {
                let Some(number) = held.number else { continue };
                self.it.world.count("audit: messages read");
                self.check_claim(account, number, &format!("{folder} at {}", node.name));
                match held.text {
                    Ok(text) if text.ends_with(&self.messages[number].body()) => {
                        shortfalls.retain(|it| it.number != number);
                    }
                    text => {
                        let error = text
                            .map_or_else(|error| error, |text| format!("it has {} other octets", text.len()));
                        let same = shortfalls.iter_mut().filter(|it| it.number == number);
                        same.for_each(|it| it.error = Some(error.clone()));
                    }
                }
            }
        }
        Ok(shortfalls)
    }

    fn report(&self, place: &str, account: &Account, node: &Node, shortfalls: &[Shortfall]) {
        let Some(Shortfall { number, error }) = shortfalls.first() else { return };
        let what = if error.is_some() { "unreadable" } else { "missing" };
        let evidence = format!("m{number} of {} at {}: {error:?}", account.address, node.name);
        self.it.world.fail(&format!("I16: a message is {what} in {place}"), &format!("m{number}"), evidence);
    }

    pub(super) fn check_claim(&self, account: &Account, number: usize, folder: &str) {
        if account.claims.contains_key(&number) {
            return;
        }
        let evidence = format!("{} has m{number} in {folder}", account.address);
        self.it.world.fail("I16: a user has another's message", &format!("m{number}"), evidence);
    }
}
