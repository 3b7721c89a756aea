//! DNS block and allow lists (RFC 5782). Each list is configured with the return codes that mean "listed".
//! Other codes are ignored. An error code, such as "too many queries", switches the list off for a while.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Deserializer};
use sterna_gateway_net::dns::Resolver;
use sterna_storage_types::{DomainName, boxed};
use tokio::time::{Instant, timeout_at};

use crate::metrics;

/// Interval between two tests of a DNS block list. Each test decides whether the list is used or switched off
/// until the next test.
const BLOCKLIST_TEST_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Delay before a test that got no answer is repeated.
const BLOCKLIST_RETRY: Duration = Duration::from_secs(60);

/// Settings of a DNS block list or allow list.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BlocklistConfig {
    /// The zone, such as `zen.spamhaus.org`. It may contain the customer's key, so only queries use it.
    zone: Zone,
    /// What the list is called everywhere else; see [`Self::name`].
    #[serde(default, deserialize_with = "list_name")]
    name: Option<String>,
    /// Answers that mean "listed".
    pub listed: Vec<AddressRange>,
    /// The amount that a listing adds to the spam score. For an allow list the amount is subtracted.
    pub score: f32,
}

/// The zone of a list, which never prints.
#[derive(Clone, PartialEq)]
struct Zone(DomainName);

impl fmt::Debug for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Zone(..)")
    }
}

impl<'de> Deserialize<'de> for Zone {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let zone = String::deserialize(deserializer)?.parse();
        zone.map(Self)
            .map_err(|_| serde::de::Error::custom("invalid zone: use a name such as zen.spamhaus.org"))
    }
}

/// Reads a name that can be part of a reason code in a header field.
fn list_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let name = String::deserialize(deserializer)?;
    let is_allowed = |octet: u8| octet.is_ascii_alphanumeric() || b".-_".contains(&octet);
    match (1..=64).contains(&name.len()) && name.bytes().all(is_allowed) {
        true => Ok(Some(name)),
        false => Err(serde::de::Error::custom("use 1 to 64 letters, digits, dots, hyphens or underscores")),
    }
}

/// An IPv4 address, or a range as in `127.0.0.2-127.0.0.11`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddressRange {
    first: Ipv4Addr,
    last: Ipv4Addr,
}

impl AddressRange {
    fn contains(self, address: IpAddr) -> bool {
        matches!(address, IpAddr::V4(address) if (self.first..=self.last).contains(&address))
    }
}

impl FromStr for AddressRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let parse = |address: &str| address.trim().parse::<Ipv4Addr>().ok();
        match (parse(first), parse(last)) {
            (Some(first), Some(last)) if first <= last => Ok(Self { first, last }),
            _ => Err(format!(
                "invalid answers {text:?}: use an address, or a range such as 127.0.0.2-127.0.0.11"
            )),
        }
    }
}

impl<'de> Deserialize<'de> for AddressRange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// A DNS list on which the client's address is listed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listing {
    /// The list's name.
    pub name: String,
    /// The list's score, in tenths.
    pub score_tenths: u32,
}

/// The configured lists, each with its state.
pub(super) struct Blocklists(Vec<Blocklist>);

struct Blocklist {
    config: BlocklistConfig,
    /// Whether the list has domain names instead of addresses.
    has_names: bool,
    state: Mutex<ListState>,
}

#[derive(Clone, Copy)]
struct ListState {
    is_working: bool,
    /// Whether the last test has passed.
    has_passed: bool,
    /// When the list is tested again.
    test_at: Instant,
}

/// A DNS list's answer for an address.
#[derive(Debug, PartialEq, Eq)]
pub enum ListAnswer {
    /// The address is listed, with these return codes.
    Listed(Vec<IpAddr>),
    /// The address is not listed.
    NotListed,
    /// The list answered with this return code, and with none that is configured in `listed`.
    Other(IpAddr),
    /// The list answered with an error code, or with an address that is no return code.
    Invalid(IpAddr),
    /// The lookup failed.
    Unknown,
}

impl Blocklists {
    pub(super) fn new(configs: &[BlocklistConfig]) -> Self {
        let list = |config: &BlocklistConfig| Blocklist {
            config: config.clone(),
            has_names: false,
            state: Mutex::new(ListState { is_working: true, has_passed: false, test_at: Instant::now() }),
        };
        Self(configs.iter().map(list).collect())
    }

    /// Creates lists of domain names (RFC 5782 §3).
    pub(super) fn of_domains(configs: &[BlocklistConfig]) -> Self {
        Self(Self::new(configs).0.into_iter().map(|list| Blocklist { has_names: true, ..list }).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the lists that have one of the names, each with the first such name. A lookup that is not
    /// answered by the deadline counts as not listed.
    pub(super) async fn listed_names_until(
        &self,
        resolver: &Resolver,
        names: &[String],
        deadline: Instant,
    ) -> Vec<(Listing, String)> {
        let answers = join_all(self.0.iter().map(|list| async move {
            timeout_at(deadline, list.is_usable(resolver)).await.ok().filter(|is_usable| *is_usable)?;
            let answers =
                join_all(names.iter().map(|name| timeout_at(deadline, list.has(resolver, name)))).await;
            let at = answers.iter().position(|answer| matches!(answer, Ok(true)))?;
            Some((list.listing(), names[at].clone()))
        }));
        answers.await.into_iter().flatten().collect()
    }

    /// Tests the lists that are switched off and due for a test. Incoming mail triggers this test too, but
    /// that is not enough, because days may pass without mail.
    pub(super) async fn test_switched_off(&self, resolver: &Resolver) {
        for list in &self.0 {
            let ListState { is_working, test_at, .. } = *list.state.lock();
            if !is_working && test_at <= Instant::now() {
                list.test(resolver).await;
            }
        }
    }

    /// Returns the DNS lists on which `client` is listed. Lists that do not answer by the deadline are
    /// left out.
    pub(super) async fn listings_until(
        &self,
        resolver: &Resolver,
        client: IpAddr,
        deadline: Instant,
    ) -> Vec<Listing> {
        let answers = join_all(self.0.iter().map(async |list| {
            timeout_at(deadline, list.lists(resolver, client)).await.unwrap_or(false).then_some(list)
        }));
        answers.await.into_iter().flatten().map(Blocklist::listing).collect()
    }
}

impl Blocklist {
    fn listing(&self) -> Listing {
        Listing {
            name: self.config.name().to_owned(),
            score_tenths: (self.config.score * 10.0).clamp(0.0, 1_000.0) as u32,
        }
    }

    async fn lists(&self, resolver: &Resolver, client: IpAddr) -> bool {
        self.is_usable(resolver).await && self.has(resolver, &reversed(client)).await
    }

    /// Tests the list if that is due, and returns whether it works.
    async fn is_usable(&self, resolver: &Resolver) -> bool {
        if self.claim_test() {
            self.test(resolver).await;
        }
        self.state.lock().is_working
    }

    /// Returns whether the list has an entry: a reversed address, or a domain name.
    async fn has(&self, resolver: &Resolver, entry: &str) -> bool {
        match self.config.ask_for(resolver, entry).await {
            ListAnswer::Listed(_) => true,
            ListAnswer::NotListed | ListAnswer::Other(_) | ListAnswer::Unknown => false,
            ListAnswer::Invalid(answer) => {
                self.set_working(false, &format!("unexpected answer {answer}"));
                false
            }
        }
    }

    /// Returns whether the caller must test the list. Only one message waits for a list that is switched off.
    fn claim_test(&self) -> bool {
        let mut state = self.state.lock();
        let is_due = state.test_at <= Instant::now();
        if is_due && !state.is_working {
            state.test_at = Instant::now() + BLOCKLIST_RETRY;
        }
        is_due
    }

    async fn test(&self, resolver: &Resolver) {
        let answers = match self.has_names {
            // RFC 5782 §5
            true => {
                tokio::join!(self.config.ask_for(resolver, "test"), self.config.ask_for(resolver, "invalid"))
            }
            false => self.config.test_answers(resolver).await,
        };
        let failure = check_test(&answers).err().map(|text| match self.has_names {
            true => format!("TEST is {:?}, INVALID is {:?}", answers.0, answers.1),
            false => text,
        });
        let is_unanswered = matches!(
            answers,
            (ListAnswer::Unknown, ListAnswer::Unknown | ListAnswer::NotListed)
                | (ListAnswer::Listed(_) | ListAnswer::Other(_), ListAnswer::Unknown)
        );
        // One lost query does not switch off a list that has worked so far.
        let has_passed = std::mem::take(&mut self.state.lock().has_passed);
        if !(is_unanswered && has_passed) {
            self.set_working(failure.is_none(), failure.as_deref().unwrap_or_default());
        }
        if is_unanswered {
            self.state.lock().test_at = Instant::now() + BLOCKLIST_RETRY;
        }
    }

    fn set_working(&self, is_working: bool, reason: &str) {
        let test_at = Instant::now() + BLOCKLIST_TEST_INTERVAL;
        let before = std::mem::replace(
            &mut *self.state.lock(),
            ListState { is_working, has_passed: is_working, test_at },
        );
        // The field keeps the name `zone`, by which operators search their logs.
        let zone = self.config.name();
        if before.is_working != is_working {
            metrics::dns_list_switched(is_working);
        }
        match (before.is_working, is_working) {
            (true, false) => {
                // Meaning: the block or allow list refuses queries from your name server, or the list has
                // shut down (see `reason`). The list is tested again after an hour, or after a minute if it
                // did not answer.
                // Remedy: use a name server of your own; compare the setting `listed` with the list's
                // documentation.
                tracing::warn!(zone, reason, "DNS list disabled: invalid answer or failed test lookup")
            }
            // Meaning: the problem that `DNS list disabled` reported is over.
            (false, true) => tracing::info!(zone, "DNS list enabled again"),
            _ => {}
        }
    }
}

#[boxed]
impl BlocklistConfig {
    /// Returns the list's name: the configured one, or else the last two labels of its zone.
    pub fn name(&self) -> &str {
        let zone = self.zone.0.as_str();
        let operator = || zone.rmatch_indices('.').nth(1).map_or(zone, |(dot, _)| &zone[dot + 1..]);
        self.name.as_deref().unwrap_or_else(operator)
    }

    /// Checks the list with the test addresses of RFC 5782 §5, because a list whose domain has expired may
    /// list every address. The error describes the wrong answers.
    pub async fn test(&self, resolver: &Resolver) -> Result<(), String> {
        check_test(&self.test_answers(resolver).await)
    }

    async fn test_answers(&self, resolver: &Resolver) -> (ListAnswer, ListAnswer) {
        let address = |last| IpAddr::from([127, 0, 0, last]);
        tokio::join!(self.ask(resolver, address(2)), self.ask(resolver, address(1)))
    }

    /// Looks up `client` in this list.
    pub async fn ask(&self, resolver: &Resolver, client: IpAddr) -> ListAnswer {
        self.ask_for(resolver, &reversed(client)).await
    }

    async fn ask_for(&self, resolver: &Resolver, entry: &str) -> ListAnswer {
        let name = format!("{entry}.{}", self.zone.0);
        let Ok(answers) = resolver.addresses_of_secret_name(&name).await else {
            tracing::debug!(zone = self.name(), entry, "DNS list lookup failed");
            return ListAnswer::Unknown;
        };
        let is_listed = |answer: &IpAddr| self.listed.iter().any(|range| range.contains(*answer));
        let is_error = |answer: &IpAddr| match answer {
            IpAddr::V4(code) if code.is_loopback() => matches!(code.octets(), [_, 255, 255, _]),
            _ => !is_listed(answer),
        };
        if let Some(error) = answers.iter().copied().find(is_error) {
            return ListAnswer::Invalid(error);
        }
        match answers.first() {
            None => ListAnswer::NotListed,
            Some(other) if !answers.iter().any(is_listed) => ListAnswer::Other(*other),
            Some(_) => ListAnswer::Listed(answers),
        }
    }
}

/// Checks the answers for 127.0.0.2 and 127.0.0.1.
fn check_test(answers: &(ListAnswer, ListAnswer)) -> Result<(), String> {
    match answers {
        (ListAnswer::Listed(_) | ListAnswer::Other(_), ListAnswer::NotListed) => Ok(()),
        (listed, other) => Err(format!("127.0.0.2 is {listed:?}, 127.0.0.1 is {other:?}")),
    }
}

/// Returns the octets (IPv4) or nibbles (IPv6) of an address as DNS labels, in reverse order.
fn reversed(address: IpAddr) -> String {
    let labels: Vec<String> = match address.to_canonical() {
        IpAddr::V4(address) => address.octets().iter().rev().map(u8::to_string).collect(),
        IpAddr::V6(address) => {
            (0..32).map(|digit| format!("{:x}", (address.to_bits() >> (digit * 4)) & 15)).collect()
        }
    };
    labels.join(".")
}

#[cfg(test)]
mod tests {
    use sterna_gateway_net::dns::test_names::TestNames;

    use super::*;
    use crate::gather::CHECKS_TIMEOUT;

    fn config(zone: &str) -> BlocklistConfig {
        let listed = vec!["127.0.0.2-127.0.0.11".parse().expect("a range")];
        BlocklistConfig { zone: Zone(zone.parse().expect("a name")), name: None, listed, score: 4.0 }
    }

    #[test]
    fn name_and_debug_text_omit_the_key() {
        let list = config("secretkey.zen.dq.spamhaus.net");
        assert_eq!((list.name(), config("list.test").name()), ("spamhaus.net", "list.test"));
        assert!(!format!("{list:?}").contains("secretkey"));
        assert_eq!(BlocklistConfig { name: Some("zen".into()), ..list }.name(), "zen");
    }

    #[tokio::test]
    async fn only_configured_answers_mean_listed() {
        let mut names = TestNames::default();
        for zone in ["good.test", "busy.test", "worse.test"] {
            names.add(&format!("2.0.0.127.{zone}"), "A", "127.0.0.2");
        }
        names.add("1.2.0.192.good.test", "A", "127.0.0.11");
        names.add(
            "1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.good.test",
            "A",
            "127.0.0.3",
        );
        names.add("1.2.0.192.busy.test", "A", "127.255.255.254");
        names.add("3.2.0.192.busy.test", "A", "127.0.0.2");
        // This list reports every address as listed, as happens when its domain has changed owners.
        for address in ["2.0.0.127", "1.0.0.127", "1.2.0.192", "3.2.0.192"] {
            names.add(&format!("{address}.expired.test"), "A", "127.0.0.2");
        }
        names.add("1.2.0.192.worse.test", "TIMEOUT", "");
        let resolver = names.resolver().await;
        let zones = ["good.test", "busy.test", "expired.test", "worse.test", "absent.test"];
        let lists = Blocklists::new(&zones.map(config));
        let listings = async |client: &str| -> Vec<String> {
            let deadline = Instant::now() + CHECKS_TIMEOUT;
            let found = lists.listings_until(&resolver, client.parse().expect("an address"), deadline).await;
            found.into_iter().map(|listing| listing.name).collect()
        };
        assert_eq!(listings("192.0.2.1").await, ["good.test"]);
        assert_eq!(listings("2001:db8::1").await, ["good.test"]);
        // `busy.test` lists this address, but its invalid answer for 192.0.2.1 has switched that list off.
        assert!(listings("192.0.2.3").await.is_empty());
        // Even if no mail arrives, the list is tested again when its test is due.
        let busy = &lists.0[1].state;
        for (test_at, is_working) in
            [(Instant::now() + BLOCKLIST_TEST_INTERVAL, false), (Instant::now(), true)]
        {
            busy.lock().test_at = test_at;
            lists.test_switched_off(&resolver).await;
            assert_eq!(busy.lock().is_working, is_working);
        }
        assert!("127.0.0.9-127.0.0.2".parse::<AddressRange>().is_err());
    }

    #[tokio::test]
    async fn unanswered_test_is_repeated_after_a_minute() {
        let mut names = TestNames::default();
        names.add("2.0.0.127.list.test", "TIMEOUT", "");
        let resolver = names.resolver().await;
        let lists = Blocklists::new(&[config("list.test")]);
        let list = &lists.0[0];
        list.set_working(true, "");
        for is_working in [true, false] {
            list.test(&resolver).await;
            let state = *list.state.lock();
            assert_eq!(state.is_working, is_working);
            assert!(state.test_at <= Instant::now() + BLOCKLIST_RETRY);
        }
    }
}
