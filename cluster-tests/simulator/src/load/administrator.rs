//! An administrator that creates accounts, takes access away, recalls mail and releases it from quarantine.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use serde_json::{Value, json};

use super::company::{CLIENT_TIMEOUT, Company, VISITOR, new_account};
use super::ledger::{Edit, Leaver, Route, number_in};
use crate::installation::{Node, PASSWORD};

const NEWCOMERS: usize = 4;
/// A node without a quorum accepts an old password for an hour, so logins are checked only after this long without a
/// fault, at a node that has served meanwhile.
const CALM_AFTER: Duration = Duration::from_secs(15);

impl Company {
    pub(super) async fn administer(&self, random: &mut StdRng) -> Result<()> {
        let node = self.it.any_primary(random);
        match random.random_range(0..13) {
            0 => self.hire(node).await,
            1 | 2 => self.revoke(random, node).await,
            3 => self.recall(random, node).await,
            4 => self.release(random, node).await,
            5 => self.bring_back(random, node).await,
            6 => self.try_revoked(random).await,
            7 if !self.it.shape.has_standby => self.replace_visitor(node).await,
            _ => self.store_feature(random, node).await,
        }
    }

    async fn hire(&self, node: &Node) -> Result<()> {
        ensure!(self.ledger().newcomers.len() < NEWCOMERS, "enough accounts");
        let address = format!("{}@one.example", self.new_name("new"));
        let mut attempt = self.attempt();
        let result = self.it.call(node, "POST /accounts", new_account(&address)).await;
        attempt.acknowledged =
            Some(self.outcome(node, &format!("creation of {address}"), &result).context("refused")?);
        self.ledger().newcomers.insert(address, attempt);
        Ok(())
    }

    /// A merge would report the mail of a purged account as lost, so this is left out where there are merges.
    async fn replace_visitor(&self, node: &Node) -> Result<()> {
        for request in [format!("DELETE /accounts/{VISITOR}"), format!("DELETE /deleted-accounts/{VISITOR}")]
        {
            self.outcome(node, &request, &self.it.call(node, &request, Value::Null).await);
        }
        self.create_again(node, VISITOR).await.map(drop)
    }

    async fn revoke(&self, random: &mut StdRng, node: &Node) -> Result<()> {
        let index = self
            .ledger()
            .leavers
            .iter()
            .position(|leaver| leaver.revocation.is_none())
            .context("all have left")?;
        let Leaver { address, app_password_id, app_password, .. } = self.ledger().leavers[index].clone();
        let (how, request, body, secret) = match random.random_range(0..4) {
            0 => ("suspension", format!("PATCH /accounts/{address}"), json!({"enabled": false}), PASSWORD),
            1 => (
                "new password",
                format!("PATCH /accounts/{address}"),
                json!({"password": "another long one"}),
                PASSWORD,
            ),
            2 => ("deletion", format!("DELETE /accounts/{address}"), Value::Null, PASSWORD),
            _ => {
                let request = format!("DELETE /accounts/{address}/app-passwords/{app_password_id}");
                ("removed app password", request, Value::Null, app_password.as_str())
            }
        };
        let mut attempt = self.attempt();
        let result = self.it.call(node, &request, body).await;
        attempt.acknowledged = self.outcome(node, &format!("{how} of {address}"), &result);
        self.ledger().leavers[index].revocation = Some((secret.into(), how, attempt));
        Ok(())
    }

    /// Deletes an account that has lost a credential, and undeletes it or restores it from a backup.
    async fn bring_back(&self, random: &mut StdRng, node: &Node) -> Result<()> {
        let has_lost =
            |leaver: &&Leaver| leaver.revocation.as_ref().is_some_and(|(_, how, _)| *how != "deletion");
        let address = self
            .ledger()
            .leavers
            .iter()
            .filter(has_lost)
            .choose(random)
            .context("no leaver")?
            .address
            .clone();
        let back = match self.it.shape.has_backups && random.random_bool(0.5) {
            true => format!("POST /backups/restore?account={address}"),
            false => format!("POST /deleted-accounts/{address}/restore"),
        };
        for request in [format!("DELETE /accounts/{address}"), back] {
            let result = self.it.call(node, &request, Value::Null).await;
            self.outcome(node, &request, &result);
        }
        Ok(())
    }

    async fn try_revoked(&self, random: &mut StdRng) -> Result<()> {
        let leaver = self.ledger().leavers.choose(random).context("no leaver")?.clone();
        let (_, _, attempt) = leaver.revocation.clone().context("has not left")?;
        let now = self.it.world.now();
        let is_calm = !self.it.history.borrow().had(now.saturating_sub(CALM_AFTER), now, |_| true);
        ensure!(
            is_calm && self.it.history.borrow().is_firm(attempt) && attempt.began + CALM_AFTER < now,
            "too early"
        );
        let node = self.it.serving().choose(random).expect("a node");
        ensure!(
            self.it.history.borrow().has_served(node.machine, now - CALM_AFTER, now - CALM_AFTER / 2),
            "it may lag"
        );
        self.check_revoked(node, &leaver).await;
        Ok(())
    }

    /// Fails the run if the credential that a leaver has lost works at this node.
    pub(crate) async fn check_revoked(&self, node: &Node, leaver: &Leaver) {
        let Some((secret, how, _)) = &leaver.revocation else { return };
        if self.it.within(CLIENT_TIMEOUT, self.it.imap(node, &leaver.address, secret)).await.is_ok() {
            let evidence = format!("{} logs in at {} after its {how}", leaver.address, node.name);
            self.it.world.fail("I13: access returns", &leaver.address, evidence);
        }
    }

    async fn recall(&self, random: &mut StdRng, node: &Node) -> Result<()> {
        let messages = self.ledger().messages.iter().rev().take(60).cloned().collect::<Vec<_>>();
        let candidates = messages.into_iter().filter(|it| {
            it.seen.is_some() && it.edit.is_none() && it.destinations.len() == 1 && it.route != Route::Append
        });
        let message = candidates.choose(random).context("nothing to recall")?;
        let body = json!({"message_id": format!("<{}@remote.example>", message.name())});
        self.change_copy(node, message.number, Edit::Recall, ("POST /recalls", body)).await
    }

    async fn release(&self, random: &mut StdRng, node: &Node) -> Result<()> {
        let rows = self.it.list(node, "/quarantine").await?;
        let row = rows.choose(random).context("the quarantine is empty")?;
        let number = row["subject"].as_str().and_then(number_in).context("no subject")?;
        ensure!(self.ledger().messages[number].edit.is_none(), "released already");
        let request = format!("POST /quarantine/{}/release", row["id"].as_str().unwrap_or_default());
        self.change_copy(node, number, Edit::Release, (&request, json!({}))).await
    }

    async fn change_copy(
        &self,
        node: &Node,
        number: usize,
        edit: Edit,
        (request, body): (&str, Value),
    ) -> Result<()> {
        let account = self.ledger().messages[number].destinations[0].clone();
        let mut attempt = self.attempt();
        self.ledger().messages[number].edit = Some((edit, account.clone(), attempt));
        let result = self.it.call(node, request, body).await.and_then(|done| {
            ensure!(done["copies"] != 0 && done["failed"] == 0, "{done}");
            Ok(())
        });
        attempt.acknowledged = self.outcome(node, &format!("{edit:?} of m{number}"), &result);
        self.ledger().messages[number].edit = Some((edit, account, attempt));
        result
    }
}
