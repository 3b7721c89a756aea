//! Does the due work on the DKIM keys of one domain. Two nodes may do it at the same time.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use sterna_gateway_delivery::dkim;
use sterna_gateway_net::budget;
use sterna_gateway_net::dns::{AuthorityReach, DnsConfig, Resolver};
use sterna_gateway_net::public_addresses::PublicAddresses;
use sterna_node_api::DkimState;
use sterna_node_config::{Config, DkimSection, LiveConfig};
use sterna_storage_directory::{
    Directory, DkimAlgorithm, DkimKey, DkimOrigin, DkimTask, DkimWork, Domain, InactiveKey, InactiveState,
};
use sterna_storage_kv::shards::FairSlots;
use sterna_storage_types::{DomainId, DomainName, Error, Live, Result, Timestamp};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::records::{self, Edit, KeyLookup};
use super::rules::{self, DKIM_SHORTEST_RETRY, Visibility};
use crate::zone::Zones;

/// Timeout for all DNS queries and updates of one look at a domain's DKIM keys.
///
/// Past the limit: the look at a domain's DKIM keys ends, and is repeated later.
const DKIM_DNS_TIMEOUT: Duration = Duration::from_secs(600);
/// Timeout for deleting the DKIM records of a deleted domain or domain alias.
///
/// Past the limit: the DKIM records of a deleted domain or domain alias stay, and this is logged.
const DKIM_WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(20);
/// Number of DKIM records that are looked up at authoritative name servers at the same time, once for the tasks and
/// once for the API. One domain takes at most half of them.
///
/// Past the limit: further lookups of DKIM keys at authoritative name servers wait. One domain gets half.
const DKIM_PARALLEL_LOOKUPS: usize = 16;
/// Maximum number of missing DKIM records that are named for one domain.
///
/// Past the limit: further missing DKIM records of a domain are not named.
const DKIM_MISSING_NAMES: usize = 20;

/// Changes the states of keys.
#[derive(Clone)]
pub struct KeyManager {
    directory: Directory,
    config: LiveConfig,
    /// The resolver's settings.
    pub dns: Live<DnsConfig>,
    /// The zones that the server may change.
    pub zones: Zones,
    permits: Arc<FairSlots>,
    /// A lock for each domain that is being worked on.
    busy: Arc<parking_lot::Mutex<HashMap<DomainId, Weak<Mutex<()>>>>>,
}

/// A key whose state has changed. `None` means that it does not exist.
#[derive(Debug)]
pub struct KeyChange {
    /// The key's domain.
    pub domain: DomainName,
    /// The key's selector.
    pub selector: String,
    /// The state before.
    pub old: Option<DkimState>,
    /// The state now.
    pub new: Option<DkimState>,
}

/// What follows for a pending or retired key from a look at DNS.
enum Step {
    Activate,
    SetUsableAt(Option<Timestamp>),
    Delete,
}

/// Generates a key beside the async workers, because this takes up to a second.
pub async fn generate(selector: String, algorithm: DkimAlgorithm) -> Result<DkimKey> {
    let task = budget::spawn_compute(move || dkim::generate(&selector, algorithm, Timestamp::now()));
    task.await.map_err(unavailable)?.map_err(unavailable)
}

fn unavailable(error: impl std::fmt::Display) -> Error {
    Error::Unavailable(error.to_string().into())
}

/// Returns where authoritative name servers may be asked.
fn reach(config: &Config) -> AuthorityReach {
    let primaries = config.dns.zone.iter().filter_map(|zone| zone.server.ip().to_string().parse().ok());
    let networks = config.dkim.private_networks.iter().cloned().chain(primaries).collect();
    let addresses = PublicAddresses::new(networks);
    AuthorityReach { port: config.dkim.name_server_port, addresses, primary: None }
}

impl KeyManager {
    /// Takes the settings from the configuration.
    pub fn new(config: &LiveConfig, directory: Directory) -> Self {
        Self {
            directory,
            config: config.clone(),
            dns: config.map(|config| config.dns.dns_config(&config.outbound)),
            zones: Zones(config.current().dns.zone.clone()),
            permits: Arc::new(FairSlots::new(DKIM_PARALLEL_LOOKUPS, DKIM_PARALLEL_LOOKUPS / 2)),
            busy: Arc::default(),
        }
    }

    /// Returns the directory that stores the keys.
    pub fn directory(&self) -> &Directory {
        &self.directory
    }

    /// Returns a hash of the settings that decide when keys are rotated. It is empty if none are rotated.
    pub fn schedule_id(&self) -> Vec<u8> {
        let DkimSection { rotation_seconds, rotate_without_zone, .. } = self.config.current().dkim;
        let names: Vec<&str> =
            self.zones.0.iter().flat_map(|zone| &zone.names).map(DomainName::as_str).collect();
        if rotation_seconds == 0 || (names.is_empty() && !rotate_without_zone) {
            return Vec::new();
        }
        let text = format!("{rotation_seconds} {rotate_without_zone} {}", names.join(" "));
        blake3::hash(text.as_bytes()).as_bytes().to_vec()
    }

    /// Returns whether the server publishes the domain's keys. The zone of a relay domain is left alone.
    pub fn is_automatic(&self, domain: &Domain) -> bool {
        domain.relay.is_none() && self.zones.of(&domain.name).is_some()
    }

    /// Returns the time until the schedule rotates the domain's keys. `now` is of the store clock.
    pub fn until_rotation(&self, domain: &Domain, now: Timestamp) -> Option<Duration> {
        let DkimSection { rotation_seconds, rotate_without_zone, .. } = self.config.current().dkim;
        let period = Duration::from_secs(rotation_seconds);
        let applies = self.is_automatic(domain) || (rotate_without_zone && domain.relay.is_none());
        rules::until_rotation(domain, period, now, Timestamp::now()).filter(|_| applies && !period.is_zero())
    }

    /// Returns until when a key is kept that is retired at `now`.
    pub fn retired_until(&self, now: Timestamp) -> Timestamp {
        now.plus(Duration::from_secs(self.config.current().dkim.retired_seconds))
    }

    /// Adds a pending key for each algorithm of the active keys, through `directory`, which may have a
    /// precondition. Fails with `Invalid` while an earlier rotation waits.
    pub async fn rotate(&self, directory: &Directory, domain: &Domain) -> Result<()> {
        let replaced = rules::active_by_algorithm(domain);
        let check = |domain: &Domain| match domain.dkim.is_empty() {
            true => Err(Error::Invalid("the domain has no active DKIM key to replace".into())),
            false if rules::is_rotating(domain) || rules::active_by_algorithm(domain) != replaced => {
                Err(Error::Invalid("a rotation has begun already: its keys wait for DNS".into()))
            }
            false => Ok(()),
        };
        check(domain)?;
        let mut keys = Vec::new();
        for (algorithm, replaces) in &replaced {
            keys.push((generate(new_selector(*algorithm), *algorithm).await?, replaces.clone()));
        }
        let add = |domain: &mut Domain| {
            check(domain)?;
            keys.iter().for_each(|(key, replaces)| domain.add_pending_key(key.clone(), replaces.clone()));
            Ok(())
        };
        directory.update_domain(&domain.name, add).await.map(drop)
    }

    /// Returns whether the server publishes keys for the domain or for one of its aliases.
    pub async fn has_zone(&self, domain: &Domain) -> Result<bool> {
        Ok(domain.relay.is_none()
            && self.names(domain).await?.iter().any(|name| self.zones.of(name).is_some()))
    }

    /// Deletes the records of a domain's generated keys below names that it has lost. Another server may still sign
    /// with an imported key, so its record stays. A failure is only logged: the next owner of the name gets a finding.
    pub async fn withdraw(&self, domain: &Domain, names: &[DomainName]) {
        if domain.relay.is_some() || names.iter().all(|name| self.zones.of(name).is_none()) {
            return;
        }
        let delete = async {
            let _guard = self.lock_of(domain.id).lock_owned().await;
            let mut outcome = Ok(());
            for (key, _) in domain.dkim_keys().filter(|(key, _)| key.origin == DkimOrigin::Generated) {
                outcome = outcome.and(records::edit(&self.zones, names, key, Edit::Delete).await);
            }
            outcome
        };
        let error = match tokio::time::timeout(DKIM_WITHDRAWAL_TIMEOUT, Box::pin(delete)).await {
            Ok(Ok(())) => return,
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        // Meaning: the name server of `dns.zone` failed or refused when a domain or domain alias was deleted.
        // Remedy: delete the records below its `_domainkey`.
        tracing::warn!(error, domain = %domain.name, "cannot delete the DKIM records of a deleted name");
    }

    fn lock_of(&self, id: DomainId) -> Arc<Mutex<()>> {
        let mut busy = self.busy.lock();
        busy.retain(|_, lock| lock.strong_count() > 0);
        let lock = busy.get(&id).and_then(Weak::upgrade).unwrap_or_default();
        busy.insert(id, Arc::downgrade(&lock));
        lock
    }

    /// Does what is due for the domain's keys, and sets the time of the next look.
    pub async fn advance(&self, id: DomainId) -> Result<Vec<KeyChange>> {
        let _guard = self.lock_of(id).lock_owned().await;
        let begun = Instant::now();
        let Some(DkimWork { domain, task, now }) = self.directory.dkim_work(id).await? else {
            return self.directory.finish_dkim_task(id, None, None).await.map(|()| Vec::new());
        };
        let mut next = DkimTask::due_at(now);
        let outcome = Box::pin(self.change_keys(&domain, now, &mut next)).await;
        let retry = next.update_error.is_some().then_some(DKIM_SHORTEST_RETRY);
        let waits = [
            rules::until_next_step(&domain, now, Timestamp::now()),
            self.until_rotation(&domain, now),
            retry,
        ];
        // A change has made the task due again, so these waits apply only if nothing has changed.
        let wait = match &outcome {
            Ok(_) => waits.into_iter().flatten().min(),
            Err(_) => Some(DKIM_SHORTEST_RETRY),
        };
        if let Some(error) = &next.update_error {
            // Meaning: the name server of `dns.zone` failed or refused. The active keys go on signing. The
            // server tries again.
            // Remedy: check the TSIG key and the name server's log.
            tracing::warn!(error, domain = %domain.name, "cannot change the DNS record of a DKIM key");
        }
        next.missing.truncate(DKIM_MISSING_NAMES);
        let next = wait.map(|wait| DkimTask { due: now.plus(begun.elapsed() + wait), ..next });
        // If this fails, the task stays due. The changes must reach the audit log anyway.
        if let Err(error) = self.directory.finish_dkim_task(id, task.map(|task| task.due), next).await {
            return outcome.and_then(|changes| if changes.is_empty() { Err(error) } else { Ok(changes) });
        }
        outcome
    }

    /// Makes at most one change of the domain. Notes in `task` what the keys wait for.
    async fn change_keys(
        &self,
        domain: &Domain,
        now: Timestamp,
        task: &mut DkimTask,
    ) -> Result<Vec<KeyChange>> {
        let names = self.names(domain).await?;
        let resolver = Resolver::new(&self.dns.load()).map_err(unavailable)?;
        let lookup = KeyLookup {
            resolver: &resolver,
            reach: &reach(&self.config.current()),
            zones: &self.zones,
            domain,
            permits: &self.permits,
        };
        let mut steps = Vec::new();
        let editable = if domain.relay.is_none() { &names[..] } else { &[] };
        let look = async {
            for key in &domain.dkim {
                self.publish(domain, editable, key, task).await;
            }
            for one in &domain.inactive_dkim {
                let step = self.look_at(&lookup, &names, one, task).await;
                steps.extend(step.map(|step| (one, step)));
            }
        };
        if tokio::time::timeout(DKIM_DNS_TIMEOUT, Box::pin(look)).await.is_err() {
            task.lookup_error = Some("the name servers did not answer in time".to_owned());
        }
        if !steps.is_empty() {
            let changes = parking_lot::Mutex::new(Vec::new());
            let apply = |stored: &mut Domain| {
                let before = stored.clone();
                steps.iter().try_for_each(|(seen, step)| self.apply(stored, seen, step, now))?;
                *changes.lock() = differences(&before, stored);
                Ok(())
            };
            self.directory.update_domain(&domain.name, apply).await?;
            return Ok(changes.into_inner());
        }
        if self.until_rotation(domain, now) != Some(Duration::ZERO) {
            return Ok(Vec::new());
        }
        self.rotate(&self.directory, domain).await?;
        let after = self.directory.domain_by_id(domain.id).await?;
        Ok(after.map(|after| differences(domain, &after)).unwrap_or_default())
    }

    /// Updates and reads DNS for one key. `task.due` is the current time.
    async fn look_at(
        &self,
        lookup: &KeyLookup<'_>,
        names: &[DomainName],
        one: &InactiveKey,
        task: &mut DkimTask,
    ) -> Option<Step> {
        let now = task.due;
        let editable = if lookup.domain.relay.is_none() { names } else { &[] };
        let known = match one.state {
            InactiveState::Pending { usable_at, .. } => usable_at,
            InactiveState::Retired { until } if until > now => return None,
            InactiveState::Retired { .. } => {
                let deleted = records::edit(&self.zones, editable, &one.key, Edit::Delete).await;
                return deleted
                    .map_err(|error| task.update_error = Some(error.to_string()))
                    .ok()
                    .map(|()| Step::Delete);
            }
        };
        self.publish(lookup.domain, editable, &one.key, task).await;
        let found = lookup.find(names, &one.key).await;
        let visibility = found.map_err(|error| task.lookup_error = Some(error.to_string())).ok()?;
        // The wait for caches begins when the record was seen, which may be long after the look began.
        let seen = self.directory.dkim_work(lookup.domain.id).await.ok()??.now;
        let usable_at = rules::usable_at(rules::is_first(lookup.domain, &one.key), known, &visibility, seen);
        if let Visibility::Missing(missing) = visibility {
            task.missing.extend(missing);
        }
        match usable_at {
            Some(time) if time <= seen => Some(Step::Activate),
            _ => (usable_at != known).then_some(Step::SetUsableAt(usable_at)),
        }
    }

    /// Publishes a key in the configured zones. Takes that back if the key was deleted meanwhile. A key that
    /// a customer may hold is left out: the domain may have got a name in such a zone after the import.
    async fn publish(&self, domain: &Domain, names: &[DomainName], key: &DkimKey, task: &mut DkimTask) {
        let may_be_held = matches!(key.origin, DkimOrigin::Customer | DkimOrigin::Unknown);
        if may_be_held || names.iter().all(|name| self.zones.of(name).is_none()) {
            return;
        }
        let mut outcome = records::edit(&self.zones, names, key, Edit::Publish).await;
        if let Ok(work) = self.directory.dkim_work(domain.id).await
            && work.map_or(key.origin == DkimOrigin::Generated, |work| {
                !rules::needs_record(&work.domain, key, work.now)
            })
        {
            outcome = records::edit(&self.zones, names, key, Edit::Delete).await;
        }
        if let Err(error) = outcome {
            task.update_error = Some(error.to_string());
        }
    }

    /// Applies a step, unless the key has changed since it was `seen`.
    fn apply(&self, domain: &mut Domain, seen: &InactiveKey, step: &Step, now: Timestamp) -> Result<()> {
        let selector = &seen.key.selector;
        let is_same = |one: &&mut InactiveKey| {
            one.key.selector == *selector
                && one.key.public_key == seen.key.public_key
                && one.state == seen.state
        };
        let Some(stored) = domain.inactive_dkim.iter_mut().find(is_same) else { return Ok(()) };
        match step {
            Step::Activate => domain.activate_key(selector, now, self.retired_until(now)),
            Step::Delete => domain.delete_key(selector),
            Step::SetUsableAt(time) => {
                if let InactiveState::Pending { usable_at, .. } = &mut stored.state {
                    *usable_at = *time;
                }
                Ok(())
            }
        }
    }

    /// Returns the domain's name and its aliases.
    pub async fn names(&self, domain: &Domain) -> Result<Vec<DomainName>> {
        let aliases = self.directory.alias_domains_of(domain.id).await?;
        Ok([domain.name.clone()].into_iter().chain(aliases).collect())
    }
}

/// Returns a selector such as `rsa202612-3fa9`. Its random part keeps a record of a deleted key, in DNS or in a
/// cache, from being taken for the new key.
fn new_selector(algorithm: DkimAlgorithm) -> String {
    let kind = if algorithm == DkimAlgorithm::RsaSha256 { "rsa" } else { "ed" };
    let today = time::OffsetDateTime::from_unix_timestamp(Timestamp::now().as_secs());
    let today = today.unwrap_or(time::OffsetDateTime::UNIX_EPOCH);
    format!("{kind}{}{:02}-{:04x}", today.year(), u8::from(today.month()), rand::random::<u16>())
}

fn differences(before: &Domain, after: &Domain) -> Vec<KeyChange> {
    let state = |domain: &Domain, selector: &str| {
        domain.dkim_keys().find(|(key, _)| key.selector == selector).map(|(_, state)| DkimState::of(state))
    };
    let added = after.dkim_keys().filter(|(key, _)| state(before, &key.selector).is_none());
    let changes = before.dkim_keys().chain(added).map(|(key, _)| KeyChange {
        domain: before.name.clone(),
        selector: key.selector.clone(),
        old: state(before, &key.selector),
        new: state(after, &key.selector),
    });
    changes.filter(|change| change.old != change.new).collect()
}
