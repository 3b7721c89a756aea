//! Mail from outside, and mail that users submit. Also checks how recipients are refused (I6, I7).

use std::time::Duration;

use anyhow::Result;
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::company::{ACCOUNTS, CLIENT_TIMEOUT, Company, VISITOR};
use super::ledger::{Message, Route};
use crate::clients::smtp::Smtp;
use crate::installation::{Node, PASSWORD};
use crate::plan::Class;

const ANN: &str = ACCOUNTS[0];
const BOB: &str = ACCOUNTS[1];
const CAT: &str = ACCOUNTS[2];
const DAN: &str = ACCOUNTS[3];
const UNKNOWN: &str = "unknown@one.example";
/// A change of the directory applies within this time on connected nodes, and a copy that is older than the second
/// time refuses no recipient. Both allow for slow clocks.
const CURRENT_AFTER: Duration = Duration::from_millis(1_200);
const STALE_AFTER: Duration = Duration::from_secs(12);
/// Connections can need this long to recover from a fault.
const CALM_AFTER: Duration = Duration::from_secs(40);

/// The recipients, the topic, and where such mail ends.
type Mailing = (&'static [&'static str], &'static str, &'static [&'static str]);

const INCOMING: [Mailing; 14] = [
    (&[ANN], "plain", &[ANN]),
    (&[ANN], "plain", &[ANN]),
    (&[CAT], "plain", &[CAT]),
    (&[ANN, CAT], "plain", &[ANN, CAT]),
    (&["team@one.example", BOB], "filed", &[ANN, CAT, BOB]),
    (&[BOB], "onward", &[BOB, "bob@remote.example"]),
    (&[DAN], "plain", &[DAN, "dan@remote.example"]),
    (&["list@one.example"], "plain", &[BOB, CAT, "member@remote.example"]),
    (&[ANN], "suspect", &[ANN]),
    (&["leaver0@one.example"], "plain", &[]),
    (&[UNKNOWN], "plain", &[]),
    (&["gone@one.example"], "plain", &[]),
    (&[VISITOR], "plain", &[]),
    (&[VISITOR, BOB], "plain", &[BOB]),
];

const OUTGOING: [Mailing; 5] = [
    (&["eve@remote.example"], "plain", &["eve@remote.example"]),
    (
        &["eve@remote.example", "fay@far.example", CAT],
        "plain",
        &["eve@remote.example", "fay@far.example", CAT],
    ),
    (&["refused@remote.example", BOB], "plain", &["refused@remote.example", BOB]),
    (&["eve@remote.example", CAT], "scheduled", &["eve@remote.example", CAT]),
    (&["list@one.example"], "plain", &[BOB, CAT, "member@remote.example"]),
];

const EXPIRING: Mailing = (&["deferred@remote.example", CAT], "plain", &["deferred@remote.example", CAT]);
/// Later mail does not expire, so that the audit need not wait long.
const LAST_EXPIRING: Duration = Duration::from_secs(30);

impl Company {
    /// Sends a message from outside.
    pub(super) async fn send_in(&self, random: &mut StdRng, node: &Node) {
        let newcomer =
            self.ledger().newcomers.keys().choose(random).filter(|_| random.random_bool(0.2)).cloned();
        let newcomer = newcomer.as_deref().map(|address| [address]);
        let (recipients, topic, destinations): (&[&str], _, &[&str]) = match &newcomer {
            Some(address) => (address, "plain", address),
            None => *INCOMING.choose(random).expect("a mailing"),
        };
        let route = Route::Mx { region: node.region, machine: node.machine };
        let message = self.compose(random, route, topic, destinations);
        let send = async {
            let smtp = self.it.smtp(node, 25).await?;
            smtp.command("MAIL FROM:<sam@remote.example>").await?;
            self.finish(&smtp, &message, "sam@remote.example", recipients).await
        };
        self.record(node, &message, recipients, send).await;
    }

    /// Submits a message as Ann.
    pub(crate) async fn send_out(&self, random: &mut StdRng) {
        let node = self.it.serving().choose(random).expect("a node");
        let (recipients, topic, destinations) = *OUTGOING.choose(random).expect("a mailing");
        let expires = self.it.shape.periods.queue_seconds.is_some() && self.it.world.now() < LAST_EXPIRING;
        let (recipients, topic, destinations) =
            if expires { EXPIRING } else { (recipients, topic, destinations) };
        let message = self.compose(random, Route::Submission, topic, destinations);
        let hold = if topic == "scheduled" {
            format!(" HOLDFOR={}", random.random_range(2..20))
        } else {
            String::new()
        };
        let send = async {
            let smtp = self.it.smtp(node, 587).await?;
            smtp.log_in(ANN, PASSWORD).await?;
            smtp.command(&format!("MAIL FROM:<{ANN}>{hold}")).await?;
            self.finish(&smtp, &message, ANN, recipients).await
        };
        self.record(node, &message, recipients, send).await;
    }

    async fn record(
        &self,
        node: &Node,
        message: &Message,
        to: &[&str],
        send: impl Future<Output = Result<String>>,
    ) {
        let result = self.it.within(CLIENT_TIMEOUT, send).await;
        let id = result.as_ref().ok().and_then(|reply| reply.rsplit(' ').next());
        self.ledger().messages[message.number].queue_id = id.map(str::to_owned);
        let request = format!(
            "{} {} {}, {} octets to {}",
            message.name(),
            message.topic,
            id.unwrap_or_default(),
            message.octets,
            to.join(" ")
        );
        self.ledger().messages[message.number].sent.acknowledged = self.outcome(node, &request, &result);
    }

    async fn finish(
        &self,
        smtp: &Smtp,
        message: &Message,
        from: &str,
        recipients: &[&str],
    ) -> Result<String> {
        for recipient in recipients {
            let asked = self.it.world.now();
            let reply = smtp.command(&format!("RCPT TO:<{recipient}>")).await;
            let text = reply.as_ref().map_or_else(ToString::to_string, Clone::clone);
            if *recipient == UNKNOWN && reply.is_ok() {
                self.it.world.fail("I7: an unknown recipient is accepted", &message.name(), text);
            } else if text.starts_with('5') && self.must_be_known(recipient, asked) {
                self.it.world.fail(
                    "I6: a known recipient is refused",
                    recipient,
                    format!("{recipient}: {text}"),
                );
            }
            reply?;
        }
        smtp.data(&message.text(from, recipients[0])).await
    }

    fn must_be_known(&self, recipient: &str, now: Duration) -> bool {
        let Some(created) = self.ledger().newcomers.get(recipient).copied() else {
            return recipient != UNKNOWN && recipient != VISITOR && !recipient.starts_with("leaver");
        };
        let history = self.it.history.borrow();
        let is_disturbed =
            history.had(now.saturating_sub(CALM_AFTER), now, |kind| kind.class() != Class::Operation);
        let delay = if is_disturbed { STALE_AFTER } else { CURRENT_AFTER };
        history.is_firm(created) && created.acknowledged.is_some_and(|at| at + delay < now)
    }
}
