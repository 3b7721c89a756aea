//! A node with IMAP on a real port, and a client that reads and writes lines.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use sterna_gateway_login::{Authenticator, LoginConfig};
use sterna_gateway_message::Summary;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::{Connection, Drain, ServerTls, crypto_provider};
use sterna_node_imap::{self as imap, ImapConfig, ImapContext};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain};
use sterna_storage_kv::local::{LocalConfig, LocalEngine};
use sterna_storage_kv::{Database, Engine};
use sterna_storage_mail::mailstore::{
    BodySource, MailStore, MailStoreConfig, MailboxName, NewMessage, Quota,
};
use sterna_storage_types::{Flags, MailboxKey, Secret, Timestamp};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::transcript_format::printable;

/// Timeout for a response. It is longer than any response takes on a busy machine.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

const PASSWORD: &str = "correct horse";

/// 2026-01-02T03:04:05Z.
const INTERNAL_DATE: Timestamp = Timestamp::from_secs(1_767_323_045);

/// A node's IMAP service with its own stores.
pub(super) struct Node {
    pub(super) context: Arc<ImapContext>,
    pub(super) account: Arc<Account>,
    address: SocketAddr,
    pub(super) root: CertificateDer<'static>,
    _folder: tempfile::TempDir,
}

/// Settings of the test node. Most of them correspond to directives in transcripts.
#[derive(Default)]
pub(super) struct Setting {
    pub(super) untrusted: bool,
    pub(super) quota_octets: Option<u64>,
    pub(super) append_limit_octets: Option<u64>,
    pub(super) idle_notice_s: Option<u64>,
    pub(super) budget_octets: Option<usize>,
    /// Users other than ann that have an account.
    pub(super) users: Vec<String>,
    /// An engine that is shared with other nodes. By default the node has its own engine on disk.
    pub(super) engine: Option<Arc<dyn Engine>>,
    /// Whether no other node uses `engine`.
    pub(super) is_alone: bool,
}

impl Node {
    pub(super) async fn start(setting: &Setting) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let local =
            LocalConfig { path: folder.path().join("kv"), log_segment_octets: 1 << 20, ..Default::default() };
        let db = match &setting.engine {
            Some(engine) => Database::new(engine.clone()),
            None => Database::new(LocalEngine::open(local).await.expect("opened")),
        };
        let objects = BodyStore::local_folder(folder.path().join("bodies")).await.expect("a folder");
        let key = Secret::new([7; 32]);
        let bodies =
            BodyStore::open(db.clone(), objects, key, BodyStoreConfig::default()).await.expect("bodies");
        let config = MailStoreConfig {
            single_node: setting.engine.is_none() || setting.is_alone,
            describe_email: Some(sterna_node_mailbox::email_facts::describe),
            ..Default::default()
        };
        let store = MailStore::new(db.clone(), bodies.clone(), config);
        let directory = Directory::open(db).await.expect("a directory");
        store.use_groups_of(directory.clone());
        let authenticator = Authenticator::new(directory.clone(), &LoginConfig::default()).expect("a pool");
        directory
            .create_domain(NewDomain::named("example.org".parse().expect("a name")))
            .await
            .expect("a domain");
        let account = make_account((&directory, &store), &authenticator, "ann", setting.quota_octets).await;
        for name in &setting.users {
            make_account((&directory, &store), &authenticator, name, None).await;
        }
        let made =
            rcgen::generate_simple_self_signed(vec!["mail.example".to_owned()]).expect("a certificate");
        let chain = made.cert.pem();
        let key = made.signing_key.serialize_pem();
        let tls = ServerTls::from_pem(chain.as_bytes(), key.as_bytes()).expect("a certificate");
        let defaults = ImapConfig::default();
        let trusted = "127.0.0.0/8".parse().expect("a network");
        let config = ImapConfig {
            trusted_networks: if setting.untrusted { Vec::new() } else { vec![trusted] },
            append_limit_octets: setting.append_limit_octets.unwrap_or(defaults.append_limit_octets),
            idle_notice_s: setting.idle_notice_s.unwrap_or(defaults.idle_notice_s),
            ..defaults
        };
        let budget = Budget::new(setting.budget_octets.unwrap_or(64 << 20));
        let drain = Drain::new();
        let tls = Some(tls);
        let context = ImapContext {
            store,
            bodies,
            directory,
            authenticator,
            tls,
            budget,
            drain,
            config: config.into(),
            trainer: None,
            columns: Default::default(),
        };
        let context = Arc::new(context);
        let address = listen(Arc::clone(&context)).await;
        let root = CertificateDer::from_pem_slice(chain.as_bytes()).expect("PEM");
        Self { context, account, address, root, _folder: folder }
    }

    /// Stores a message as a delivery does.
    pub(super) async fn file(&self, mailbox: &str, flags: Flags, message: Vec<u8>) {
        let store = &self.context.store;
        let account = self.account.id;
        let name: MailboxName = mailbox.parse().expect("a name");
        let mailbox = match store.mailbox(account, &name).await {
            Ok(mailbox) => mailbox.id,
            Err(_) => store.create_mailbox(account, &name, None).await.expect("created").id,
        };
        let staged = self.context.bodies.write(self.account.domain, &message).await.expect("written");
        let new = NewMessage {
            body: BodySource::Staged(staged),
            local_header: Bytes::new(),
            summary: Summary::from_message(&message).encode().unwrap_or_default(),
            flags,
            internal_date: INTERNAL_DATE,
        };
        store.append(account, mailbox, vec![new], Quota::default()).await.expect("filed");
    }

    /// Returns the UIDVALIDITY of INBOX.
    pub(super) async fn uid_validity(&self) -> u32 {
        let inbox = self.context.store.mailbox(self.account.id, &MailboxName::inbox()).await;
        inbox.expect("exists").uid_validity
    }

    /// Marks all messages of the mailbox as already reported to an earlier session, so that they are not
    /// `\Recent`.
    pub(super) async fn forget_recent(&self, mailbox: &str) {
        let store = &self.context.store;
        let account = self.account.id;
        let mailbox = store.mailbox(account, &mailbox.parse().expect("a name")).await.expect("exists").id;
        let uid_next = store.status(account, mailbox).await.expect("exists").uid_next;
        store.claim_recent(MailboxKey { account, mailbox }, uid_next).await.expect("claimed");
    }

    pub(super) async fn connect(&self) -> Client {
        let socket = TcpStream::connect(self.address).await.expect("listening");
        Client { stream: BufReader::new(Box::new(socket)) }
    }
}

async fn make_account(
    (directory, store): (&Directory, &MailStore),
    authenticator: &Authenticator,
    name: &str,
    quota_octets: Option<u64>,
) -> Arc<Account> {
    let hash = authenticator.passwords().hash(PASSWORD).await.expect("hashed");
    let new = NewAccount {
        password_hash: Some(hash),
        quota_octets,
        ..NewAccount::at(format!("{name}@example.org").parse().expect("an address"))
    };
    directory.create_account(new, |id, domain| store.init_account(id, domain)).await.expect("an account")
}

async fn listen(context: Arc<ImapContext>) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move {
        while let Ok((socket, peer)) = listener.accept().await {
            let connection = Connection::new(socket, peer, None).expect("connected");
            context.drain.spawn(imap::serve(connection, Arc::clone(&context)));
        }
    });
    address
}

pub(super) trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Socket for S {}

/// The client's side of a connection.
pub(super) struct Client {
    pub(super) stream: BufReader<Box<dyn Socket>>,
}

impl Client {
    pub(super) async fn send(&mut self, octets: &[u8]) {
        self.stream.write_all(octets).await.expect("the server reads");
        self.stream.flush().await.expect("the server reads");
    }

    /// Reads the next line without its line end; `None` at the end of the connection.
    pub(super) async fn line(&mut self) -> Option<String> {
        let mut line = Vec::new();
        let read = self.stream.read_until(b'\n', &mut line);
        let read = tokio::time::timeout(TIMEOUT, read).await.expect("the server answers");
        if read.is_err() || line.is_empty() {
            return None;
        }
        Some(printable(&line))
    }

    /// Returns the next line that begins with `start`. The lines before it cause no allocations of their own.
    pub(super) async fn through_line(&mut self, start: &[u8]) -> Vec<u8> {
        let mut line = Vec::with_capacity(1024);
        while !line.starts_with(start) {
            line.clear();
            let read = tokio::time::timeout(TIMEOUT, self.stream.read_until(b'\n', &mut line)).await;
            assert_ne!(read.expect("the server answers").expect("readable"), 0, "the connection is closed");
        }
        line
    }

    pub(super) async fn log_in(&mut self, rev2: bool) {
        self.log_in_as("ann", rev2).await;
    }

    pub(super) async fn log_in_as(&mut self, name: &str, rev2: bool) {
        self.line().await.expect("a greeting");
        self.send(format!("login LOGIN {name}@example.org \"{PASSWORD}\"\r\n").as_bytes()).await;
        let answer = self.line().await.expect("an answer");
        assert!(answer.starts_with("login OK"), "{answer}");
        if rev2 {
            self.send(b"enable ENABLE IMAP4rev2\r\n").await;
            assert_eq!(self.line().await.as_deref(), Some("* ENABLED IMAP4rev2"));
            assert_eq!(self.line().await.as_deref(), Some("enable OK ENABLE completed"));
        }
    }

    pub(super) async fn start_tls(self, root: &CertificateDer<'static>) -> Self {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(root.clone()).expect("a root");
        let config = rustls::ClientConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_root_certificates(roots)
            .with_no_client_auth();
        let name = ServerName::try_from("mail.example").expect("a name");
        let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
        let stream = connector.connect(name, self.stream.into_inner()).await.expect("a handshake");
        Self { stream: BufReader::new(Box::new(stream)) }
    }
}
