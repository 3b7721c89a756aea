//! A test server that keeps its data in a temporary folder. It has two domains with accounts, and runs the
//! three inbound roles (MX, submission, LMTP) on free loopback ports. The SMTP client in this file shares no
//! parser with the server.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use sterna_gateway_checks::filters::FiltersConfig;
use sterna_gateway_checks::filters::milter::Milters;
use sterna_gateway_checks::{Judge, PolicyConfig};
use sterna_gateway_delivery::deliver::{Deliverer, DelivererParts};
use sterna_gateway_delivery::dkim;
use sterna_gateway_delivery::inbound::mx::{self, Mx};
use sterna_gateway_delivery::inbound::probing_limit::ProbingLimit;
use sterna_gateway_delivery::inbound::rate_limits::RateLimits;
use sterna_gateway_delivery::inbound::recipients::RecipientResolver;
use sterna_gateway_delivery::inbound::submission::{self, Submission};
use sterna_gateway_delivery::reports::Observer;
use sterna_gateway_delivery::scripts::MailFilter;
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_login::sasl::Mechanisms;
use sterna_gateway_login::{Authenticator, LoginConfig};
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::dns::{DnsConfig, Resolver};
use sterna_gateway_net::{ConnectionLimits, Drain, Listener, ServerTls, TlsMode, crypto_provider};
use sterna_gateway_smtp::FailedHandshakes;
use sterna_gateway_smtp::driver::ServerContext;
use sterna_gateway_smtp::session::{COMMAND_TIMEOUT, Config, Role};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::{Account, Alias, Directory, DkimAlgorithm, NewAccount, NewDomain};
use sterna_storage_kv::local::{LocalConfig, LocalEngine};
use sterna_storage_kv::{Database, Engine};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_types::{Address, Live, Secret, Timestamp};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Timeout for every wait in these tests.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
pub(crate) const PASSWORD: &str = "correct horse";

pub(crate) struct TestServer {
    pub(crate) database: Database,
    pub(crate) directory: Directory,
    pub(crate) mail: MailStore,
    pub(crate) queue: Queue,
    pub(crate) bodies: BodyStore,
    pub(crate) drain: Drain,
    pub(crate) filter: MailFilter,
    pub(crate) mx: SocketAddr,
    pub(crate) lmtp: SocketAddr,
    pub(crate) submissions: SocketAddr,
    pub(crate) submission: SocketAddr,
    pub(crate) connector: TlsConnector,
    _folder: tempfile::TempDir,
}

pub(crate) fn address(text: &str) -> Address {
    text.parse().expect("an address")
}

impl TestServer {
    pub(crate) async fn new() -> Self {
        Self::with_budget(64 << 20).await
    }

    pub(crate) async fn with_budget(budget_octets: usize) -> Self {
        let unchecked_networks = Some(vec!["127.0.0.0/8".parse().expect("a network")]);
        Self::with(
            budget_octets,
            DnsConfig::default(),
            PolicyConfig { unchecked_networks, ..PolicyConfig::default() },
        )
        .await
    }

    pub(crate) async fn with(budget_octets: usize, dns: DnsConfig, policy: PolicyConfig) -> Self {
        Box::pin(Self::on(None, budget_octets, dns, policy)).await
    }

    /// Starts a server on this engine, or else on one in its folder.
    pub(crate) async fn on(
        engine: Option<Arc<dyn Engine>>,
        budget_octets: usize,
        dns: DnsConfig,
        policy: PolicyConfig,
    ) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let config = LocalConfig {
            path: folder.path().join("kv"),
            log_segment_octets: 4 << 20,
            ..LocalConfig::default()
        };
        let database = match engine {
            Some(engine) => Database::new(engine),
            None => Database::new(LocalEngine::open(config).await.expect("opens")),
        };
        let objects = BodyStore::local_folder(folder.path().join("bodies")).await.expect("a folder");
        let key = Secret::new([7; 32]);
        let bodies =
            BodyStore::open(database.clone(), objects, key, BodyStoreConfig::default()).await.expect("opens");
        let mail = MailStore::new(
            database.clone(),
            bodies.clone(),
            MailStoreConfig { single_node: true, ..MailStoreConfig::default() },
        );
        let queue_config = QueueConfig { single_node: true, ..QueueConfig::default() };
        let queue = Queue::open(database.clone(), bodies.clone(), queue_config).await.expect("opens");
        let directory = Directory::open(database.clone()).await.expect("opens");
        let login = LoginConfig { hash_memory_kib: 64, hash_passes: 1, ..LoginConfig::default() };
        let authenticator = Authenticator::new(directory.clone(), &login).expect("valid costs");
        people(&directory, &mail, &authenticator).await;

        let drain = Drain::new();
        let deliverer = Deliverer::new(DelivererParts {
            database: database.clone(),
            bodies: bodies.clone(),
            mail: mail.clone(),
            queue: queue.clone(),
            drain: drain.clone(),
            trace: Trace::default(),
        });
        let recipients = RecipientResolver::new(
            directory.clone(),
            mail.clone(),
            "mail.a.example".parse().expect("a name"),
        );
        let host = "mail.a.example".parse().expect("a name");
        let filter = MailFilter::new(directory.clone(), mail.clone(), deliverer.clone(), host);
        let resolver = Resolver::new(&dns).expect("a resolver");
        let names = vec!["mail.a.example".parse().expect("a name")];
        let judge = Judge::new(resolver, directory.clone(), policy, &FiltersConfig::default(), names);
        let probing = ProbingLimit::new(0);
        let mx = Live::new(Mx {
            recipients: recipients.clone(),
            acceptor: deliverer.clone().into(),
            judge: judge.clone(),
            probing,
            rates: RateLimits::new(Live::default()),
            observer: Observer::default(),
            milters: Milters::default(),
        });
        let signers = Arc::new(dkim::SignerCache::default());
        let submission = Live::new(Submission {
            devices: Default::default(),
            may_send_meetings: None,
            intake: None,
            judge,
            milters: Milters::default(),
            authenticator,
            recipients,
            acceptor: deliverer.into(),
            signers,
            recipients_per_day: 2000,
            resent_mail: sterna_gateway_checks::ResentAction::Sender,
        });

        let (tls, connector) = certificate();
        let budget = Budget::new(budget_octets);
        let service = |role| ServerContext {
            config: Live::new(Config {
                role,
                host_name: "mail.a.example".into(),
                message_octets: 10 << 20,
                recipients: 100,
                starttls: true,
                mechanisms: Mechanisms::PASSWORDS,
                trusted_networks: Vec::new(),
                command_timeout: COMMAND_TIMEOUT,
                reply_timeout: COMMAND_TIMEOUT,
            }),
            tls: Some(tls.clone()),
            failed_handshakes: FailedHandshakes::default(),
            budget: budget.clone(),
            drain: drain.clone(),
        };
        let mx_port = |role| {
            let service = service(role);
            let mx = mx.clone();
            listen(TlsMode::Plain, &drain, move |connection| {
                mx::serve(service.clone(), mx.clone(), connection)
            })
        };
        let submission_port = |mode| {
            let service = service(Role::Submission);
            let shared = submission.clone();
            listen(mode, &drain, move |connection| {
                submission::serve(service.clone(), shared.clone(), connection)
            })
        };
        Self {
            database,
            mx: mx_port(Role::Mx),
            lmtp: mx_port(Role::Lmtp),
            submission: submission_port(TlsMode::Plain),
            submissions: submission_port(TlsMode::ImplicitTls(tls.clone())),
            directory,
            mail,
            queue,
            bodies,
            drain,
            filter,
            connector,
            _folder: folder,
        }
    }

    pub(crate) async fn account(&self, text: &str) -> Arc<Account> {
        self.directory.account_by_login(text).await.expect("readable").expect("an account")
    }

    /// Returns the messages in an account's INBOX, oldest first.
    pub(crate) async fn inbox(&self, account: &str) -> Vec<String> {
        let account = self.account(account).await.id;
        let inbox = self.mail.mailbox(account, &"INBOX".parse().expect("a name")).await.expect("an inbox");
        let view = self.mail.open(account, inbox.id).await.expect("opens");
        let snapshot = view.refresh().await.expect("current");
        let mut messages = Vec::new();
        for sequence in 1..=snapshot.len() {
            let uid = snapshot.by_sequence(sequence).expect("there").uid;
            let record = self.mail.record(account, inbox.id, uid).await.expect("a record");
            let reader = self.mail.read(&record).await.expect("a body");
            let octets = reader.read_all(0..reader.len()).await.expect("readable");
            messages.push(String::from_utf8(octets.to_vec()).expect("text"));
        }
        messages
    }

    pub(crate) async fn connect(&self, to: SocketAddr) -> Client {
        let stream = TcpStream::connect(to).await.expect("listening");
        if to == self.submissions {
            return Client::new(Box::new(self.handshake(stream).await));
        }
        Client::new(Box::new(stream))
    }

    /// Sends STARTTLS with a pipelined command, which the server must discard.
    pub(crate) async fn start_tls(&self, mut client: Client) -> Client {
        client.send("STARTTLS\r\nEHLO injected.example\r\n").await;
        let reply = client.reply().await;
        assert!(reply.starts_with("220 2.0.0"), "{reply}");
        Client::new(Box::new(self.handshake(client.stream.into_inner()).await))
    }

    async fn handshake<S: Duplex + 'static>(&self, stream: S) -> TlsStream<S> {
        let name = ServerName::try_from("mail.a.example").expect("a name");
        self.connector.connect(name, stream).await.expect("a handshake")
    }

    /// Shuts the server down. When this returns, all background deliveries are complete.
    pub(crate) async fn shut_down(&self) {
        assert!(self.drain.shut_down(TIMEOUT).await, "all sessions and deliveries end before the timeout");
    }
}

async fn people(directory: &Directory, mail: &MailStore, authenticator: &Authenticator) {
    let key = dkim::generate("s1", DkimAlgorithm::Ed25519Sha256, Timestamp::now()).expect("a key");
    for name in ["a.example", "b.example"] {
        let new = NewDomain { dkim: vec![key.clone()], ..NewDomain::named(name.parse().expect("a name")) };
        directory.create_domain(new).await.expect("a domain");
    }
    let hash = authenticator.passwords().hash(PASSWORD).await.expect("a hash");
    for (text, quota_octets) in [
        ("ann@a.example", None),
        ("bob@a.example", None),
        ("eve@b.example", None),
        ("zoe@b.example", None),
        ("full@a.example", Some(10)),
    ] {
        let new =
            NewAccount { password_hash: Some(hash.clone()), quota_octets, ..NewAccount::at(address(text)) };
        let made = directory.create_account(new, |id, domain| mail.init_account(id, domain)).await;
        made.expect("an account");
    }
    let alias = |from, to: &[&str]| Alias::new(address(from), to.iter().map(|to| address(to)).collect());
    let all = ["ann@a.example", "bob@a.example", "eve@b.example"];
    directory.create_alias(&alias("all@a.example", &all)).await.expect("an alias");
    directory.create_alias(&alias("out@a.example", &["far@away.example"])).await.expect("an alias");
    directory
        .update_settings(|settings| settings.postmaster = Some(address("ann@a.example")))
        .await
        .expect("settings");
}

fn certificate() -> (ServerTls, TlsConnector) {
    let made = rcgen::generate_simple_self_signed(vec!["mail.a.example".to_owned()]).expect("self-signed");
    let chain = made.cert.pem();
    let key = made.signing_key.serialize_pem();
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(chain.as_bytes()).expect("PEM")).expect("a root");
    let config = rustls::ClientConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let tls = ServerTls::from_pem(chain.as_bytes(), key.as_bytes()).expect("valid");
    (tls, TlsConnector::from(Arc::new(config)))
}

fn listen<H, F>(mode: TlsMode, drain: &Drain, handler: H) -> SocketAddr
where
    H: Fn(sterna_gateway_net::Connection) -> F + Send + Sync + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    let any = "127.0.0.1:0".parse().expect("an address");
    let listener =
        Listener::bind(any, mode, ConnectionLimits::new(100, 100), b"421 busy\r\n").expect("a free port");
    let address = listener.local_address().expect("bound");
    tokio::spawn(listener.serve(drain.clone(), handler));
    address
}

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

/// SMTP client that sends lines and reads replies.
pub(crate) struct Client {
    stream: BufReader<Box<dyn Duplex>>,
}

impl Client {
    pub(crate) fn new(stream: Box<dyn Duplex>) -> Self {
        Self { stream: BufReader::new(stream) }
    }

    pub(crate) async fn send(&mut self, text: &str) {
        self.stream.write_all(text.as_bytes()).await.expect("writable");
        self.stream.flush().await.expect("writable");
    }

    /// Returns the last line of the next reply; empty at the end of the stream.
    pub(crate) async fn reply(&mut self) -> String {
        self.reply_lines().await.pop().unwrap_or_default()
    }

    /// Returns all lines of the next reply, or none if the server closes the connection.
    pub(crate) async fn reply_lines(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        loop {
            let mut line = String::new();
            let read = tokio::time::timeout(TIMEOUT, self.stream.read_line(&mut line)).await;
            if read.expect("a reply before the timeout").expect("readable") == 0 {
                return Vec::new();
            }
            lines.push(line.trim_end().to_owned());
            if line.as_bytes().get(3) != Some(&b'-') {
                return lines;
            }
        }
    }

    /// Sends a line and checks how its reply begins.
    pub(crate) async fn ask(&mut self, line: &str, expected: &str) -> String {
        self.send(&format!("{line}\r\n")).await;
        let reply = self.reply().await;
        assert!(reply.starts_with(expected), "{line}: {reply}, expected {expected}");
        reply
    }

    /// Reads the greeting and sends the client's name.
    pub(crate) async fn hello(&mut self, verb: &str) {
        let greeting = self.reply().await;
        assert!(greeting.starts_with("220 mail.a.example"), "{greeting}");
        self.ask(&format!("{verb} client.example"), "250").await;
    }

    pub(crate) async fn log_in(&mut self, login: &str) {
        use base64::Engine as _;
        let plain = format!("\0{login}\0{PASSWORD}");
        let encoded = base64::engine::general_purpose::STANDARD.encode(plain);
        self.ask(&format!("AUTH PLAIN {encoded}"), "235").await;
    }

    /// Sends a whole message; returns the final reply.
    pub(crate) async fn mail(&mut self, from: &str, to: &[&str], message: &str) -> String {
        self.ask(&format!("MAIL FROM:<{from}>"), "250 2.1.0").await;
        for to in to {
            self.ask(&format!("RCPT TO:<{to}>"), "250 2.1.5").await;
        }
        self.ask("DATA", "354").await;
        self.send(&format!("{message}\r\n.\r\n")).await;
        self.reply().await
    }
}
