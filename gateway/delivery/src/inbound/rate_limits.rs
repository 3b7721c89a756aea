//! Limits how many messages other servers may send per hour, counted across all nodes. The counts restart at
//! each full hour. There are limits per client, network, sender and sender domain.

use std::net::IpAddr;
use std::time::Duration;

use sterna_gateway_checks::policy::MessagesPerHour;
use sterna_gateway_message::date;
use sterna_gateway_net::ip_network::{network_key, source_key};
use sterna_gateway_smtp::codec::{EnhancedCode, Reply, ReversePath};
use sterna_storage_auxiliary::counters::SharedCounters;
use sterna_storage_kv::shards::Worker;
use sterna_storage_types::{Live, OperationId, Timestamp};

use super::shared_counts::SharedCounts;
use crate::deliver::metrics;

const HOUR_MS: i64 = 60 * 60 * 1000;

/// The configured rate limits. Clones share the counts.
#[derive(Clone)]
pub struct RateLimits {
    config: Live<MessagesPerHour>,
    /// Each scope has its own cache of counts, so that a client cannot evict the count for its IP address by filling
    /// the cache with many sender addresses.
    counts: [SharedCounts<OperationId>; 4],
}

/// One limit that is set.
struct Limit<'a> {
    scope: Scope,
    messages: u32,
    counts: &'a SharedCounts<OperationId>,
}

/// The property by which a limit groups messages.
#[derive(Clone, Copy)]
enum Scope {
    Client,
    Network,
    Sender,
    SenderDomain,
}

/// The origin of a message. The limits are checked at RCPT, and the message is counted after it has arrived.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) client: IpAddr,
    pub(super) sender: &'a ReversePath,
    /// Current time by the store clock ([`sterna_storage_mail::queue::Queue::now`]).
    pub(super) now: Timestamp,
}

impl Scope {
    /// Returns the name of the setting for this scope. The name is part of stored keys: do not rename it.
    fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Network => "network",
            Self::Sender => "sender",
            Self::SenderDomain => "sender_domain",
        }
    }

    /// Returns the key under which a message is counted, or `None` if the limit applies to senders and the
    /// message has the null sender. If neither SPF nor DMARC confirms the sender, the sender's messages are
    /// counted separately for each client network. This keeps a forger from using up the real sender's limit.
    fn key(self, source: Source<'_>, is_sender_confirmed: bool) -> Option<OperationId> {
        let Source { client, sender, now } = source;
        let network = || network_key(client).to_string();
        let place = || if is_sender_confirmed { String::new() } else { network() };
        let (place, name) = match self {
            Self::Client => (source_key(client).to_string(), String::new()),
            Self::Network => (network(), String::new()),
            Self::Sender => (place(), sender.as_ref()?.to_string().to_lowercase()),
            Self::SenderDomain => (place(), sender.as_ref()?.domain().to_string()),
        };
        let hour = (now.as_millis() / HOUR_MS).to_be_bytes();
        Some(OperationId::derived(&[
            b"messages per hour",
            self.name().as_bytes(),
            &hour,
            place.as_bytes(),
            name.as_bytes(),
        ]))
    }
}

impl RateLimits {
    /// Creates the limits with all counts at zero.
    pub fn new(config: Live<MessagesPerHour>) -> Self {
        let life = Duration::from_millis(HOUR_MS.cast_unsigned());
        Self { config, counts: std::array::from_fn(|_| SharedCounts::new(life, |id| *id)) }
    }

    fn limits(&self) -> impl Iterator<Item = Limit<'_>> {
        let config = self.config.load();
        let all = [
            (Scope::Client, config.client),
            (Scope::Network, config.network),
            (Scope::Sender, config.sender),
            (Scope::SenderDomain, config.sender_domain),
        ];
        let all = all.into_iter().zip(&self.counts);
        all.map(|((scope, messages), counts)| Limit { scope, messages, counts })
            .filter(|limit| limit.messages > 0)
    }

    /// Returns whether no limit is set.
    pub(super) fn is_empty(&self) -> bool {
        self.limits().next().is_none()
    }

    /// Refuses a further message with `450 4.7.1` if a limit is reached.
    pub(super) fn check(&self, source: Source<'_>) -> Result<(), Reply> {
        let is_reached = |limit: &Limit<'_>| {
            // Whether the sender is confirmed is known only after the message has arrived, so check both the
            // key for a confirmed sender and the key for an unconfirmed sender.
            let keys =
                [true, false].into_iter().filter_map(|is_confirmed| limit.scope.key(source, is_confirmed));
            keys.filter_map(|key| limit.counts.find(&key)).any(|count| count.value() >= limit.messages.into())
        };
        let Some(Limit { scope, messages, .. }) = self.limits().find(is_reached) else { return Ok(()) };
        metrics::rate_limit_reached(scope.name());
        let next_hour =
            date::rfc5322(Timestamp::from_millis((source.now.as_millis() / HOUR_MS + 1) * HOUR_MS));
        let scope = scope.name().replace('_', " ");
        let text = format!(
            "Rate limit of {messages} messages an hour from this {scope}, try again after {next_hour}"
        );
        Err(Reply::with_text(450, EnhancedCode(4, 7, 1), text))
    }

    /// Counts a message.
    pub(super) fn record(&self, source: Source<'_>, is_sender_confirmed: bool) {
        for limit in self.limits() {
            if let Some(key) = limit.scope.key(source, is_sender_confirmed) {
                limit.counts.entry(key).add(1);
            }
        }
    }

    /// Returns the workers that share the counts with other nodes.
    pub fn workers(&self, counters: &SharedCounters) -> Vec<Worker> {
        self.counts.iter().map(|counts| counts.clone().worker(counters.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;

    const HALF_PAST: i64 = 1_800_001_800;

    /// Checks a message against the limits, and counts it if it passes. Returns the refusal, if any.
    fn send(limits: &RateLimits, from: (&str, &str), is_confirmed: bool, at: i64) -> Option<String> {
        let client = from.0.parse().expect("an address");
        let sender = from.1.parse().ok();
        let source = Source { client, sender: &sender, now: Timestamp::from_secs(at) };
        let checked = limits.check(source).map(|()| limits.record(source, is_confirmed));
        checked.err().map(|reply| reply.to_string())
    }

    #[test]
    fn each_limit_refuses_only_its_own_source() {
        let none = MessagesPerHour::default();
        let ann = "ann@a.example";
        let bob = "bob@a.example";
        let eve = "eve@b.example";
        for (config, first, same, other, name) in [
            (
                MessagesPerHour { client: 2, ..none },
                ("192.0.2.1", ann),
                ("192.0.2.1", ""),
                ("192.0.2.2", ann),
                "client",
            ),
            (
                MessagesPerHour { client: 2, ..none },
                ("2001:db8::1", ann),
                ("2001:db8::2", eve),
                ("2001:db8:0:1::1", ann),
                "client",
            ),
            (
                MessagesPerHour { network: 2, ..none },
                ("192.0.2.1", ann),
                ("192.0.2.9", eve),
                ("198.51.100.1", ann),
                "network",
            ),
            (
                MessagesPerHour { network: 2, ..none },
                ("2001:db8::1", ann),
                ("2001:db8:0:1::1", eve),
                ("2001:db8:1::1", ann),
                "network",
            ),
            (
                MessagesPerHour { sender: 2, ..none },
                ("192.0.2.1", ann),
                ("198.51.100.1", "Ann@a.example"),
                ("192.0.2.1", bob),
                "sender",
            ),
            (
                MessagesPerHour { sender_domain: 2, ..none },
                ("192.0.2.1", ann),
                ("198.51.100.1", bob),
                ("192.0.2.1", eve),
                "sender domain",
            ),
        ] {
            let limits = RateLimits::new(config.into());
            assert_eq!(
                [first, first].map(|from| send(&limits, from, true, HALF_PAST)),
                [None, None],
                "{name}"
            );
            let refusal = send(&limits, same, true, HALF_PAST).expect(name);
            let expected =
                format!("450 4.7.1 Rate limit of 2 messages an hour from this {name}, try again after ");
            assert!(refusal.starts_with(&expected) && refusal.contains("09:00:00"), "{refusal}");
            assert_eq!(send(&limits, other, true, HALF_PAST), None, "{name}");
            assert_eq!(send(&limits, same, true, HALF_PAST + 1800), None, "{name}: the next hour");
        }
        assert!(RateLimits::new(none.into()).is_empty());
    }

    #[test]
    fn forger_does_not_use_up_senders_limit() {
        let limits =
            RateLimits::new(MessagesPerHour { sender: 1, sender_domain: 1, ..Default::default() }.into());
        let forger = ("192.0.2.1", "ann@a.example");
        let genuine = ("198.51.100.1", "ann@a.example");
        assert_eq!(send(&limits, forger, false, HALF_PAST), None);
        assert!(send(&limits, forger, false, HALF_PAST).is_some());
        assert_eq!(send(&limits, genuine, true, HALF_PAST), None);
        let report = ("192.0.2.1", "");
        assert_eq!([report, report].map(|from| send(&limits, from, false, HALF_PAST)), [None, None]);
    }

    #[tokio::test]
    async fn messages_are_counted_over_all_nodes() {
        let counters = SharedCounters::new(Database::new(MemoryEngine::new()));
        let nodes =
            [(); 2].map(|()| RateLimits::new(MessagesPerHour { client: 4, ..Default::default() }.into()));
        let from = ("192.0.2.1", "ann@a.example");
        for node in &nodes {
            assert_eq!([from, from].map(|from| send(node, from, true, HALF_PAST)), [None, None]);
            node.counts[0].share_once(&counters).await.expect("shared");
        }
        assert!(send(&nodes[1], from, true, HALF_PAST).is_some());
    }
}
