//! Sends reports to other domains, once a day. All nodes store what they observe; the first node that checks
//! after midnight (UTC) sends the reports.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_checks::ObservedMessage;
use sterna_gateway_checks::dmarc::report_addresses::{mail_addresses, report_target};
use sterna_gateway_net::Drain;
use sterna_gateway_net::dns::{LookupError, Resolver};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_auxiliary::observations::{DueReport, ObservationStore, Observed};
use sterna_storage_directory::{Directory, Domain};
use sterna_storage_kv::Database;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_types::{Error, Result, Timestamp, boxed};

use super::address::{ADDRESS, is_report_address};
use super::compose::{self, ReportContext};
use super::observer::{Counted, ObservedConnection, Observer, Row};
use super::receive::receive;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::routes::Route;
use crate::deliver::{AutomaticMail, Deliverer, signatures};
use crate::dkim::SignerCache;

/// How often a node stores its observations, and looks for reports that are due. Observations are the results
/// that go into DMARC and TLS reports to other domains.
const OBSERVATIONS_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Maximum number of observations in one stored record. An observation takes at most 2 kB.
const OBSERVATION_ROWS: usize = 40;
/// Number of observation records that are stored in one transaction.
const OBSERVATIONS_BATCH: usize = 50;

/// Stores observations, and sends reports about them.
pub struct ReportSender {
    /// Counts what this node observes.
    pub observer: Observer,
    /// The metadata store, which all nodes share.
    pub database: Database,
    /// Looks up the addresses to which a domain wants its reports sent.
    pub resolver: Resolver,
    /// Provides the domain that sends the reports.
    pub directory: Directory,
    /// Queues the reports.
    pub deliverer: Deliverer,
}

/// Why a report was not sent.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error(transparent)]
    Storage(#[from] Error),
    #[error(transparent)]
    Lookup(#[from] LookupError),
    #[error("cannot compose the report: {0}")]
    Compose(#[from] std::io::Error),
}

/// The rounds of a sender.
struct Reporting {
    sender: ReportSender,
    drain: Drain,
}

#[boxed]
impl Work for Reporting {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let today = Timestamp::now().day();
        self.sender.store_or_lose(today).await;
        self.sender.send_due(today, &self.drain).await?;
        Ok(Outcome::CAUGHT_UP)
    }

    async fn last_round(&mut self) -> Result<()> {
        self.sender.store_or_lose(Timestamp::now().day()).await;
        Ok(())
    }
}

impl ReportSender {
    /// Returns the worker that stores observations, also at shutdown. It sends reports until `drain` starts.
    pub fn worker(self, drain: Drain) -> Worker {
        Worker::new("reports", OBSERVATIONS_INTERVAL, Box::new(Reporting { sender: self, drain }))
            .waiting_first()
            .finishing_round()
            // Meaning: DMARC and TLS reports are late.
            // Remedy: nothing, unless it repeats.
            .on_failure(FailureLog::Warn("cannot send reports to other domains, retrying later"))
    }

    async fn store_or_lose(&self, today: u32) {
        if let Err(error) = self.store_observations(today).await {
            // Meaning: the next DMARC and TLS reports are incomplete.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, "cannot store observations for reports to other domains, they are lost");
        }
    }

    async fn store_observations(&self, today: u32) -> Result<()> {
        self.store(Observed::Messages, today, self.observer.take_messages()).await?;
        self.store(Observed::Connections, today, self.observer.take_connections()).await
    }

    async fn store<T: Row>(
        &self,
        kind: Observed,
        today: u32,
        domains: Vec<(String, Vec<(T, u64)>)>,
    ) -> Result<()>
    where
        Counted<T>: Record,
    {
        let mut records: Vec<(String, Bytes)> = Vec::new();
        for (domain, rows) in domains {
            let parts = rows.chunks(OBSERVATION_ROWS).map(|rows| Counted::new(rows.to_vec()).encode());
            records.extend(parts.map(|record| (domain.clone(), record)));
        }
        for batch in records.chunks(OBSERVATIONS_BATCH) {
            self.observations().add(kind, today, batch).await?;
        }
        Ok(())
    }

    fn observations(&self) -> ObservationStore {
        ObservationStore::new(self.database.clone())
    }

    /// Sends all reports about past days.
    async fn send_due(&self, today: u32, drain: &Drain) -> Result<()> {
        for kind in [Observed::Messages, Observed::Connections] {
            let mut last = None;
            while let Some(due) = self.observations().next_due(kind, today, last.as_ref()).await? {
                let Some(author) = self.author().await? else { return Ok(()) };
                if drain.is_started() {
                    return Ok(());
                }
                if let Err(error) = self.send(kind, &author, &due).await {
                    tracing::info!(%error, domain = due.domain, "report to another domain not sent");
                }
                last = Some(due);
            }
        }
        Ok(())
    }

    /// Returns the domain that sends the reports, which is the default domain. Returns `None` if that domain
    /// has no active DKIM key, because reports must be signed (RFC 9990 §3.5.2, RFC 8460 §3).
    async fn author(&self) -> Result<Option<Arc<Domain>>> {
        let domain = match self.directory.settings().await?.default_domain {
            Some(id) => self.directory.domain_by_id(id).await?,
            None => None,
        };
        let signing = domain.filter(|domain| !domain.dkim.is_empty());
        if signing.is_none() {
            // Meaning: other domains get no DMARC and TLS reports.
            tracing::warn!("cannot send reports to other domains: set a default domain that has a DKIM key");
        }
        Ok(signing)
    }

    async fn send(
        &self,
        kind: Observed,
        author: &Arc<Domain>,
        due: &DueReport,
    ) -> std::result::Result<(), SendError> {
        let submitter = author.name.as_str();
        let domain = due.domain.as_str();
        let from = format!("{ADDRESS}@{submitter}");
        let contact = format!("postmaster@{submitter}");
        let context = ReportContext { submitter, contact: &contact, day: due.day, domain };
        // Do the DNS lookups first. Taking the observations removes them from the store, so a lookup that
        // failed afterwards would lose them.
        match kind {
            Observed::Messages => {
                let target = report_target(&self.resolver, domain).await?;
                let rows = compose::add_up(self.take::<ObservedMessage>(kind, due).await?);
                let Some(target) = target.filter(|_| !rows.is_empty()) else { return Ok(()) };
                let report = compose::dmarc(&context, &target.record, rows);
                for to in target.addresses {
                    let mut message = Vec::new();
                    let address = to.to_string();
                    report.write_rfc5322(submitter, &*from, [&*address].into_iter(), &mut message)?;
                    self.queue(author, &from, to, message).await?;
                }
            }
            Observed::Connections => {
                let addresses = self.tls_report_addresses(domain).await?;
                let rows = compose::add_up(self.take::<ObservedConnection>(kind, due).await?);
                if rows.is_empty() || addresses.is_empty() {
                    return Ok(());
                }
                let report = compose::tls(&context, rows);
                let file = compose::tls_file(&report)?;
                for to in addresses {
                    let mut message = Vec::new();
                    let address = to.to_string();
                    let to_all = [&*address].into_iter();
                    report.write_rfc5322_from_bytes(
                        domain,
                        submitter,
                        &*from,
                        to_all,
                        &file,
                        &mut message,
                    )?;
                    self.queue(author, &from, to, message).await?;
                }
            }
        }
        Ok(())
    }

    async fn take<T: Row>(&self, kind: Observed, due: &DueReport) -> Result<Vec<(T, u64)>>
    where
        Counted<T>: Record,
    {
        let records = self.observations().take(kind, due).await?;
        // A record that a newer release has written cannot be decoded, and is left out.
        let decoded = records.into_iter().filter_map(|record| Counted::<T>::decode(&record).ok());
        Ok(decoded.flat_map(Counted::into_rows).collect())
    }

    /// Returns the addresses that a domain names for TLS reports (RFC 8460 §3).
    async fn tls_report_addresses(&self, domain: &str) -> std::result::Result<Vec<SmtpAddress>, LookupError> {
        let mut records = self.resolver.txt(&format!("_smtp._tls.{domain}")).await?;
        records.retain(|text| text.starts_with(b"v=TLSRPTv1"));
        let [only] = records.as_slice() else { return Ok(Vec::new()) };
        Ok(mail_addresses(only))
    }

    async fn queue(&self, author: &Arc<Domain>, from: &str, to: SmtpAddress, message: Vec<u8>) -> Result<()> {
        let message = Bytes::from(message);
        let address = to.to_string();
        let own = match to.address().filter(|_| is_report_address(to.local_part())) {
            Some(address) => self.directory.domain(address.domain()).await?,
            None => None,
        };
        let signers = SignerCache::default();
        let mail = AutomaticMail {
            answers_confirmed: false,
            route: Route::new(DeliveryPath::Report),
            sender: from.parse().ok(),
            to,
            message: message.clone(),
            signatures: signatures::sign(&self.directory, &signers, &author.name, message.clone()).await?,
            body_domain: author.id,
            written: Timestamp::now(),
        };
        match mail.queue(&self.deliverer, &self.directory).await? {
            Some(id) => tracing::info!(%id, to = address, "report to another domain queued"),
            // The report is addressed to the report address of a local domain, so it is stored directly.
            None if let Some(own) = own => {
                if let Err(error) = receive(&self.database, &self.directory, own.id, message).await {
                    tracing::info!(?error, to = address, "report not stored");
                }
            }
            None => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use sterna_gateway_checks::Disposition;
    use sterna_gateway_net::dns::test_names::TestNames;
    use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
    use sterna_storage_directory::{DkimAlgorithm, NewDomain};
    use sterna_storage_kv::MemoryEngine;
    use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
    use sterna_storage_mail::queue::{Queue, QueueConfig};
    use sterna_storage_types::Secret;

    use super::*;
    use crate::deliver::{DelivererParts, Envelope};
    use crate::dkim;
    use crate::reports::{AppliedTlsPolicy, ConnectionDetails, Content, attachment, parse};
    use crate::trace::Trace;

    /// 2 January 1970, far from the store clock.
    const DAY: u32 = 1;

    fn assert_file_has(message: &[u8], texts: &[&str]) {
        let file = String::from_utf8(attachment::files(message).expect("small").remove(0)).expect("text");
        assert!(texts.iter().all(|text| file.contains(text)) && !file.contains("null"), "{file}");
    }

    #[tokio::test]
    async fn observations_are_reported_once_after_their_day() {
        let folder = tempfile::tempdir().expect("a folder");
        let database = Database::new(MemoryEngine::new());
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let key = Secret::new([1; 32]);
        let bodies = BodyStore::open(database.clone(), objects, key, BodyStoreConfig::default()).await;
        let bodies = bodies.expect("opens");
        let queue = Queue::open(database.clone(), bodies.clone(), QueueConfig::default()).await;
        let queue = queue.expect("opens");
        let directory = Directory::open(database.clone()).await.expect("opens");
        let key = dkim::generate("s1", DkimAlgorithm::Ed25519Sha256, Timestamp::now()).expect("a key");
        let domain = NewDomain { dkim: vec![key], ..NewDomain::named("us.example".parse().expect("a name")) };
        directory.create_domain(domain).await.expect("made");
        let resolver = TestNames::with_texts(&[
            ("_dmarc.far.example", "v=DMARC1; p=reject; rua=mailto:dmarc@far.example"),
            ("_smtp._tls.far.example", "v=TLSRPTv1; rua=mailto:tls@far.example"),
        ]);
        let sender = ReportSender {
            observer: Observer::new(),
            database: database.clone(),
            resolver: resolver.await,
            directory,
            deliverer: Deliverer::new(DelivererParts {
                database: database.clone(),
                bodies: bodies.clone(),
                mail: MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default()),
                queue: queue.clone(),
                drain: Drain::new(),
                trace: Trace::default(),
            }),
        };
        for _ in 0..2 {
            let observed = ObservedMessage {
                source: "192.0.2.7".parse().expect("an address"),
                author: "far.example".into(),
                sender: "bounces.far.example".into(),
                spf: "fail".into(),
                spf_aligned: false,
                dkim_aligned: false,
                signatures: vec![("far.example".into(), "s1".into(), "fail".into())],
                disposition: Disposition::Quarantined,
                is_overridden: true,
            };
            sender.observer.message("far.example", observed);
            let observed = ObservedConnection {
                policy: AppliedTlsPolicy::MtaSts,
                host: "mx.far.example".into(),
                failure: Some("certificate-expired".into()),
                details: ConnectionDetails {
                    policy_lines: vec!["mx: *.far.example".into()],
                    source: Some([192, 0, 2, 1].into()),
                    destination: None,
                },
            };
            sender.observer.connection("far.example", observed);
            // Store after each observation, to simulate two nodes.
            sender.store_observations(DAY).await.expect("stored");
        }
        let drain = Drain::new();
        sender.send_due(DAY, &drain).await.expect("nothing is due");
        assert!(queue.list(None, 10).await.expect("lists").is_empty());
        sender.send_due(DAY + 1, &drain).await.expect("sent");
        sender.send_due(DAY + 1, &drain).await.expect("nothing is left");

        let mut found = Vec::new();
        for listed in queue.list(None, 10).await.expect("lists") {
            let envelope = Envelope::decode(&listed.entry.payload).expect("an envelope");
            assert_eq!(envelope.logged_sender(), "sterna-reports@us.example");
            assert!(envelope.added_header.contains("d=us.example"), "{}", envelope.added_header);
            let reader = bodies.open_body(listed.entry.body).await.expect("a body");
            let message = reader.read_all(0..reader.len()).await.expect("reads");
            let report = match parse(&message).remove(0).content {
                Content::Dmarc(report) => {
                    assert_file_has(&message, &["<begin>86400</begin>", "<p>reject</p>"]);
                    let row = &report.rows[0];
                    assert_eq!((row.messages, row.disposition), (2, Disposition::Quarantined));
                    report.reporter
                }
                Content::Tls(report) => {
                    assert_file_has(
                        &message,
                        &["1970-01-02T", "[\"mx: *.far.example", "[\"*.far.example", "192.0.2.1"],
                    );
                    let failure = &report.failures[0];
                    assert_eq!((failure.result.as_str(), failure.sessions), ("certificate-expired", 2));
                    report.reporter
                }
            };
            found.push((envelope.recipients[0].address.to_string(), report));
        }
        found.sort();
        let expected =
            ["dmarc@far.example", "tls@far.example"].map(|to| (to.to_owned(), "us.example".to_owned()));
        assert_eq!(found, expected);
    }
}
