//! The domains and accounts of the simulated company, and what all its clients share.

use std::cell::{Cell, RefCell, RefMut};
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, Result};
use futures::future::try_join_all;
use rand::Rng;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::ledger::{Leaver, Ledger, Message, Route};
use super::numbers::Counters;
use crate::installation::{Attempt, Installation, Node};
use crate::world::Detail;

/// The accounts that last. Bob has a script, Dan forwards his mail, and the probe's mailbox shows each node's state.
pub(crate) const ACCOUNTS: [&str; 5] =
    ["ann@one.example", "bob@one.example", "cat@two.example", "dan@two.example", "probe@one.example"];
/// Of the first password. It costs no time until the first login replaces it.
const PASSWORD_HASH: &str = "{SSHA}ZiagWDkTqRb5dGI8jNjih9ltdZxzYWx0";
/// An account that is purged and created again, so that bodies become garbage.
pub(super) const VISITOR: &str = "visitor@one.example";
const LEAVERS: usize = 8;
const SCRIPT: &str = r#"require ["fileinto", "copy"];
if header :contains "subject" "filed" { fileinto "Archive"; }
if header :contains "subject" "onward" { redirect :copy "bob@remote.example"; }
"#;
/// How long a client waits for an answer.
pub(super) const CLIENT_TIMEOUT: Duration = Duration::from_secs(70);

pub(crate) struct Company {
    pub(crate) it: Rc<Installation>,
    ledger: RefCell<Ledger>,
    pace: Duration,
    /// Clients finish their action, and end.
    pub(super) is_closed: Cell<bool>,
    pub(super) clients: Cell<usize>,
}

impl Company {
    pub(crate) fn new(it: &Rc<Installation>, pace: Duration) -> Rc<Self> {
        Rc::new(Self {
            it: it.clone(),
            ledger: RefCell::default(),
            pace,
            is_closed: false.into(),
            clients: 0.into(),
        })
    }

    pub(crate) fn ledger(&self) -> RefMut<'_, Ledger> {
        self.ledger.borrow_mut()
    }

    /// Creates the domains and accounts in a healthy installation.
    pub(crate) async fn found(&self) -> Result<()> {
        let call = async |request: &str, body: Value| {
            self.it.call(&self.it.nodes[0], request, body).await.with_context(|| request.to_owned())
        };
        try_join_all(["one.example", "two.example"].map(async |domain| {
            call("POST /domains", json!({"name": domain})).await?;
            call(
                &format!("PATCH /domains/{domain}"),
                json!({"rules": ["quarantine header Subject: suspect"]}),
            )
            .await
        }))
        .await?;
        let create = async |address: &str| call("POST /accounts", new_account(address)).await;
        try_join_all(ACCOUNTS.map(|address| create(address))).await?;
        let leavers = try_join_all((0..LEAVERS).map(async |number| {
            let address = format!("leaver{number}@one.example");
            create(&address).await?;
            let created =
                call(&format!("POST /accounts/{address}/app-passwords"), json!({"name": "phone"})).await?;
            let [app_password_id, app_password] =
                ["id", "password"].map(|field| created[field].as_str().unwrap_or_default().to_owned());
            anyhow::Ok(Leaver { address, app_password_id, app_password, revocation: None })
        }));
        let leavers = leavers.await?;
        self.ledger().leavers = leavers;
        let [ann, bob, cat, dan, _] = ACCOUNTS;
        let list = async {
            call("POST /groups", json!({"address": "list@one.example", "list": true, "owners": [ann]}))
                .await?;
            call("PATCH /groups/list@one.example", json!({"senders": "anyone"})).await?;
            call(
                "PATCH /groups/list@one.example/members",
                json!({"add": [bob, cat, "member@remote.example"]}),
            )
            .await
        };
        let settings = async {
            call(&format!("PUT /accounts/{bob}/scripts/rules"), json!({"text": SCRIPT})).await?;
            call(&format!("PUT /accounts/{bob}/active-script"), json!({"name": "rules"})).await?;
            call(&format!("PUT /accounts/{cat}/hold"), json!({"reason": "a case"})).await
        };
        let forwards = async {
            call("POST /aliases", json!({"address": "team@one.example", "targets": [ann, cat]})).await?;
            call(
                "POST /aliases",
                json!({"address": "gone@one.example", "targets": ["refused@remote.example"]}),
            )
            .await?;
            call(
                &format!("PATCH /accounts/{dan}"),
                json!({"forward": ["dan@remote.example"], "keep_copy": true}),
            )
            .await
        };
        futures::try_join!(list, settings, forwards, create(VISITOR)).map(drop)
    }

    /// Creates an account again, such as one that a promotion has left behind.
    pub(crate) async fn create_again(&self, node: &Node, address: &str) -> Result<Value> {
        self.it.call(node, "POST /accounts", new_account(address)).await
    }

    /// Waits between two actions of a client that acts once in `paces`. Returns whether it goes on.
    pub(super) async fn pause(&self, random: &mut StdRng, paces: f64) -> bool {
        let world = &self.it.world;
        world
            .within(
                self.pace.mul_f64(paces * random.random_range(0.0..2.0)),
                world.until(|| self.is_closed.get()),
            )
            .await;
        !self.is_closed.get()
    }

    pub(crate) fn attempt(&self) -> Attempt {
        Attempt { began: self.it.world.now(), acknowledged: None }
    }

    /// Notes how a request has ended. Returns the time if it is confirmed.
    pub(super) fn outcome<T>(&self, node: &Node, request: &str, result: &Result<T>) -> Option<Duration> {
        let text = result.as_ref().map_or_else(|error| format!("{error:#}"), |_| "confirmed".into());
        self.it.world.note(Detail::Clients, "client", format!("{request} at {}: {text}", node.name));
        result.is_ok().then(|| self.it.world.now())
    }

    /// Returns a name that nothing else has.
    pub(super) fn new_name(&self, prefix: &str) -> String {
        self.ledger().names += 1;
        format!("{prefix}{}x", self.ledger().names)
    }

    /// Adds a message to the ledger. A few are longer than the limit for staged bodies.
    pub(super) fn compose(
        &self,
        random: &mut StdRng,
        route: Route,
        topic: &'static str,
        destinations: &[&str],
    ) -> Message {
        let octets = match random.random_range(0..100) {
            0 => 400_000,
            1..22 => random.random_range(6_000..40_000),
            _ => random.random_range(100..3_000),
        };
        let destinations = destinations.iter().map(|address| (*address).to_owned()).collect();
        let number = self.ledger().messages.len();
        let message = Message {
            number,
            topic,
            octets,
            route,
            sent: self.attempt(),
            queue_id: None,
            seen: None,
            destinations,
            edit: None,
        };
        self.ledger().messages.push(message.clone());
        message
    }

    /// Checks a node's numbers for a mailbox against those that were known when the command began.
    pub(crate) fn check_numbers(&self, node: &Node, mailbox: &str, floor: Counters, seen: Counters) {
        let result = self.ledger().numbers.raise(mailbox, floor, seen);
        if let Err(rule) = result {
            self.it.world.fail(
                rule,
                mailbox,
                format!("{} shows {mailbox} with {seen:?} after {floor:?}", node.name),
            );
        }
    }

    pub(crate) fn check_uid(&self, mailbox: &str, uid: u64, number: usize) {
        let result = self.ledger().numbers.name(mailbox, uid, number);
        if let Err(other) = result {
            let evidence = format!("UID {uid} of {mailbox} has named m{other} and m{number}");
            self.it.world.fail("I2: a UID is used again", &format!("m{other}"), evidence);
        }
    }
}

pub(super) fn new_account(address: &str) -> Value {
    json!({"address": address, "password_hash": PASSWORD_HASH})
}
