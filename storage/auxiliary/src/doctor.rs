//! Results of the last `sterna doctor` run on the server, and the findings that administrators have accepted.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Fates, Text, presets};
use sterna_storage_kv::{Database, KeyRange, Lease, RangeOptions, Transaction, VALUE_OCTETS, fates, tables};
use sterna_storage_types::{Error, Result, Timestamp, boxed};

/// Maximum number of accepted findings of `sterna doctor`. One transaction reads all of them.
///
/// Past the limit: no further finding of `sterna doctor` can be accepted: `413`.
const ACCEPTED_FINDINGS: usize = 5_000;

const RESULTS: Fates = fates! { merge: Dropped("the next run checks everything again"), ..presets::INTERNAL };

tables! {
    /// The last run that has finished.
    pub(crate) LAST_DOCTOR_RUN: LastRun {
        key: [b"us"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..RESULTS
    }
    /// The findings about a domain, a mail host or the server. Those of a domain are deleted with it.
    pub(crate) FINDINGS: FindingsRecord {
        key: [b"uf", subject: Text],
        database: Mail, stripe: Subspace, owner: Installation,
        ..RESULTS
    }
    /// The acceptance of a finding. It is deleted with its finding.
    pub(crate) ACCEPTANCES: Acceptance {
        key: [b"ua", id: Text],
        database: Mail, stripe: Subspace, owner: Installation,
        merge: Dropped("the finding shows as a problem again"), export: Dropped("it is no setting of the directory"),
        ..presets::INTERNAL
    }
    /// Random octets that change with each finished run and each acceptance.
    pub(crate) FINDINGS_REVISION: Bytes {
        key: [b"ur"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The lease of the node that runs the checks.
    pub(crate) DOCTOR_LEASE: Bytes {
        key: [b"uh"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
}

/// The last run that has finished.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastRun {
    /// When it started, by the wall clock.
    pub started: Timestamp,
    /// When it started, by the store clock.
    pub started_in_store: Timestamp,
    /// The node that ran it; `None` outside a cluster.
    pub node: Option<u64>,
    /// Number of domains and alias domains that the run checked.
    pub domains: u64,
    /// The node that goes first for the next daily run, because only it can check one of the problems.
    #[serde(default)]
    pub next_node: Option<u64>,
}

/// The findings about one subject: a domain, a mail host or the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubjectFindings {
    /// The domain, mail host or server that was checked.
    pub subject: String,
    /// The results of its checks.
    pub findings: Vec<StoredFinding>,
}

/// The result of one check, with its history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredFinding {
    /// Identifies the finding. A check that gives the same result in a later run gets the same id.
    pub id: String,
    /// What was checked.
    pub check: String,
    /// The outcome of the check, as the admin API names it.
    pub state: String,
    /// What was found.
    pub text: String,
    /// How to fix the problem.
    pub cure: String,
    /// Number of runs in a row with this result.
    pub runs: u32,
    /// Whether the finding has persisted long enough for an alert.
    pub is_confirmed: bool,
    /// The texts in a form that can be translated, as JSON; empty if an earlier release has stored them.
    #[serde(skip)]
    pub phrases: String,
    /// Whether the administrators have been sent this problem.
    #[serde(skip)]
    pub is_reported: bool,
    /// Set if the finding concerns only one node of a cluster.
    #[serde(skip)]
    pub of_node: Option<OfNode>,
}

/// The node that a finding concerns. This type is stored, so it must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OfNode {
    /// Number of runs that other nodes have made since it was found.
    pub missed_runs: u32,
    /// The node's number.
    pub node: u64,
}

/// The stored form of [`SubjectFindings`].
#[derive(Serialize, Deserialize)]
pub(crate) struct FindingsRecord {
    subject: String,
    findings: Vec<StoredFinding>,
    /// The `phrases` of each finding. They are a list of their own, because nested structs cannot change.
    #[serde(default)]
    phrases: Vec<String>,
    /// The `is_reported` of each finding.
    #[serde(default)]
    reported: Vec<bool>,
    /// The `of_node` of each finding.
    #[serde(default)]
    nodes: Vec<Option<OfNode>>,
}

impl From<FindingsRecord> for SubjectFindings {
    fn from(FindingsRecord { subject, mut findings, phrases, reported, nodes }: FindingsRecord) -> Self {
        findings.iter_mut().zip(phrases).for_each(|(finding, phrases)| finding.phrases = phrases);
        findings
            .iter_mut()
            .zip(reported)
            .for_each(|(finding, is_reported)| finding.is_reported = is_reported);
        findings.iter_mut().zip(nodes).for_each(|(finding, of_node)| finding.of_node = of_node);
        Self { subject, findings }
    }
}

/// An administrator's acceptance of a finding. An accepted finding no longer counts as a problem.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acceptance {
    /// Id of the finding.
    pub id: String,
    /// The domain or host that the finding concerns.
    pub subject: String,
    /// What was checked.
    pub check: String,
    /// The administrator's reason; may be empty.
    pub note: String,
}

impl Record for LastRun {
    const VERSION: u8 = 1;
}

impl Record for FindingsRecord {
    const VERSION: u8 = 1;
}

impl Record for Acceptance {
    const VERSION: u8 = 1;
}

/// Results and acceptances, shared by all nodes. Cheap to clone.
#[derive(Clone)]
pub struct DoctorStore {
    database: Database,
}

#[boxed]
impl DoctorStore {
    /// Creates a handle on the results in this database.
    pub fn new(database: Database) -> Self {
        Self { database }
    }

    /// Returns the time of the store clock.
    pub async fn now(&self) -> Result<Timestamp> {
        self.database.now().await
    }

    /// Returns a handle to the lease that decides which node runs the checks. For the arguments, see
    /// [`Lease::new`].
    pub fn lease(&self, node_id: Option<u64>, single_node: bool) -> Lease {
        Lease::new(self.database.clone(), DOCTOR_LEASE.key(), node_id, single_node)
    }

    /// Returns the last run, or `None` if no run has finished yet.
    pub async fn last_run(&self) -> Result<Option<LastRun>> {
        LAST_DOCTOR_RUN.at().get_snapshot(&mut self.database.begin()).await
    }

    /// Returns an opaque value that changes when a run finishes, a subject is deleted, or the acceptances
    /// change.
    pub async fn revision(&self) -> Result<Option<Bytes>> {
        FINDINGS_REVISION.at().get_snapshot(&mut self.database.begin()).await
    }

    /// Records that a run has stored all its findings.
    pub async fn finish(&self, run: &LastRun) -> Result<()> {
        let finish = async |tx: &mut Transaction| {
            LAST_DOCTOR_RUN.at().set(tx, run);
            revise(tx);
            Ok(())
        };
        self.database.run_idempotent(finish).await
    }

    /// Returns the findings about a subject.
    pub async fn findings(&self, subject: &str) -> Result<Vec<StoredFinding>> {
        let stored = FINDINGS.at(subject).get_snapshot(&mut self.database.begin()).await?;
        Ok(stored.map(|stored| SubjectFindings::from(stored).findings).unwrap_or_default())
    }

    /// Returns the findings of up to `limit` subjects, ordered by subject name.
    pub async fn subjects(&self, after: Option<&str>, limit: usize) -> Result<Vec<SubjectFindings>> {
        let pairs = self.first(FINDINGS.after(after), limit).await?;
        Ok(FINDINGS.values(&pairs)?.into_iter().map(Into::into).collect())
    }

    /// Replaces the findings about a subject, and deletes the acceptances listed in `outdated`. If the
    /// record would exceed `VALUE_OCTETS`, phrases and then findings are dropped from the end.
    pub async fn replace(&self, found: SubjectFindings, outdated: &[String]) -> Result<()> {
        let phrases = found.findings.iter().map(|finding| finding.phrases.clone()).collect();
        let reported = found.findings.iter().map(|finding| finding.is_reported).collect();
        let nodes = found.findings.iter().map(|finding| finding.of_node).collect();
        let mut found =
            FindingsRecord { subject: found.subject, findings: found.findings, phrases, reported, nodes };
        let mut value = found.encode();
        while value.len() > VALUE_OCTETS && (found.phrases.pop().is_some() || found.findings.pop().is_some())
        {
            value = found.encode();
        }
        let replace = async |tx: &mut Transaction| {
            tx.set(FINDINGS.key(&found.subject), value.clone());
            outdated.iter().for_each(|id| ACCEPTANCES.at(id.as_str()).clear(tx));
            Ok(())
        };
        self.database.run_idempotent(replace).await
    }

    /// Deletes the findings and acceptances of a subject.
    pub async fn forget(&self, subject: &str) -> Result<()> {
        let mut accepted = self.acceptances().await?;
        accepted.retain(|one| one.subject == subject);
        let forget = async |tx: &mut Transaction| {
            FINDINGS.at(subject).clear(tx);
            accepted.iter().for_each(|one| ACCEPTANCES.at(&one.id).clear(tx));
            revise(tx);
            Ok(())
        };
        self.database.run_idempotent(forget).await
    }

    /// Returns all acceptances, in the order of their ids.
    pub async fn acceptances(&self) -> Result<Vec<Acceptance>> {
        ACCEPTANCES.values(&self.first(ACCEPTANCES.all(), ACCEPTED_FINDINGS).await?)
    }

    /// Stores an acceptance, or replaces the acceptance with the same id. Fails with `TooLarge` if the number
    /// of acceptances would exceed `ACCEPTED_FINDINGS`.
    pub async fn accept(&self, acceptance: &Acceptance) -> Result<()> {
        let accept = async |tx: &mut Transaction| {
            let own = ACCEPTANCES.key(&acceptance.id);
            let all = tx.range(ACCEPTANCES.all(), RangeOptions::default()).collect().await?;
            if all.iter().filter(|(key, _)| *key != own).count() >= ACCEPTED_FINDINGS {
                let text = format!("at most {} findings can be accepted", ACCEPTED_FINDINGS);
                return Err(Error::TooLarge(text.into()));
            }
            tx.set(own, acceptance.encode());
            revise(tx);
            Ok(())
        };
        self.database.run_idempotent(accept).await
    }

    /// Deletes an acceptance. Fails with `NotFound` if there is none with this id.
    pub async fn reopen(&self, id: &str) -> Result<()> {
        if ACCEPTANCES.at(id).get_snapshot(&mut self.database.begin()).await?.is_none() {
            return Err(Error::NotFound(format!("accepted finding {id}").into()));
        }
        let reopen = async |tx: &mut Transaction| {
            ACCEPTANCES.at(id).clear(tx);
            revise(tx);
            Ok(())
        };
        self.database.run_idempotent(reopen).await
    }

    async fn first(&self, range: KeyRange, limit: usize) -> Result<Vec<(Bytes, Bytes)>> {
        let options = RangeOptions { limit: Some(limit), ..RangeOptions::SNAPSHOT };
        self.database.begin().range(range, options).collect().await
    }
}

fn revise(tx: &mut Transaction) {
    tx.set(FINDINGS_REVISION.key(), rand::random::<[u8; 16]>().to_vec());
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::MemoryEngine;

    use super::*;

    fn acceptance(number: usize) -> Acceptance {
        let subject = format!("d{}.example", number % 2);
        Acceptance { id: number.to_string(), subject, check: "MX".into(), note: String::new() }
    }

    #[tokio::test]
    async fn acceptances_are_limited_and_go_with_subject() {
        let database = Database::new(MemoryEngine::new());
        let fill = async |tx: &mut Transaction| {
            for one in (0..ACCEPTED_FINDINGS).map(acceptance) {
                ACCEPTANCES.at(&one.id).set(tx, &one);
            }
            Ok(())
        };
        database.run(fill).await.expect("stored");
        let store = DoctorStore::new(database);
        let further = acceptance(ACCEPTED_FINDINGS);
        assert!(matches!(store.accept(&further).await, Err(Error::TooLarge(_))));
        store.accept(&acceptance(7)).await.expect("replaced");
        store.forget("d1.example").await.expect("deleted");
        let left = store.acceptances().await.expect("read");
        assert_eq!(left.len(), ACCEPTED_FINDINGS / 2);
        assert!(left.iter().all(|one| one.subject == "d0.example"));
        store.accept(&further).await.expect("stored");
    }

    #[tokio::test]
    async fn findings_beyond_one_value_are_left_out() {
        let store = DoctorStore::new(Database::new(MemoryEngine::new()));
        let finding = |number: u32| StoredFinding {
            id: number.to_string(),
            check: "MX".into(),
            state: "problem".into(),
            text: "x".repeat(VALUE_OCTETS * 2 / 5),
            cure: String::new(),
            runs: 1,
            is_confirmed: false,
            phrases: String::new(),
            is_reported: false,
            of_node: None,
        };
        let found = SubjectFindings { subject: "a.example".into(), findings: (0..4).map(finding).collect() };
        store.replace(found, &[]).await.expect("stored");
        assert!(store.findings("a.example").await.expect("read") == [finding(0), finding(1)]);
    }
}
