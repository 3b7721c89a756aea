//! Tests of the POP3 driver over real sockets and a real store. The transcript tests use neither sockets nor
//! a store.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_login::{Authenticator, LoginConfig};
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::{ConnectionLimits, Drain, Listener, TlsMode};
use sterna_node_driver::{DriverConfig, DriverContext};
use sterna_node_pop3::{self as pop3, POP3_RETRIEVAL_OCTETS, Pop3Context};
use sterna_storage_bodies::{BODY_READ_AHEAD_OCTETS, BodyStore, BodyStoreConfig};
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain};
use sterna_storage_kv::testing::distant::DistantEngine;
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_mail::mailstore::{
    BodySource, FlagChange, MailStore, MailStoreConfig, MailboxName, NewMessage, Quota,
};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_types::{Flags, Secret, SystemFlag, Timestamp, Uid, UidSet};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufStream};
use tokio::net::TcpStream;

/// A server with one account, `ann@example.test`, password `secret`, in a trusted network.
struct Server {
    address: SocketAddr,
    budget: Budget,
    drain: Drain,
    directory: Directory,
    store: MailStore,
    bodies: BodyStore,
    account: Arc<Account>,
    _folder: tempfile::TempDir,
}

impl Server {
    async fn start(idle_timeout: Duration) -> Self {
        Self::start_with(idle_timeout, Duration::from_secs(60)).await
    }

    async fn start_with(idle_timeout: Duration, login_timeout: Duration) -> Self {
        Self::start_on(Database::new(MemoryEngine::new()), 2 << 20, idle_timeout, login_timeout).await
    }

    async fn start_on(db: Database, budget: usize, idle_timeout: Duration, login_timeout: Duration) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let config = BodyStoreConfig::default();
        let bodies =
            BodyStore::open(db.clone(), objects, Secret::new([7; 32]), config).await.expect("bodies");
        let store = MailStore::new(db.clone(), bodies.clone(), MailStoreConfig::default());
        let queue = Queue::open(db.clone(), bodies.clone(), QueueConfig::default()).await.expect("a queue");
        let directory = Directory::open(db).await.expect("a directory");
        let logins = LoginConfig { hash_memory_kib: 8, hash_passes: 1, ..LoginConfig::default() };
        let authenticator = Authenticator::new(directory.clone(), &logins).expect("valid costs");
        let hash = authenticator.passwords().hash("secret").await.expect("a hash");
        directory
            .create_domain(NewDomain::named("example.test".parse().expect("a name")))
            .await
            .expect("new");
        let mut new = NewAccount::at("ann@example.test".parse().expect("an address"));
        new.password_hash = Some(hash);
        let mailboxes = |id, domain| store.init_account(id, domain);
        let account = directory.create_account(new, mailboxes).await.expect("new");
        let (budget, drain) = (Budget::new(budget), Drain::new());
        let config = DriverConfig {
            login_timeout,
            idle_timeout,
            write_timeout: Duration::from_secs(60),
            trusted_networks: vec!["127.0.0.0/8".parse().expect("a network")],
        };
        let driver = DriverContext {
            config: config.into(),
            tls: None,
            authenticator,
            directory: directory.clone(),
            drain: drain.clone(),
        };
        let context =
            Pop3Context::new(driver, "dewey".into(), store.clone(), queue.incarnation(), budget.clone());
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        let listener = Listener::bind(any, TlsMode::Plain, ConnectionLimits::new(9, 9), b"").expect("a port");
        let address = listener.local_address().expect("bound");
        let context = Arc::new(context);
        tokio::spawn(
            listener.serve(drain.clone(), move |connection| pop3::serve(connection, context.clone())),
        );
        Self { address, budget, drain, directory, store, bodies, account, _folder: folder }
    }

    async fn deliver(&self, message: &[u8]) {
        let inbox = self.store.mailbox(self.account.id, &MailboxName::inbox()).await.expect("INBOX");
        let new = NewMessage {
            body: BodySource::Staged(self.bodies.write(self.account.domain, message).await.expect("a body")),
            local_header: Bytes::from_static(b"Return-Path: <>\r\n"),
            summary: Bytes::new(),
            flags: Flags::default(),
            internal_date: Timestamp::now(),
        };
        self.store.append(self.account.id, inbox.id, vec![new], Quota::default()).await.expect("filed");
    }

    async fn connect(&self) -> Client {
        let stream = TcpStream::connect(self.address).await.expect("a listening server");
        let mut client = Client { stream: BufStream::new(stream) };
        client.expect("+OK dewey").await;
        client
    }

    async fn log_in(&self) -> Client {
        let mut client = self.connect().await;
        client.send("USER ann@example.test\r\nPASS secret\r\n").await;
        client.expect("+OK").await;
        client.expect("+OK maildrop has").await;
        client
    }
}

struct Client {
    stream: BufStream<TcpStream>,
}

impl Client {
    async fn send(&mut self, octets: &str) {
        self.stream.write_all(octets.as_bytes()).await.expect("sent");
        self.stream.flush().await.expect("sent");
    }

    /// Reads the next line; empty at the end of the connection.
    async fn line(&mut self) -> Vec<u8> {
        let mut line = Vec::new();
        self.stream.read_until(b'\n', &mut line).await.expect("a readable socket");
        line
    }

    async fn expect(&mut self, start: &str) {
        let line = self.line().await;
        assert!(line.starts_with(start.as_bytes()), "{} instead of {start}", line.escape_ascii());
    }

    /// Reads a multi-line reply after its first line, without the stuffed dots.
    async fn message(&mut self) -> Vec<u8> {
        let mut message = Vec::new();
        loop {
            let line = self.line().await;
            match line.as_slice() {
                b".\r\n" => return message,
                b"" => panic!("the connection closed in the middle of a message"),
                line => message.extend_from_slice(line.strip_prefix(b".").unwrap_or(line)),
            }
        }
    }
}

#[tokio::test]
async fn messages_return_unchanged_and_quit_deletes_them() {
    let server = Server::start(Duration::from_secs(600)).await;
    // The message spans several frames of the body store, and exceeds `staging_octets`, so it is stored as an
    // object of its own. Its dots occur at every position relative to the end of a chunk.
    let large: Vec<u8> = (0..40_000).flat_map(|line| format!("..{line}\r\n.\r\n").into_bytes()).collect();
    let large = [b"Subject: large\r\n\r\n", large.as_slice()].concat();
    server.deliver(&large).await;
    server.deliver(b"Subject: small\r\n\r\none\r\ntwo\r\n").await;
    let mut client = server.log_in().await;
    client.send("RETR 1\r\nTOP 2 1\r\nDELE 1\r\nQUIT\r\n").await;
    client.expect("+OK").await;
    assert!(client.message().await == [b"Return-Path: <>\r\n", large.as_slice()].concat());
    client.expect("+OK").await;
    assert_eq!(client.message().await, b"Return-Path: <>\r\nSubject: small\r\n\r\none\r\n");
    client.expect("+OK message 1 deleted").await;
    client.expect("+OK dewey POP3 server signing off (1 message left)").await;
    assert_eq!(client.line().await, b"");
    let mut client = server.log_in().await;
    client.send("LIST\r\n").await;
    client.expect("+OK 1 message").await;
    assert_eq!(client.message().await, b"1 45\r\n");
}

#[tokio::test]
async fn maildrop_is_locked_and_disconnect_deletes_nothing() {
    let server = Server::start(Duration::from_secs(600)).await;
    server.deliver(b"Subject: a\r\n\r\n").await;
    let mut first = server.log_in().await;
    first.send("DELE 1\r\n").await;
    first.expect("+OK message 1 deleted").await;
    let mut second = server.connect().await;
    second.send("USER ann@example.test\r\nPASS secret\r\n").await;
    second.expect("+OK").await;
    second.expect("-ERR [IN-USE]").await;
    drop(first);
    // The server notices the disconnect a moment later.
    loop {
        second.send("USER ann@example.test\r\nPASS secret\r\n").await;
        second.expect("+OK").await;
        let line = second.line().await;
        if line.starts_with(b"+OK maildrop has 1 message") {
            break;
        }
        assert!(line.starts_with(b"-ERR [IN-USE]"), "{}", line.escape_ascii());
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn idle_timeout_is_silent_and_drain_sends_error() {
    let server = Server::start(Duration::from_secs(3)).await;
    server.deliver(b"Subject: a\r\n\r\n").await;
    let mut client = server.log_in().await;
    client.send("DELE 1\r\n").await;
    client.expect("+OK message 1 deleted").await;
    assert_eq!(client.line().await, b"");
    let mut client = server.log_in().await;
    client.send("STAT\r\n").await;
    client.expect("+OK 1 ").await;
    let draining = server.drain.clone();
    let drained = tokio::spawn(async move { draining.shut_down(Duration::from_secs(60)).await });
    client.expect("-ERR [SYS/TEMP]").await;
    assert_eq!(client.line().await, b"");
    assert!(drained.await.expect("no panic"), "all sessions must end before the timeout");
}

#[tokio::test]
async fn stalled_retrieval_does_not_block_others() {
    let server = Server::start(Duration::from_secs(600)).await;
    let line = b"a line of forty octets, so many of them.\r\n";
    let large = [b"Subject: large\r\n\r\n".as_slice(), &line.repeat(400_000)].concat();
    server.deliver(&large).await;
    let mut stalled = server.log_in().await;
    stalled.send("RETR 1\r\n").await;
    stalled.expect("+OK").await;
    let held = (2 << 20) - server.budget.available_octets();
    assert_eq!(held, POP3_RETRIEVAL_OCTETS + BODY_READ_AHEAD_OCTETS as usize);
    // The server still answers other clients. This client gets IN-USE because the maildrop is locked.
    let mut other = server.connect().await;
    other.send("USER ann@example.test\r\nPASS secret\r\n").await;
    other.expect("+OK").await;
    other.expect("-ERR [IN-USE]").await;
    assert_eq!(stalled.message().await.len(), large.len() + b"Return-Path: <>\r\n".len());
    stalled.send("NOOP\r\n").await;
    stalled.expect("+OK").await;
    assert_eq!(server.budget.available_octets(), 2 << 20);
}

#[tokio::test]
async fn account_change_ends_open_session() {
    let server = Server::start(Duration::from_secs(600)).await;
    server.deliver(b"Subject: a\r\n\r\n").await;
    let mut client = server.log_in().await;
    client.send("DELE 1\r\n").await;
    client.expect("+OK message 1 deleted").await;
    // Changes to other properties of the account do not end the session.
    let rename = |account: &mut Account| {
        account.name = "Ann".into();
        Ok(())
    };
    server.directory.update_account(server.account.id, rename).await.expect("updated");
    client.send("STAT\r\n").await;
    client.expect("+OK 0 ").await;
    let disable = |account: &mut Account| {
        account.enabled = false;
        Ok(())
    };
    server.directory.update_account(server.account.id, disable).await.expect("updated");
    client.expect("-ERR [AUTH]").await;
    assert_eq!(client.line().await, b"", "the server must close the connection by itself");
    let enable = |account: &mut Account| {
        account.enabled = true;
        Ok(())
    };
    server.directory.update_account(server.account.id, enable).await.expect("updated");
    let mut client = server.log_in().await;
    client.send("STAT\r\n").await;
    client.expect("+OK 1 ").await;
    let forget = |account: &mut Account| {
        account.password_hash = None;
        Ok(())
    };
    server.directory.update_account(server.account.id, forget).await.expect("updated");
    client.expect("-ERR [AUTH]").await;
    assert_eq!(client.line().await, b"");
}

#[tokio::test]
async fn busy_client_hits_login_timeout() {
    let server = Server::start_with(Duration::from_secs(600), Duration::from_millis(500)).await;
    let client = server.connect().await;
    let (reader, mut writer) = client.stream.into_inner().into_split();
    let mut reader = tokio::io::BufReader::new(reader);
    let commands = "CAPA\r\n".repeat(2_000);
    // The client sends without a pause, so the server always has more commands to read.
    let talking = async move { while writer.write_all(commands.as_bytes()).await.is_ok() {} };
    let talking = tokio::spawn(talking);
    let mut line = Vec::new();
    let closed = async {
        while reader.read_until(b'\n', &mut line).await.is_ok_and(|octets| octets > 0) {
            line.clear();
        }
    };
    tokio::time::timeout(Duration::from_secs(60), closed).await.expect("the server closes the connection");
    talking.abort();
}

#[tokio::test]
async fn download_reads_many_messages_together() {
    const MESSAGES: u32 = 300;
    let (engine, minute) = (DistantEngine::new(), Duration::from_secs(60));
    let server = Server::start_on(Database::new(engine.clone()), 64 << 20, minute, minute).await;
    let text = |number: u32| format!("Subject: {number}\r\n\r\ntext\r\n");
    for number in 1..=MESSAGES {
        server.deliver(text(number).as_bytes()).await;
    }
    let mut client = server.log_in().await;
    let inbox = server.store.mailbox(server.account.id, &MailboxName::inbox()).await.expect("INBOX");
    let gone: UidSet = [4, 100].into_iter().filter_map(Uid::new).collect();
    let deleted = FlagChange::Add(Flags::system(&[SystemFlag::Deleted]));
    server.store.store_flags(server.account.id, inbox.id, &gone, &deleted, None).await.expect("marked");
    server.store.expunge(server.account.id, inbox.id, None).await.expect("expunged");
    engine.take_round_trips();
    for number in (1..=MESSAGES).chain([7, 8, 9, 2, 299, 300]) {
        client.send(&format!("RETR {number}\r\n")).await;
        client.expect("+OK").await;
        assert_eq!(client.message().await, format!("Return-Path: <>\r\n{}", text(number)).as_bytes());
    }
    let round_trips = engine.take_round_trips();
    assert!(round_trips < MESSAGES / 2, "{round_trips}");
}
