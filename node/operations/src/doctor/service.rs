//! Runs all checks and stores the result. A lease ensures that only one node runs them at a time.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use futures::future::join_all;
use sterna_node_api::finding::{Finding, State};
use sterna_storage_auxiliary::doctor::{
    Acceptance, DoctorStore, LastRun, OfNode, StoredFinding, SubjectFindings,
};
use sterna_storage_kv::Lease;
use sterna_storage_kv::lease::RENEW_INTERVAL;
use sterna_storage_types::{DomainName, Error, Live, Result, Timestamp, boxed};
use tokio::sync::watch;
use tokio::time::Instant;

use super::caa::DOCTOR_PARALLEL;
use super::checker::{CheckSettings, Checker};
use super::history::{self, Tally};

/// Number of domains or hosts in a page of stored findings. The findings of one domain or host may take
/// 100,000 octets.
pub const DOCTOR_PAGE_SUBJECTS: usize = 100;

/// The installation that a run checks.
#[boxed]
pub trait Installation: Send + Sync {
    /// Checks the server and its mail hosts. Also returns the ids of the findings that concern only this node.
    async fn check_server(&self, checker: &Checker) -> Result<(Vec<Finding>, HashSet<String>)>;

    /// Returns the names of all domains and domain aliases.
    async fn domain_names(&self) -> Result<Vec<DomainName>>;

    /// Checks a domain. Returns no findings if the domain has been deleted.
    async fn check_domain(&self, checker: &Checker, name: DomainName) -> Vec<Finding>;

    /// Sends each administrator one message with the changes that concern it.
    async fn report(&self, changes: &[ProblemChanges]) -> Result<()>;
}

/// The problems of one subject that have begun or ended.
pub struct ProblemChanges {
    /// The domain, mail host or server that was checked.
    pub subject: String,
    /// The domain whose administrators may read them. With `None`, only those of the server may.
    pub domain: Option<DomainName>,
    /// Problems that have lasted long enough for an alert, and are neither accepted nor reported.
    pub begun: Vec<StoredFinding>,
    /// Reported problems that are gone.
    pub ended: Vec<StoredFinding>,
}

/// The changes of a run. Their findings are stored after the report, so that an interrupted run loses none.
#[derive(Default)]
struct Unreported {
    changes: Vec<ProblemChanges>,
    /// For each of `changes`, the findings to store and the ids of outdated acceptances.
    results: Vec<(SubjectFindings, Vec<String>)>,
    /// The node with a problem that has not been checked for the longest time.
    next_node: Option<OfNode>,
}

/// What a run has found about one subject.
struct Checked<'a> {
    subject: &'a str,
    domain: Option<&'a DomainName>,
    found: &'a [Finding],
    /// The ids of the findings that concern only this node.
    of_node: &'a HashSet<String>,
}

/// Runs the checks and provides their stored results.
pub struct Doctor {
    store: DoctorStore,
    settings: Live<CheckSettings>,
    node: Option<u64>,
    /// Locked during a run.
    lease: tokio::sync::Mutex<Lease>,
    /// The cached tally, and the revision of the store at which it was computed.
    tally: parking_lot::Mutex<(Option<Bytes>, Tally)>,
}

#[boxed]
impl Doctor {
    /// Creates the doctor. `node` is the number of this node in its cluster. `is_alone` means that no other
    /// process uses the store.
    pub fn new(
        store: DoctorStore,
        settings: impl Into<Live<CheckSettings>>,
        node: Option<u64>,
        is_alone: bool,
    ) -> Arc<Self> {
        let lease = store.lease(node, is_alone).into();
        Arc::new(Self { store, settings: settings.into(), node, lease, tally: parking_lot::Mutex::default() })
    }

    /// Returns the store of results and acceptances. An acceptance records that an administrator has accepted
    /// a finding.
    pub fn store(&self) -> &DoctorStore {
        &self.store
    }

    /// Returns whether the next daily run is for another node, if that is running.
    pub(super) fn yields_after(&self, last: &LastRun) -> bool {
        last.next_node.is_some() && last.next_node != self.node
    }

    /// Returns a new checker with an empty DNS cache.
    pub fn checker(&self) -> Result<Checker> {
        Checker::new(&self.settings.load()).map_err(|error| Error::Unavailable(error.to_string().into()))
    }

    /// Returns the ids of the accepted findings.
    pub async fn accepted_ids(&self) -> Result<HashSet<String>> {
        Ok(self.store.acceptances().await?.into_iter().map(|one| one.id).collect())
    }

    /// Deletes the findings and acceptances of a deleted domain. If that fails, the next run deletes them.
    pub async fn forget(&self, name: &DomainName) {
        if let Err(error) = self.store.forget(name.as_str()).await {
            tracing::debug!(domain = %name, %error, "cannot delete the findings of a domain");
        }
    }

    /// Counts the stored findings.
    pub async fn tally(&self) -> Result<Tally> {
        let revision = self.store.revision().await?;
        let (counted, known) = self.tally.lock().clone();
        if counted == revision {
            return Ok(known);
        }
        let accepted = self.accepted_ids().await?;
        let mut tally = Tally::default();
        let count = |subject: SubjectFindings| {
            subject.findings.iter().for_each(|one| tally.add(one, accepted.contains(&one.id)));
        };
        self.each_subject(count).await?;
        *self.tally.lock() = (revision, tally);
        Ok(tally)
    }

    /// Runs all checks. `previous` is the last run that the caller has seen. If the store has a different
    /// last run, another run has finished in the meantime, and this call does nothing.
    ///
    /// `now` is the current wall-clock time; `progress` receives the number of domains checked. Fails with
    /// `Overloaded` while another run is in progress.
    pub async fn run(
        &self,
        installation: &dyn Installation,
        previous: Option<LastRun>,
        now: Timestamp,
        progress: watch::Sender<u64>,
    ) -> Result<()> {
        let busy = || Error::Overloaded("the checks are running already".into());
        let mut lease = self.lease.try_lock().map_err(|_| busy())?;
        if !lease.acquire(Instant::now).await? {
            return Err(busy());
        }
        let work = async {
            match self.store.last_run().await? == previous {
                true => self.check_all(installation, now, progress).await,
                false => Ok(()),
            }
        };
        let outcome = tokio::select! {
            outcome = work => outcome,
            error = keep(&mut lease) => Err(error),
        };
        // An error is ignored, because the lease expires by itself.
        let _ = lease.release().await;
        outcome
    }

    async fn check_all(
        &self,
        installation: &dyn Installation,
        started: Timestamp,
        progress: watch::Sender<u64>,
    ) -> Result<()> {
        let checker = self.checker()?;
        let started_in_store = self.store.now().await?;
        let accepted = self.store.acceptances().await?;
        // The checks of domains can add findings about hosts. So the hosts' findings are stored last,
        // together with the server's findings.
        let mut shared: BTreeMap<String, Vec<Finding>> = BTreeMap::new();
        let (of_server, of_node) = installation.check_server(&checker).await?;
        let of_node = &of_node;
        add_by_subject(&mut shared, of_server);
        let names = installation.domain_names().await?;
        let domains = names.len() as u64;
        let mut unreported = Unreported::default();
        let mut subjects: HashSet<String> = names.iter().map(ToString::to_string).collect();
        for batch in names.chunks(DOCTOR_PARALLEL) {
            let checks = join_all(batch.iter().map(|name| installation.check_domain(&checker, name.clone())));
            let results = checks.await;
            for (name, found) in batch.iter().zip(results) {
                let is_own =
                    |one: &Finding| one.subject == name.as_str() && !shared.contains_key(&one.subject);
                let (own, others): (Vec<_>, Vec<_>) = found.into_iter().partition(is_own);
                add_by_subject(&mut shared, others);
                if !own.is_empty() {
                    let checked =
                        Checked { subject: name.as_str(), domain: Some(name), found: &own, of_node };
                    self.record(checked, &accepted, &mut unreported).await?;
                }
                progress.send_modify(|done| *done += 1);
            }
        }
        for (subject, found) in &shared {
            self.record(Checked { subject, domain: None, found, of_node }, &accepted, &mut unreported)
                .await?;
        }
        subjects.extend(shared.into_keys());
        let mut known: BTreeSet<String> = accepted.iter().map(|one| one.subject.clone()).collect();
        self.each_subject(|stored| known.extend([stored.subject])).await?;
        known.retain(|subject| !subjects.contains(subject));
        for gone in &known {
            let checked = Checked { subject: gone, domain: None, found: &[], of_node };
            self.record(checked, &accepted, &mut unreported).await?;
        }
        let next_node = unreported.next_node.map(|of| of.node);
        self.report(installation, unreported).await?;
        for gone in &known {
            // The name of another node can still have problems.
            if self.store.findings(gone).await?.is_empty() {
                self.store.forget(gone).await?;
            }
        }
        self.store
            .finish(&LastRun { started, started_in_store, node: self.node, domains, next_node })
            .await?;
        let Tally { problems, unknown, accepted, alerts } = self.tally().await?;
        // Meaning: a [stored run](docs/admin/console.md#daily-run) of the checks.
        tracing::info!(domains, problems, unknown, accepted, alerts, "doctor finished");
        Ok(())
    }

    /// Stores the findings about a subject, or adds them to `unreported`. Logs each finding that has lasted long
    /// enough for an alert, unless an administrator has accepted that finding.
    async fn record(
        &self,
        checked: Checked<'_>,
        accepted: &[Acceptance],
        unreported: &mut Unreported,
    ) -> Result<()> {
        let Checked { subject, domain, found, of_node } = checked;
        let accepted: Vec<&Acceptance> = accepted.iter().filter(|one| one.subject == subject).collect();
        let mut earlier = self.store.findings(subject).await?;
        // An accepted problem must not keep the next one of its check from being reported.
        earlier.iter_mut().for_each(|one| one.is_reported &= accepted.iter().all(|it| it.id != one.id));
        let mut findings = history::take_foreign(&mut earlier, found, self.node);
        let outdated = accepted
            .iter()
            .filter(|one| history::is_outdated(one, found) && findings.iter().all(|it| it.id != one.id));
        let outdated: Vec<String> = outdated.map(|one| one.id.clone()).collect();
        let mut merged = history::merge(&earlier, found);
        for one in merged.iter_mut().filter(|one| of_node.contains(&one.id)) {
            one.of_node = self.node.map(|node| OfNode { missed_runs: 0, node });
        }
        let ended = history::ended(earlier, &merged);
        findings.extend(merged);
        for one in findings.iter().filter(|one| accepted.iter().all(|it| it.id != one.id)) {
            let is_problem = State::named(&one.state) == State::Problem;
            unreported.next_node = unreported.next_node.max(one.of_node.filter(|_| is_problem));
        }
        let mut begun = Vec::new();
        for one in findings.iter().filter(|one| one.is_confirmed && accepted.iter().all(|it| it.id != one.id))
        {
            let id = &one.id;
            let check = &one.check;
            let state = &one.state;
            let text = &one.text;
            let cure = &one.cure;
            // Meaning: three runs of the [checks](docs/admin/console.md#daily-run) have had the same finding.
            // The fields `subject`, `check` and `text` describe it.
            // Remedy: do what `cure` says, or accept the finding by its `id`.
            tracing::warn!(id, subject, check, state, text, cure, "doctor finding persists");
            if !one.is_reported && State::named(state) == State::Problem {
                begun.push(one.clone());
            }
        }
        let result = SubjectFindings { subject: subject.to_owned(), findings };
        if begun.is_empty() && ended.is_empty() {
            return self.store.replace(result, &outdated).await;
        }
        unreported.changes.push(ProblemChanges {
            subject: subject.to_owned(),
            domain: domain.cloned(),
            begun,
            ended,
        });
        unreported.results.push((result, outdated));
        Ok(())
    }

    /// Reports the changes, and stores their findings. Alerts must not depend on mail, so a failed report ends no run.
    async fn report(&self, installation: &dyn Installation, unreported: Unreported) -> Result<()> {
        let Unreported { changes, results, .. } = unreported;
        if changes.is_empty() {
            return Ok(());
        }
        let sent = installation.report(&changes).await;
        if let Err(error) = &sent {
            // Meaning: the next run sends the new problems again, but not those that have ended.
            // Remedy: read `sterna doctor --last`.
            tracing::warn!(%error, "cannot send the problems of doctor to administrators");
        }
        for (change, (mut result, outdated)) in changes.iter().zip(results) {
            for one in &mut result.findings {
                one.is_reported |= sent.is_ok() && change.begun.iter().any(|new| new.id == one.id);
            }
            self.store.replace(result, &outdated).await?;
        }
        Ok(())
    }

    async fn each_subject(&self, mut visit: impl FnMut(SubjectFindings) + Send) -> Result<()> {
        let mut after: Option<String> = None;
        loop {
            let page = self.store.subjects(after.as_deref(), DOCTOR_PAGE_SUBJECTS).await?;
            let Some(last) = page.last() else { return Ok(()) };
            after = Some(last.subject.clone());
            page.into_iter().for_each(&mut visit);
        }
    }
}

/// Adds each finding to the list of its subject, and skips duplicates.
fn add_by_subject(subjects: &mut BTreeMap<String, Vec<Finding>>, found: Vec<Finding>) {
    for finding in found {
        let known = subjects.entry(finding.subject.clone()).or_default();
        if known.iter().all(|one| one.id != finding.id) {
            known.push(finding);
        }
    }
}

/// Keeps renewing the lease. Returns the error when a renewal fails.
async fn keep(lease: &mut Lease) -> Error {
    loop {
        tokio::time::sleep(RENEW_INTERVAL).await;
        match lease.acquire(Instant::now).await {
            Ok(true) => {}
            Ok(false) => return Error::Overloaded("another node has taken over the checks".into()),
            Err(error) => return error,
        }
    }
}
