//! Users that read and change their mail by IMAP and POP3, on any node.

use anyhow::{Context, Result, ensure};
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::company::{ACCOUNTS, CLIENT_TIMEOUT, Company};
use super::ledger::{Edit, Route, number_in};
use super::numbers::Counters;
use crate::clients::imap::{Imap, Response, number_after, word_after};
use crate::installation::{Attempt, Node, PASSWORD};

const PROBE: &str = ACCOUNTS[4];
/// A user looks at this many messages at a time.
const WINDOW: u64 = 8;

/// A connection that is logged in.
struct Session<'a> {
    imap: Imap,
    node: &'a Node,
    account: &'static str,
    /// The account's INBOX, as the ledger names it.
    mailbox: String,
}

fn uid_and_number(envelope: &Response) -> Option<(u64, usize)> {
    Some((word_after(&envelope.line, "UID")?.parse().ok()?, number_in(envelope.line.split('"').nth(3)?)?))
}

impl Company {
    async fn session<'a>(&self, node: &'a Node, account: &'static str) -> Result<Session<'a>> {
        let imap = self.it.within(CLIENT_TIMEOUT, self.it.imap(node, account, PASSWORD)).await?;
        Ok(Session { imap, node, account, mailbox: format!("{account}/INBOX") })
    }

    /// Logs in at one node, and acts there until something fails.
    pub(super) async fn use_mail(&self, random: &mut StdRng, account: &'static str) -> Result<()> {
        let session = self.session(self.it.serving().choose(random).expect("a node"), account).await?;
        while self.pause(random, 1.5).await && random.random_bool(0.9) {
            match random.random_ratio(1, 5) {
                true => self.append(random, &session).await?,
                false => self.it.within(CLIENT_TIMEOUT, self.browse(random, &session)).await?,
            }
        }
        Ok(())
    }

    /// Watches one mailbox through one node. Two regions that serve at once show different numbers.
    pub(super) async fn probe(&self, random: &mut StdRng, node: &Node) -> Result<()> {
        let session = self.session(node, PROBE).await?;
        while self.pause(random, 1.0).await {
            match random.random_ratio(1, 8) {
                true => self.append(random, &session).await?,
                false => {
                    let status = self.counted(&session, "STATUS INBOX (UIDVALIDITY UIDNEXT HIGHESTMODSEQ)");
                    self.it.within(CLIENT_TIMEOUT, status).await?;
                }
            }
        }
        Ok(())
    }

    /// Opens a mailbox through a frontend, changes it through another node, and reads it at once through the frontend.
    pub(super) async fn read_after_other_node(&self, random: &mut StdRng) -> Result<()> {
        let frontend = self.it.serving().filter(|node| node.is_frontend).choose(random).expect("a frontend");
        let voter = self.it.serving().filter(|node| !node.is_frontend).choose(random).expect("a voter");
        let (reader, writer) = (self.session(frontend, PROBE).await?, self.session(voter, PROBE).await?);
        self.it.within(CLIENT_TIMEOUT, self.counted(&reader, "EXAMINE INBOX (CONDSTORE)")).await?;
        self.it.within(CLIENT_TIMEOUT, reader.imap.command("UNSELECT")).await?;
        self.append(random, &writer).await?;
        let status = self.counted(&reader, "STATUS INBOX (UIDVALIDITY UIDNEXT HIGHESTMODSEQ)");
        self.it.within(CLIENT_TIMEOUT, status).await.map(drop)
    }

    /// Appends messages through one node without a pause, while the condition holds.
    pub(crate) async fn append_while(
        &self,
        random: &mut StdRng,
        node: &Node,
        mut goes_on: impl FnMut() -> bool,
    ) -> Result<()> {
        // Commits to one mailbox would only conflict with each other.
        let session = self.session(node, ACCOUNTS.choose(random).expect("an account")).await?;
        while goes_on() {
            self.append(random, &session).await?;
        }
        Ok(())
    }

    /// Runs a command that names the counters of INBOX, and checks them.
    async fn counted(&self, session: &Session<'_>, command: &str) -> Result<Vec<Response>> {
        let floor = self.ledger().numbers.floor(&session.mailbox);
        let was_former = session.node.is_former.get();
        let began = self.it.world.now();
        let responses = session.imap.command(command).await?;
        self.it.history.borrow_mut().served.push((session.node.machine, began, self.it.world.now()));
        let [uid_validity, uid_next, highest_modseq] =
            ["UIDVALIDITY", "UIDNEXT", "HIGHESTMODSEQ"].map(|name| number_after(&responses, name));
        if !was_former && !session.node.is_former.get() {
            self.check_numbers(
                session.node,
                &session.mailbox,
                floor,
                Counters { uid_validity, uid_next, highest_modseq },
            );
        }
        Ok(responses)
    }

    async fn append(&self, random: &mut StdRng, session: &Session<'_>) -> Result<()> {
        let Session { imap, node, account, mailbox } = session;
        let message = self.compose(random, Route::Append, "draft", &[account]);
        let floor = self.ledger().numbers.floor(mailbox);
        let was_former = node.is_former.get();
        let result =
            self.it.within(CLIENT_TIMEOUT, imap.append("INBOX", &message.text(account, account))).await;
        let request = format!("{}, {} octets appended to {mailbox}", message.name(), message.octets);
        self.ledger().messages[message.number].sent.acknowledged = self.outcome(node, &request, &result);
        let responses = result?;
        let validity = number_after(&responses, "APPENDUID").context("no APPENDUID")?;
        let uid = number_after(&responses, &format!("APPENDUID {validity}")).context("no UID")?;
        if !was_former && !node.is_former.get() {
            let counters = |uid_next| Counters {
                uid_validity: Some(validity),
                uid_next: Some(uid_next),
                highest_modseq: None,
            };
            self.check_numbers(node, mailbox, floor, counters(uid));
            self.check_numbers(node, mailbox, floor, counters(uid + 1));
        }
        self.check_uid(mailbox, uid, message.number);
        Ok(())
    }

    /// Lists some messages, mostly the newest, and reads or changes one of them.
    async fn browse(&self, random: &mut StdRng, session: &Session<'_>) -> Result<()> {
        let mut listing = self.attempt();
        let selected = self.counted(session, "SELECT INBOX (CONDSTORE)").await?;
        let exists =
            selected.iter().find_map(|it| it.line.strip_prefix("* ")?.strip_suffix(" EXISTS")?.parse().ok());
        let Some(exists @ 1..) = exists else { return Ok(()) };
        let last: u64 = if random.random_bool(0.7) { exists } else { random.random_range(1..=exists) };
        let first = last.saturating_sub(WINDOW) + 1;
        let envelopes = session.imap.command(&format!("FETCH {first}:{last} (UID ENVELOPE)")).await?;
        listing.acknowledged = Some(self.it.world.now());
        let listed: Vec<(u64, usize)> = envelopes.iter().filter_map(uid_and_number).collect();
        listed.iter().for_each(|(uid, number)| self.see(session, *uid, *number, listing));
        let Some(&(uid, number)) = listed.choose(random) else { return Ok(()) };
        match [Edit::Flag, Edit::Move, Edit::Copy, Edit::Expunge].get(random.random_range(0..8)) {
            Some(edit) if self.ledger().messages[number].edit.is_none() => {
                self.edit(session, *edit, uid, number).await
            }
            _ => self.read(session, uid, number).await,
        }
    }

    /// Reads many messages of an account if an original is damaged now, so that reads meet the damage before its repair.
    pub(super) async fn read_during_damage(&self, random: &mut StdRng) -> Result<()> {
        ensure!(self.it.had_damaged_original(self.it.world.now()), "nothing is damaged");
        let node = self.it.serving().choose(random).expect("a node");
        let session = self.session(node, ACCOUNTS.choose(random).expect("an account")).await?;
        session.imap.command("EXAMINE INBOX").await?;
        let envelopes = session.imap.command("UID FETCH 1:* (ENVELOPE)").await?;
        for (uid, number) in
            envelopes.iter().filter_map(uid_and_number).choose_multiple(random, WINDOW as usize)
        {
            drop(self.read(&session, uid, number).await);
        }
        Ok(())
    }

    fn see(&self, session: &Session<'_>, uid: u64, number: usize, listing: Attempt) {
        self.check_uid(&session.mailbox, uid, number);
        let message = &mut self.ledger().messages[number];
        message.seen.get_or_insert(listing);
        if message.topic == "suspect" && message.edit.is_none() {
            self.it.world.fail(
                "I13: mail leaves the quarantine by itself",
                &message.name(),
                session.mailbox.clone(),
            );
        }
    }

    async fn edit(&self, session: &Session<'_>, edit: Edit, uid: u64, number: usize) -> Result<()> {
        let mut attempt = self.attempt();
        self.ledger().messages[number].edit = Some((edit, session.account.into(), attempt));
        let command =
            async |name: &str, rest: &str| session.imap.command(&format!("UID {name} {uid}{rest}")).await;
        let result = async {
            match edit {
                Edit::Flag => command("STORE", " +FLAGS (\\Flagged)").await,
                // The spam filter learns from a move to Junk.
                Edit::Move => command("MOVE", " Junk").await,
                Edit::Copy => command("COPY", " Archive").await,
                _ => {
                    command("STORE", " +FLAGS.SILENT (\\Deleted)").await?;
                    command("EXPUNGE", "").await
                }
            }
        };
        let result = result.await;
        attempt.acknowledged =
            self.outcome(session.node, &format!("{edit:?} of m{number} in {}", session.mailbox), &result);
        self.ledger().messages[number].edit = Some((edit, session.account.into(), attempt));
        result.map(drop)
    }

    async fn read(&self, session: &Session<'_>, uid: u64, number: usize) -> Result<()> {
        let began = self.it.world.now();
        let result = session.imap.command(&format!("UID FETCH {uid} BODY.PEEK[]")).await;
        let message = self.ledger().messages[number].clone();
        let place = format!("{} in {} at {}", message.name(), session.mailbox, session.node.name);
        let is_wrong = |it: &Response| {
            let is_whole = it.literal.contains(&format!("Subject: {} ", message.name()))
                && it.literal.ends_with(&message.body());
            // A message that another client has just removed has no text.
            it.line.contains("BODY[]") && !is_whole && !(it.literal.is_empty() && message.edit.is_some())
        };
        match &result {
            Ok(responses) if responses.iter().any(is_wrong) => {
                self.it.world.fail("I1: a message has changed", &message.name(), place);
            }
            // After a promotion, a body that the standby had not copied is missing until it is written again.
            Err(error) if error.to_string().contains("[CORRUPTION]") => {
                let arrived = message.seen.and_then(|seen| seen.acknowledged).unwrap_or(self.it.world.now());
                let history = self.it.history.borrow();
                if self.it.had_damaged_original(began) {
                    self.it.world.count("phase: read of a damaged body refused");
                } else if !history.had_loss(message.sent.began, arrived) {
                    self.it.world.fail("I1: a body is missing", &message.name(), format!("{place}: {error}"));
                }
            }
            _ => {}
        }
        result.map(drop)
    }

    /// Locks Dan's maildrop, and lists it.
    pub(super) async fn use_pop3(&self, random: &mut StdRng) -> Result<()> {
        let node = self.it.serving().choose(random).expect("a node");
        let session = async {
            let stream = self.it.connect(node, 110).await?;
            stream.line().await?;
            for command in [&format!("USER {}", ACCOUNTS[3]), &format!("PASS {PASSWORD}"), "STAT", "QUIT"] {
                stream.write(format!("{command}\r\n"));
                let reply = stream.line().await?;
                ensure!(reply.starts_with("+OK"), reply);
            }
            self.it.world.count("load: POP3 sessions");
            Ok(())
        };
        self.it.within(CLIENT_TIMEOUT, session).await
    }
}
