//! Sends users the digests of their quarantine. Sends administrators the requests for a release, and a digest of all
//! other held mail (invariant I3). The work follows the held mail: accounts without any are never read.

use std::collections::BTreeSet;
use std::time::Duration;

use sterna_gateway_language::Language;
use sterna_storage_directory::{Account, Directory, Domain};
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, ShardSet, Worker};
use sterna_storage_mail::mailstore::{DueDigest, MailStore, QuarantinedMessage, RequestState};
use sterna_storage_mail::queue::Queue;
use sterna_storage_types::{AccountId, DomainId, Error, QueueId, Result};

use super::own::describe;
use super::readers::{gets_digest, has_digests};
use super::texts::{self, DIGEST_MESSAGES, Digest, Notice};
use super::unseen::{self, DIGEST_HOLDS, Held, UnseenMail};
use crate::scripts::Notices;

/// Interval at which a node looks for due digests and new requests.
const DIGEST_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// Maximum requests in one notice. The next notice has the others.
const NOTICE_REQUESTS: usize = 500;
/// Maximum administrators that are notified of a domain's requests.
///
/// Past the limit: further administrators of a domain get no mail about requests for a release.
const NOTIFIED_ADMINISTRATORS: usize = 20;
/// Number of messages that are read at once.
const DIGEST_PAGE: usize = 200;

/// What the worker needs.
pub struct Digests {
    /// The accounts and domains.
    pub directory: Directory,
    /// The quarantine.
    pub mail: MailStore,
    /// The mail on hold.
    pub queue: Queue,
    /// Sends the mail.
    pub notices: Notices,
    /// The URL at which users reach the console, with its final slash, if there is one.
    pub console_url: Option<String>,
}

impl Digests {
    /// Returns the worker.
    pub fn worker(self) -> Worker {
        Worker::calling("quarantine_digests", DIGEST_INTERVAL, self, |digests, shards| {
            Box::pin(digests.send_due(shards.owned()))
        })
        .on_duty(Duty::Upkeep)
        .in_background()
        .waiting_first()
        // Meaning: an account has got no [digest](docs/admin/quarantine.md#users), or administrators no
        // notice of requests. The next one has the same messages.
        // Remedy: see `error` and the lines on storage.
        .on_failure(FailureLog::WarnUnlessTemporary("cannot send digests of the quarantine, will retry"))
    }

    /// Sends what is due in these shards. One account or domain that fails does not hold up the others.
    async fn send_due(&self, shards: ShardSet) -> Result<Outcome> {
        let mut failure: Option<Error> = None;
        for domain in self.mail.domains_with_requests().await? {
            if shards.contains(Shard::of_id(&domain.0.to_be_bytes())) {
                let told = Box::pin(self.tell_of_requests(domain)).await;
                failure = failure.or(told.err());
            }
        }
        if shards.contains(Shard::of_job("digest of held mail")) {
            let told = Box::pin(self.tell_of_unseen()).await;
            failure = failure.or(told.err());
        }
        let mut after = None;
        loop {
            let (page, next) = self.mail.due_digests(shards, after).await?;
            for due in &page {
                let sent = Box::pin(self.send_digest(due)).await;
                failure = failure.or(sent.err());
            }
            after = next;
            if after.is_none() {
                return failure.map_or(Ok(Outcome::CAUGHT_UP), Err);
            }
        }
    }

    /// Sends an account's digest, unless its mail belongs in that of the administrators.
    async fn send_digest(&self, due: &DueDigest) -> Result<()> {
        let Some(account) = self.directory.account(due.account).await? else { return Ok(()) };
        let Some(domain) = self.directory.domain_by_id(account.domain).await? else { return Ok(()) };
        if !gets_digest(&account, &domain) {
            return Ok(());
        }
        let (newest, all) = self.unannounced(&account).await?;
        if !all.is_empty() {
            let messages = describe(&self.mail, domain.quarantine_digest, &newest).await?;
            let chosen = self.notices.chosen_language(&account).await?;
            let Notice { subject, text } = Digest {
                language: chosen.unwrap_or_else(|| digest_language(&domain)),
                setting: domain.quarantine_digest,
                address: &account.address,
                is_shared: account.shared,
                messages: &messages,
                total: all.len(),
                days: domain.quarantine_days,
                console_url: self.console_url.as_deref(),
            }
            .notice();
            if !self.mail.begin_digest(Some(account.id)).await? {
                return Ok(());
            }
            self.notices.send(&account, &account.address, &subject, &text).await?;
            self.mail.pause_digests(Some(account.id), domain.quarantine_days).await?;
        }
        self.mail.end_digest(due, &all).await
    }

    /// Returns the newest of the messages that no digest has named, and the ids of all of them.
    async fn unannounced(&self, account: &Account) -> Result<(Vec<QuarantinedMessage>, Vec<QueueId>)> {
        let mut newest = Vec::new();
        let mut all = Vec::new();
        let mut before = None;
        loop {
            let (page, next) = self.mail.quarantine_of(account.id, before, DIGEST_PAGE).await?;
            for message in page {
                // A user that has asked for a message knows of it, and cannot ask again.
                let is_known = message.copy.is_announced || message.copy.request != RequestState::NotAsked;
                if !is_known && message.copy.domain == account.domain {
                    all.push(message.id);
                    newest.push(message);
                }
            }
            newest.truncate(DIGEST_MESSAGES);
            before = next;
            if before.is_none() {
                return Ok((newest, all));
            }
        }
    }

    /// Sends the administrators their digest, if one is due. Only mail of which somebody is told counts as announced.
    async fn tell_of_unseen(&self) -> Result<()> {
        if self.mail.is_administrators_digest_paused().await? {
            return Ok(());
        }
        let holds = self.queue.unannounced_holds(DIGEST_HOLDS).await?;
        let mut all = self.unseen_quarantines().await?;
        if (holds.is_empty() && all.is_empty()) || !self.mail.begin_digest(None).await? {
            return Ok(());
        }
        all.splice(..0, unseen::on_hold(&self.directory, &self.queue, &holds).await?);
        let (told, outcome) = self.send_unseen(&all).await?;
        if !told.is_empty() && holds.len() < DIGEST_HOLDS {
            self.mail.pause_digests(None, 1).await?;
        }
        let mut announced = Vec::new();
        for one in all.iter().filter(|one| told.contains(&one.domain)) {
            match &one.held {
                Held::InQueue { id, .. } => announced.push(*id),
                Held::InQuarantine { due, ids } => self.mail.end_digest(due, ids).await?,
            }
        }
        announced.dedup();
        self.queue.announce_holds(&announced).await.and(outcome)
    }

    /// Returns the new mail in quarantine of the accounts that get no digest.
    async fn unseen_quarantines(&self) -> Result<Vec<UnseenMail>> {
        let mut found = Vec::new();
        let mut after = None;
        loop {
            let (page, next) = self.mail.due_digests(ShardSet::ALL, after).await?;
            for due in page {
                if let Some(account) = self.directory.account(due.account).await?
                    && let Some(domain) = self.directory.domain_by_id(account.domain).await?
                    && !gets_digest(&account, &domain)
                {
                    let (_, ids) = self.unannounced(&account).await?;
                    if ids.is_empty() {
                        self.mail.end_digest(&due, &ids).await?;
                        continue;
                    }
                    let held = Held::InQuarantine { due, ids };
                    found.push(UnseenMail { domain: Some(domain.id), to: account.address.to_string(), held });
                }
            }
            after = next;
            if after.is_none() {
                return Ok(found);
            }
        }
    }

    /// Sends each administrator the mail of its domains, and the postmaster that of a domain without one. Returns the
    /// domains of which somebody is told, and the first failure to send.
    async fn send_unseen(&self, all: &[UnseenMail]) -> Result<(BTreeSet<Option<DomainId>>, Result<()>)> {
        let mut told = BTreeSet::new();
        let mut outcome = Ok(());
        let mut roles = self.directory.all_admin_roles();
        while let Some((id, role)) = roles.next_role().await? {
            let visible: Vec<&UnseenMail> = all.iter().filter(|one| role.administers(one.domain)).collect();
            if !visible.is_empty()
                && let Some(reader) = self.directory.account(id).await?
                && let Some(domain) = self.directory.domain_by_id(reader.domain).await?
                && reader.enabled
                && domain.enabled
            {
                let chosen = self.notices.chosen_language(&reader).await.ok().flatten();
                let Notice { subject, text } =
                    texts::unseen(chosen.unwrap_or_else(|| digest_language(&domain)), &visible);
                match self.notices.send(&reader, &reader.address, &subject, &text).await {
                    Ok(()) => told.extend(visible.iter().map(|one| one.domain)),
                    failure => outcome = outcome.and(failure),
                }
            }
        }
        let domains: BTreeSet<DomainId> = all.iter().filter_map(|one| one.domain).collect();
        for id in domains {
            if !told.contains(&Some(id))
                && let Some(domain) = self.directory.domain_by_id(id).await?
            {
                let own: Vec<&UnseenMail> = all.iter().filter(|one| one.domain == Some(id)).collect();
                let language = digest_language(&domain);
                let Notice { subject, text } = texts::unseen(language, &own);
                match self.notices.tell_postmaster(&domain, language, &subject, &text).await {
                    Ok(is_told) => told.extend(is_told.then_some(Some(id))),
                    Err(error) => outcome = outcome.and(Err(error)),
                }
            }
        }
        Ok((told, outcome))
    }

    /// Sends one notice of a domain's new requests to each of its administrators.
    async fn tell_of_requests(&self, id: DomainId) -> Result<()> {
        let Some(domain) = self.directory.domain_by_id(id).await? else { return Ok(()) };
        if !has_digests(&domain) {
            return Ok(());
        }
        let requests = self.mail.unannounced_requests(id, NOTICE_REQUESTS).await?;
        let mut asked = Vec::with_capacity(requests.len());
        for request in &requests {
            let account = self.directory.account(request.account).await?;
            if let Some(account) = account.filter(|account| account.domain == id) {
                asked.push((account.address.clone(), request.id));
            }
        }
        if !asked.is_empty() {
            let notice =
                |language| texts::requests(language, &domain.name, &asked, self.console_url.as_deref());
            let mut is_told = false;
            for administrator in self.administrators(id).await? {
                if let Some(account) = self.directory.account(administrator).await? {
                    let known = self.notices.known_language(&account).await.ok().flatten();
                    let Notice { subject, text } = notice(known.unwrap_or_else(|| digest_language(&domain)));
                    self.notices.send(&account, &account.address, &subject, &text).await?;
                    is_told = true;
                }
            }
            if !is_told {
                let language = digest_language(&domain);
                let Notice { subject, text } = notice(language);
                self.notices.tell_postmaster(&domain, language, &subject, &text).await?;
            }
        }
        self.mail.announce_requests(&requests).await
    }

    /// Returns the enabled administrators of a domain, or those of the server if it has none.
    async fn administrators(&self, domain: DomainId) -> Result<Vec<AccountId>> {
        let mut of_domain = Vec::new();
        let mut of_server = Vec::new();
        let mut roles = self.directory.all_admin_roles();
        while let Some((id, role)) = roles.next_role().await? {
            if role.administers(Some(domain))
                && self.directory.account(id).await?.is_some_and(|account| account.enabled)
            {
                let list = if role.server { &mut of_server } else { &mut of_domain };
                list.push(id);
            }
        }
        let mut found = if of_domain.is_empty() { of_server } else { of_domain };
        found.truncate(NOTIFIED_ADMINISTRATORS);
        Ok(found)
    }
}

/// Returns the language for the readers in a domain that have chosen none.
fn digest_language(domain: &Domain) -> Language {
    let given = domain.language.as_ref().and_then(|tag| Language::named(tag.as_str()));
    given.or_else(|| Language::named(domain.digest_language.tag())).unwrap_or_default()
}
