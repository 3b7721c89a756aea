//! Checks that erased mail is gone at each deadline, and that all other mail can be recovered.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use sterna_storage_kv::lsm::salvage::files_with;

use super::mail::folders;
use super::model::{Server, State, password_of};
use super::operator::Operator;
use crate::audit::read_mailbox;
use crate::installation::{DATA, Place, is_body};

/// Covers the packing of a body, and the work that follows a purge.
const SETTLING_TIME: Duration = Duration::from_secs(8);
/// An alias can have the address that is drawn for a new account.
const ACCOUNT_ATTEMPTS: usize = 20;

impl Operator {
    /// Returns the keys of the objects with bodies in a place.
    pub(super) fn body_objects(&self, place: Place) -> BTreeSet<String> {
        self.it.objects_in(place).into_iter().map(|copy| copy.key).filter(|key| is_body(key)).collect()
    }

    /// Fails if the backup target still has one of the objects that only expired backups have needed.
    pub(super) fn check_expired_objects(&self, expired: &BTreeSet<String>) {
        self.it.world.count("phase: expired backups searched");
        if let Some(key) = self.body_objects(Place::BACKUP).intersection(expired).next() {
            self.it.world.fail("I16: erased mail stays in the backup target", "", key.clone());
        }
    }

    /// Returns the messages that any user sees.
    async fn shown_messages(&self) -> Result<BTreeSet<usize>> {
        let node = self.node(Server::New);
        let mut shown = BTreeSet::new();
        for account in self.model.live() {
            let log_in = async || self.it.imap(node, &account.address, &password_of(account.person)).await;
            let imap = self.persist(log_in).await?;
            let [own, _] = folders(&imap).await?;
            for folder in own {
                imap.command(&format!("EXAMINE {folder}")).await?;
                shown
                    .extend(read_mailbox(&imap, &folder, false).await?.iter().filter_map(|held| held.number));
            }
        }
        Ok(shown)
    }

    /// Purges a new account with a message of its own. Returns all messages that only purged accounts have had.
    pub(super) async fn purge_last(&mut self) -> Result<BTreeSet<usize>> {
        if self.model.domains.is_empty() {
            self.add_domain().await?;
        }
        let person = self.model.accounts.len();
        for _ in 0..ACCOUNT_ATTEMPTS {
            if self.model.accounts.len() == person {
                self.add_account().await?;
            }
        }
        if let Some(account) = self.model.accounts.get(person).filter(|it| !it.is_moving).cloned() {
            self.send_to(vec![account.clone()]).await?;
            self.it.world.sleep(SETTLING_TIME).await;
            self.ask(Server::New, "DELETE /accounts/{address}", &[&account.address], Value::Null).await?;
            self.purge_account(&account).await?;
        }
        self.it.world.sleep(SETTLING_TIME).await;
        let claimed = |is_purged: bool| -> BTreeSet<usize> {
            let accounts = self.model.accounts.iter().filter(|it| (it.state == State::Gone) == is_purged);
            accounts.flat_map(|it| it.claims.keys().copied()).collect()
        };
        Ok(&claimed(true) - &claimed(false))
    }

    /// Checks the deadline of purges for these messages.
    pub(super) async fn check_purges(&self, purged: &BTreeSet<usize>) -> Result<()> {
        self.it.tell("auditor", "looks for purged mail");
        self.search("purged", &BTreeSet::new(), purged).await
    }

    /// Checks the deadline of all deletions. Held mail must have been undeleted, so that its users see it.
    pub(super) async fn check_erasure(&self) -> Result<()> {
        self.it.tell("auditor", "looks for erased mail");
        let shown = self.shown_messages().await?;
        // A hold also keeps recalled mail, which no undelete returns.
        let may_be_held =
            |number: usize| self.model.live().any(|it| it.is_held && it.claims.contains_key(&number));
        let erased: BTreeSet<usize> = (0..self.messages.len())
            .filter(|number| !shown.contains(number) && !may_be_held(*number))
            .collect();
        self.search("erased", &shown, &erased).await
    }

    /// Runs `bodies recover`, which opens each key in each footer, and searches the data folder for subjects.
    async fn search(&self, kind: &str, shown: &BTreeSet<usize>, erased: &BTreeSet<usize>) -> Result<()> {
        let it = &self.it;
        let node = self.node(Server::New);
        let is_packed = async || {
            let status = self.read(Server::New, "GET /bodies", &[]).await?;
            ensure!(status["staged"] == 0, "the bodies are not packed: {status}");
            Ok(())
        };
        self.persist(is_packed).await?;
        it.stop(node).await;
        let target = format!("var/lib/recovered-{kind}");
        self.run(node, &format!("sterna bodies recover /{target}")).await?;
        let [recovered, stored] = [target.as_str(), DATA].map(|folder| it.path(node, folder));
        for message in &self.messages {
            let name = message.name();
            let body = message.body();
            let mut files = files_with(&recovered, body.lines().next().expect("a line"))?;
            if shown.contains(&message.number) && files.is_empty() {
                it.world.fail("I16: a message cannot be recovered", &name, "`bodies recover` lacks it");
            }
            if erased.contains(&message.number) {
                it.world.count(format!("audit: {kind} messages searched"));
                files.extend(files_with(&stored, &format!("{name} {}", message.topic))?);
                if let Some(file) = files.first() {
                    let path = file.strip_prefix(it.path(node, ""))?.display();
                    it.world.fail(
                        "I16: an erased message can be recovered",
                        &name,
                        format!("{kind}, but in {path}"),
                    );
                }
            }
        }
        it.release(node);
        self.await_service(node).await
    }
}
