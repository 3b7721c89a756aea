//! Slows down deliveries to providers that ask for less mail, and slowly raises the rate again while they
//! accept mail. A provider is identified by the names of its mail hosts, not by the recipient domain, since
//! many domains share these hosts.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_smtp::HOSTS_TRACKED;
use sterna_gateway_smtp::codec::PeerReply;
use sterna_storage_types::Backoff;
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

use super::reply_rules::{PROVIDER_FIRST_PAUSE, ReplyRule, Request, request_in};

/// Maximum pause after a provider has asked this server to slow down.
const PROVIDER_MAX_PAUSE: Duration = Duration::from_secs(60 * 60);
/// Controls how fast the connection limit recovers after a provider has asked this server to slow down. The
/// limit grows by one each time the provider has accepted this many messages per allowed connection.
const PROVIDER_ACCEPTED: usize = 10;
/// Number of deliveries that wait in memory for a connection to a limited provider. Further ones wait in its queue.
const PROVIDER_WAITING: usize = 64;
/// Time after which such a delivery goes to the provider's queue too.
const PROVIDER_WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Providers that have asked for less mail; clones share them. This state is kept only in memory. After a restart,
/// the next refusal from a provider rebuilds it.
#[derive(Clone, Default)]
pub struct LimitedProviders {
    limited: Arc<Mutex<HashMap<String, Provider>>>,
    ended: Arc<Notify>,
}

/// Applies the settings to the limited providers.
pub(super) struct Providers {
    limited: Arc<Mutex<HashMap<String, Provider>>>,
    /// Number of parallel deliveries to a provider that has not asked for less mail.
    connections: usize,
    rules: Vec<ReplyRule>,
    /// Signals the end of a delivery to a limited provider.
    ended: Arc<Notify>,
}

struct Provider {
    /// Number of deliveries that may run in parallel.
    allowed: usize,
    running: usize,
    /// How many of the running deliveries are bulk mail.
    running_bulk: usize,
    /// Number of messages accepted since `allowed` last changed.
    accepted: usize,
    paused_until: Instant,
    next_pause: Backoff,
    /// The places of the deliveries that wait for a connection.
    waiting: Arc<Semaphore>,
    /// The reply in which the provider asked for less mail.
    reply: String,
}

/// The urgency of a delivery, which determines how it waits for a provider that is being limited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Urgency {
    /// Waits for the end of a pause, and for a free connection.
    Bulk,
    /// Waits like `Bulk`, but gets one extra connection if bulk mail uses all allowed connections.
    Personal,
    /// Does not wait, because an administrator has asked for the retry.
    Requested,
}

/// The provider is being limited, and no further delivery to it may start now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Limited {
    /// The provider's name.
    pub(super) name: String,
    /// The rest of the pause. Zero if only a connection is missing.
    pub(super) retry_after: Duration,
    /// The reason, for reports to the sender.
    pub(super) reason: String,
}

/// Permit to deliver to one provider. Released when dropped.
pub(super) struct ProviderPermit<'p> {
    providers: &'p Providers,
    name: String,
    /// `None` if the provider was not limited when the delivery began.
    counted_as: Option<Urgency>,
}

impl Drop for ProviderPermit<'_> {
    fn drop(&mut self) {
        if let Some(urgency) = self.counted_as
            && let Some(provider) = self.providers.limited.lock().get_mut(&self.name)
        {
            provider.running = provider.running.saturating_sub(1);
            provider.running_bulk =
                provider.running_bulk.saturating_sub(usize::from(urgency == Urgency::Bulk));
        }
        if self.counted_as.is_some() {
            self.providers.ended.notify_waiters();
        }
    }
}

/// Returns the provider of a mail host: the host's name without its first label. If that would leave only
/// what looks like a public suffix, such as `co.uk`, returns the whole name.
fn provider_of(host: &str) -> &str {
    let Some((_, rest)) = host.split_once('.').filter(|_| host.parse::<IpAddr>().is_err()) else {
        return host;
    };
    match rest.split_once('.') {
        Some((second, top)) if top.contains('.') || second.len() > 3 || top.len() > 2 => rest,
        _ => host,
    }
}

impl Providers {
    pub(super) fn new(connections: usize, rules: Vec<ReplyRule>) -> Self {
        Self { limited: Arc::default(), connections, rules, ended: Arc::default() }
    }

    /// Uses `shared` in place of its own state.
    pub(super) fn share(&mut self, shared: LimitedProviders) {
        self.limited = shared.limited;
        self.ended = shared.ended;
    }

    /// Returns a permit to deliver to the provider that `host` belongs to.
    pub(super) fn permit(&self, host: &str, urgency: Urgency) -> Result<ProviderPermit<'_>, Limited> {
        let now = Instant::now();
        let name = provider_of(host).to_ascii_lowercase();
        let mut limited = self.limited.lock();
        let Some(provider) = limited.get_mut(&name) else {
            return Ok(ProviderPermit { providers: self, name, counted_as: None });
        };
        let pause = provider.paused_until.saturating_duration_since(now);
        let is_bulk = urgency == Urgency::Bulk;
        let is_free =
            provider.running < provider.allowed || (!is_bulk && provider.running == provider.running_bulk);
        if urgency != Urgency::Requested && !(pause.is_zero() && is_free) {
            let reason = format!("{name} has asked for less mail: {}", provider.reply);
            return Err(Limited { name, retry_after: pause, reason });
        }
        provider.running += 1;
        provider.running_bulk += usize::from(is_bulk);
        Ok(ProviderPermit { providers: self, name, counted_as: Some(urgency) })
    }

    /// Like [`Self::permit`], but waits for a connection, unless many deliveries do so already.
    pub(super) async fn wait_for_permit(
        &self,
        host: &str,
        urgency: Urgency,
    ) -> Result<ProviderPermit<'_>, Limited> {
        let deadline = Instant::now() + PROVIDER_WAIT_TIMEOUT;
        let mut place = None;
        loop {
            let ended = self.ended.notified();
            let limited = match self.permit(host, urgency) {
                Err(limited) if limited.retry_after.is_zero() => limited,
                result => return result,
            };
            if place.is_none() {
                let places = self.limited.lock().get(&limited.name).map(|provider| provider.waiting.clone());
                place = places.and_then(|places| places.try_acquire_owned().ok());
            }
            if place.is_none() || tokio::time::timeout_at(deadline, ended).await.is_err() {
                return Err(limited);
            }
        }
    }
}

impl ProviderPermit<'_> {
    /// Returns what a refusal asks for, according to the reply rules. If it asks for less mail, also limits
    /// the deliveries to the provider.
    pub(super) fn refused(&self, reply: &PeerReply) -> Option<Request> {
        let request = request_in(reply, &self.providers.rules)?;
        let pause = match request {
            Request::Fail | Request::Retry => return Some(request),
            Request::Slow => None,
            Request::Pause(pause) => Some(pause),
        };
        let now = Instant::now();
        let mut limited = self.providers.limited.lock();
        if limited.len() >= HOSTS_TRACKED {
            limited.retain(|_, provider| provider.running > 0 || provider.paused_until > now);
        }
        let provider = limited.entry(self.name.clone()).or_insert_with(|| Provider {
            allowed: self.providers.connections,
            running: 0,
            running_bulk: 0,
            accepted: 0,
            paused_until: now,
            next_pause: Backoff::new(PROVIDER_FIRST_PAUSE, PROVIDER_MAX_PAUSE),
            waiting: Arc::new(Semaphore::new(PROVIDER_WAITING)),
            reply: String::new(),
        });
        // Parallel deliveries are refused together, so their refusals count as one.
        if provider.paused_until <= now {
            provider.allowed = if pause.is_some() { 1 } else { (provider.allowed / 2).max(1) };
            provider.accepted = 0;
            let pause = pause.unwrap_or_else(|| provider.next_pause.next_delay());
            provider.paused_until = now + pause;
            provider.reply = crate::deliver::reply_excerpt(reply);
            let seconds = pause.as_secs();
            let connections = provider.allowed;
            // Meaning: a large receiver's `reply` asks for fewer messages or connections.
            // Remedy: see [outgoing mail](docs/admin/outgoing-mail.md#receivers-that-want-less-mail).
            tracing::warn!(
                provider = self.name, %reply, seconds, connections,
                "rate limited by provider, pausing deliveries"
            );
        }
        Some(request)
    }

    /// Records that the provider has accepted a message.
    pub(super) fn accepted(&self) {
        let mut limited = self.providers.limited.lock();
        let Some(provider) = limited.get_mut(&self.name) else { return };
        provider.accepted += 1;
        if provider.accepted >= PROVIDER_ACCEPTED * provider.allowed {
            provider.allowed += 1;
            provider.accepted = 0;
            provider.next_pause.reset();
        }
        if provider.allowed > self.providers.connections {
            limited.remove(&self.name);
            // Meaning: the throttling that began with `rate limited by provider` has ended.
            tracing::info!(provider = self.name, "provider takes mail as usual again");
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use sterna_gateway_smtp::codec::ReplyParser;

    use super::*;

    fn reply(text: &'static str) -> PeerReply {
        let parsed = ReplyParser::default().parse(&mut text.as_bytes().into());
        parsed.expect("valid").expect("complete")
    }

    #[test]
    fn hosts_of_a_provider_have_one_name() {
        for (host, provider) in [
            ("gmail-smtp-in.l.google.com", "l.google.com"),
            ("contoso-com.mail.protection.outlook.com", "mail.protection.outlook.com"),
            ("mx3.qq.com", "qq.com"),
            ("mail.example.org", "example.org"),
            ("mx.example.co.uk", "example.co.uk"),
            ("example.co.uk", "example.co.uk"),
            ("example.org", "example.org"),
            ("192.0.2.1", "192.0.2.1"),
            ("localhost", "localhost"),
        ] {
            assert_eq!(provider_of(host), provider);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn bulk_mail_leaves_limited_provider_open_to_other_mail() {
        let providers = Providers::new(2, Vec::new());
        let permit = |urgency| providers.permit("mx1.big.example", urgency);
        permit(Urgency::Bulk).expect("free").refused(&reply("421 4.7.0 Too many connections\r\n"));
        tokio::time::advance(PROVIDER_FIRST_PAUSE).await;
        let _bulk = permit(Urgency::Bulk).expect("the only connection");
        assert!(permit(Urgency::Bulk).is_err());
        let _personal = permit(Urgency::Personal).expect("personal mail gets an extra connection");
        assert!(permit(Urgency::Personal).is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn provider_gets_less_and_slowly_more_again() {
        let providers = Providers::new(4, Vec::new());
        let permit = || providers.permit("mx1.big.example", Urgency::Personal);
        let first = permit().expect("free");
        let second = permit().expect("free");
        assert_eq!(first.refused(&reply("550 5.1.1 No such user\r\n")), None);
        assert_eq!(first.refused(&reply("421 4.7.0 Too many connections\r\n")), Some(Request::Slow));
        // The second delivery is refused at the same time as the first.
        second.refused(&reply("421 4.7.0 Too many connections\r\n"));
        let limited = providers.permit("mx2.big.example", Urgency::Personal).err().expect("a pause");
        assert!(limited.retry_after >= PROVIDER_FIRST_PAUSE, "{limited:?}");
        assert!(limited.reason.contains("421 4.7.0 Too many connections"), "{limited:?}");
        assert!(providers.permit("mx.other.example", Urgency::Personal).is_ok());
        assert!(providers.permit("mx1.big.example", Urgency::Requested).is_ok(), "a manual retry is exempt");

        tokio::time::advance(PROVIDER_FIRST_PAUSE).await;
        let running = [permit().expect("one of two"), permit().expect("two of two")];
        assert!(permit().is_err());
        // The next pause is longer.
        running[0].refused(&reply("421 4.7.0 Too many connections\r\n"));
        tokio::time::advance(PROVIDER_FIRST_PAUSE).await;
        assert!(permit().is_err());
        tokio::time::advance(PROVIDER_FIRST_PAUSE).await;
        drop(running);
        let probe = permit().expect("one");
        assert!(permit().is_err());
        for _ in 0..PROVIDER_ACCEPTED {
            probe.accepted();
        }
        let _second = permit().expect("a second one");
        for _ in 0..PROVIDER_ACCEPTED * (2 + 3 + 4) {
            probe.accepted();
        }
        assert!(providers.limited.lock().is_empty(), "the provider is no longer limited");
    }

    #[tokio::test(start_paused = true)]
    async fn permit_of_earlier_settings_wakes_waiting_delivery() {
        let shared = LimitedProviders::default();
        let [old, new] = [(); 2].map(|()| {
            let mut providers = Providers::new(2, Vec::new());
            providers.share(shared.clone());
            providers
        });
        let permit = || old.permit("mx1.big.example", Urgency::Bulk);
        permit().expect("free").refused(&reply("421 4.7.0 Too many connections\r\n"));
        tokio::time::advance(2 * PROVIDER_FIRST_PAUSE).await;
        let running = permit().expect("the only connection");
        let mut waiting = Box::pin(new.wait_for_permit("mx1.big.example", Urgency::Bulk));
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(running);
        assert!(waiting.await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn few_deliveries_wait_for_a_connection() {
        let providers = Providers::new(2, Vec::new());
        let wait = || Box::pin(providers.wait_for_permit("mx1.big.example", Urgency::Bulk));
        wait().await.expect("free").refused(&reply("421 4.7.0 Too many connections\r\n"));
        assert!(wait().now_or_never().is_some_and(|paused| paused.is_err()));
        tokio::time::advance(2 * PROVIDER_FIRST_PAUSE).await;
        let running = wait().await.expect("the only connection");
        let mut waiting: Vec<_> = (0..PROVIDER_WAITING).map(|_| wait()).collect();
        assert!(waiting.iter_mut().all(|one| one.as_mut().now_or_never().is_none()));
        assert!(wait().now_or_never().is_some_and(|refused| refused.is_err()));
        drop(running);
        let _next = waiting.swap_remove(0).await.expect("the connection is free");
        assert!(waiting.swap_remove(0).await.is_err(), "the wait has a limit");
    }
}
