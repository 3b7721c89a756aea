//! Checks that erased mail is gone once all deadlines have passed, and that all other mail can be recovered.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use sterna_storage_kv::lsm::salvage::files_with;

use super::mail::folders;
use super::model::{Server, password_of};
use super::operator::Operator;
use crate::audit::read_mailbox;
use crate::installation::{DATA, Place, is_body};

const RECOVERED: &str = "var/lib/recovered";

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

    /// Runs `bodies recover`, which opens each key in each footer, and searches the data folder for subjects. Held mail
    /// must have been undeleted, so that its users see it.
    pub(super) async fn check_erasure(&self) -> Result<()> {
        let it = &self.it;
        let node = self.node(Server::New);
        it.tell("auditor", "looks for erased mail");
        let shown = self.shown_messages().await?;
        let is_packed = async || {
            let status = self.read(Server::New, "GET /bodies", &[]).await?;
            ensure!(status["staged"] == 0, "the bodies are not packed: {status}");
            Ok(())
        };
        self.persist(is_packed).await?;
        it.stop(node).await;
        self.run(node, &format!("sterna bodies recover /{RECOVERED}")).await?;
        let [recovered, stored] = [RECOVERED, DATA].map(|folder| it.path(node, folder));
        for message in &self.messages {
            let name = message.name();
            let body = message.body();
            let mut files = files_with(&recovered, body.lines().next().expect("a line"))?;
            // A hold also keeps recalled mail, which no undelete returns.
            let may_be_held =
                self.model.live().any(|it| it.is_held && it.claims.contains_key(&message.number));
            if shown.contains(&message.number) {
                if files.is_empty() {
                    it.world.fail("I16: a message cannot be recovered", &name, "`bodies recover` lacks it");
                }
            } else if !may_be_held {
                it.world.count("audit: erased messages searched");
                files.extend(files_with(&stored, &format!("{name} {}", message.topic))?);
                if let Some(file) = files.first() {
                    let evidence = format!("it is in {}", file.strip_prefix(it.path(node, ""))?.display());
                    it.world.fail("I16: an erased message can be recovered", &name, evidence);
                }
            }
        }
        it.release(node);
        self.await_service(node).await
    }
}
