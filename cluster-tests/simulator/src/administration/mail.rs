//! What senders and users do with mail, and the undeletes and recalls of administrators.

use std::time::Duration;

use anyhow::{Result, ensure};
use rand::Rng;
use rand::seq::{IndexedRandom, IteratorRandom};
use serde_json::json;

use super::model::{Account, Claim, Move, Server, UNDELETE_DAYS, owner_of, password_of};
use super::operator::{Operator, elements};
use crate::audit::read_mailbox;
use crate::clients::imap::Imap;
use crate::installation::Attempt;
use crate::load::{Message, Route};
use crate::plan::Action;

const SENDER: &str = "eve@remote.example";
const CLIENT_TIMEOUT: Duration = Duration::from_secs(70);

/// Returns the folders that can be opened, as IMAP writes them: those of the account, and those of others.
pub(super) async fn folders(imap: &Imap) -> Result<[Vec<String>; 2]> {
    let mut folders = [Vec::new(), Vec::new()];
    for response in imap.command(r#"LIST "" * RETURN (STATUS (MESSAGES))"#).await? {
        let status = response.line.strip_prefix("* STATUS ").and_then(|rest| rest.rsplit_once(" ("));
        let Some((name, counts)) = status else { continue };
        let is_shared = name.starts_with("\"Other Users/");
        // Reading the account's empty folders would only cost time.
        if is_shared || counts != "MESSAGES 0)" {
            folders[usize::from(is_shared)].push(name.to_owned());
        }
    }
    Ok(folders)
}

impl Operator {
    /// Returns the number and the text of a new message. Some are longer than the limit for staged bodies.
    fn compose(&mut self, route: Route, to: &str) -> (usize, String) {
        let number = self.messages.len();
        let octets = if self.random.random_bool(0.15) { 6_000 } else { self.random.random_range(100..1_500) };
        self.messages.push(Message {
            number,
            topic: "plain",
            octets,
            route,
            sent: Attempt { began: self.it.world.now(), acknowledged: None },
            queue_id: None,
            seen: None,
            destinations: Vec::new(),
            edit: None,
        });
        (number, self.messages[number].text(SENDER, to))
    }

    /// Sends one message to several accounts, which then share its body.
    pub(super) async fn send(&mut self) -> Result<()> {
        let count = self.random.random_range(1..=3);
        let recipients = self.model.live().cloned().choose_multiple(&mut self.random, count);
        self.send_to(recipients).await
    }

    /// Sends a message, and waits until it has left the queue.
    pub(super) async fn send_to(&mut self, mut recipients: Vec<Account>) -> Result<()> {
        let Some(first) = recipients.first().cloned() else { return Ok(()) };
        let server = *first.servers().choose(&mut self.random).expect("a server");
        recipients.retain(|account| account.servers().contains(&server));
        let route = Route::Mx { region: 0, machine: self.node(server).machine };
        let (number, text) = self.compose(route, &first.address);
        let session = async {
            let smtp = self.it.smtp(self.node(server), 25).await?;
            smtp.command(&format!("MAIL FROM:<{SENDER}>")).await?;
            for account in &recipients {
                smtp.command(&format!("RCPT TO:<{}>", account.address)).await?;
            }
            smtp.data(&text).await
        };
        let result = self.it.within(CLIENT_TIMEOUT, session).await;
        let addresses: Vec<_> = recipients.iter().map(|account| account.address.as_str()).collect();
        self.tell(format!("m{number} to {} at {}: {result:?}", addresses.join(" "), self.node(server).name));
        for recipient in &recipients {
            let account = &mut self.model.accounts[recipient.person];
            account.allow(number);
            if result.is_ok() {
                // The new server relays.
                account.receive(number, if server == Server::New { account.home } else { server });
                self.it.world.count("load: messages confirmed");
            }
        }
        let servers = if recipients.iter().any(|it| it.is_moving) { 2 } else { 1 };
        for server in [Server::New, Server::Old].into_iter().take(servers) {
            let is_delivered = async || {
                let queue = self.read(server, "GET /queue", &[]).await?;
                // Mail for a reused address waits until the move has followed the rename, which can need an admission.
                if queue["items"].to_string().contains("4.2.1") {
                    self.await_passes().await?;
                }
                ensure!(elements(&queue["items"]).next().is_none(), "the queue keeps {queue}");
                Ok(())
            };
            self.persist(is_delivered).await?;
        }
        Ok(())
    }

    /// Lets a user act in one IMAP session. A failure is no finding: the model has what may have happened.
    pub(super) async fn use_mail(&mut self, action: Action) {
        let unshared = self.choose(|it| action == Action::Share && it.is_live() && it.readers.is_empty());
        let Some(account) = unshared.or_else(|| self.choose(Account::is_live)) else { return };
        let it = self.it.clone();
        let session = async {
            let imap =
                it.imap(self.node(account.home), &account.address, &password_of(account.person)).await?;
            match action {
                Action::Append => self.append(&imap, &account).await,
                Action::Share => self.share(&imap, &account).await,
                _ => self.edit(&imap, &account, action).await,
            }
        };
        let result = it.within(CLIENT_TIMEOUT, session).await;
        let outcome = result.unwrap_or_else(|error| format!("fails: {error:#}"));
        self.tell(format!("{} at {} {outcome}", account.address, self.node(account.home).name));
    }

    async fn append(&mut self, imap: &Imap, account: &Account) -> Result<String> {
        let (number, text) = self.compose(Route::Append, &account.address);
        let account = &mut self.model.accounts[account.person];
        account.allow(number);
        imap.append("INBOX", &text).await?;
        account.receive(number, account.home);
        Ok(format!("appends m{number}"))
    }

    async fn share(&mut self, imap: &Imap, account: &Account) -> Result<String> {
        let desk = account.desk();
        // It may exist.
        drop(imap.command(&format!("CREATE {desk}")).await);
        let is_colleague = |it: &&Account| it.person != account.person && it.domain() == account.domain();
        let colleagues: Vec<_> = self.model.live().filter(is_colleague).cloned().collect();
        for colleague in &colleagues {
            self.model.accounts[account.person].readers.insert(colleague.person);
            imap.command(&format!("SETACL {desk} {} lrsi", colleague.address)).await?;
        }
        Ok(format!("shares {desk} with {} colleagues", colleagues.len()))
    }

    /// Moves, copies or expunges one of the messages that the user sees.
    async fn edit(&mut self, imap: &Imap, account: &Account, action: Action) -> Result<String> {
        let [own, shared] = folders(imap).await?;
        let Some(folder) = own.choose(&mut self.random) else { return Ok("has no mail".into()) };
        imap.command(&format!("SELECT {folder}")).await?;
        let listed = read_mailbox(imap, folder, false).await?;
        let numbered = listed.iter().filter_map(|held| Some((held.uid, held.number?)));
        let Some((uid, number)) = numbered.choose(&mut self.random) else { return Ok("has no mail".into()) };
        let verb = if self.random.random_bool(0.8) { "MOVE" } else { "COPY" };
        let day = self.model.day;
        self.check_claim(account, number, folder);
        let accounts = &mut self.model.accounts;
        if action == Action::Expunge {
            let claims = &mut accounts[account.person].claims;
            claims.insert(number, Claim::Possible);
            imap.command(&format!("UID STORE {uid} +FLAGS.SILENT (\\Deleted)")).await?;
            imap.command(&format!("UID EXPUNGE {uid}")).await?;
            if !account.is_moving {
                claims.insert(number, Claim::DeletedUntil(day + UNDELETE_DAYS));
            }
            return Ok(format!("expunges m{number}"));
        } else if action == Action::Sort {
            let target = ["INBOX", "Archive"][self.random.random_range(0..2)];
            imap.command(&format!("UID {verb} {uid} {target}")).await?;
            return Ok(format!("does {verb} m{number} to {target}"));
        } else if let Some((target, owner)) =
            shared.iter().filter_map(|name| Some((name, owner_of(name)?))).choose(&mut self.random)
        {
            if verb == "MOVE" {
                accounts[account.person].claims.insert(number, Claim::Possible);
            }
            accounts[owner].allow(number);
            imap.command(&format!("UID {verb} {uid} {target}")).await?;
            accounts[owner].receive(number, account.home);
            self.it.world.count("phase: message handed over");
            return Ok(format!("does {verb} m{number} to {target}"));
        }
        Ok("finds no shared folder".into())
    }

    pub(super) async fn undelete_any_mail(&mut self) -> Result<()> {
        let has_deleted = |it: &Account| it.claims.values().any(|it| matches!(it, Claim::DeletedUntil(_)));
        let Some(account) = self.choose(|it| it.is_live() && has_deleted(it)) else { return Ok(()) };
        self.undelete_mail(&account).await
    }

    pub(super) async fn undelete_mail(&mut self, account: &Account) -> Result<()> {
        let address = account.address.as_str();
        let listed = self.read(Server::New, "GET /accounts/{address}/deleted", &[address]).await?;
        for mailbox in elements(&listed["items"]) {
            let values = [address, &mailbox["id"].to_string()];
            self.ask(Server::New, "POST /accounts/{address}/deleted/{mailbox}/restore", &values, json!({}))
                .await?;
        }
        self.model.accounts[account.person]
            .change_claims(|claim| if matches!(claim, Claim::DeletedUntil(_)) { Claim::Firm } else { claim });
        Ok(())
    }

    /// Recalls a message, and often undoes that.
    pub(super) async fn recall(&mut self) -> Result<()> {
        let Some(number) = (0..self.messages.len()).choose(&mut self.random) else { return Ok(()) };
        if !self.recalled.insert(number) {
            return Ok(());
        }
        let body = json!({"message_id": format!("<m{number}@remote.example>"), "sender": SENDER});
        let is_recalled = self.ask(Server::New, "POST /recalls", &[], body.clone()).await?.is_some();
        if !is_recalled {
            self.recalled.remove(&number);
        } else if self.model.moving == Move::None && self.random.random_bool(0.6) {
            self.ask(Server::New, "POST /recalls/restore", &[], body).await?;
            self.recalled.remove(&number);
        }
        Ok(())
    }
}
