//! Tests of the ManageSieve driver over real sockets and a real directory.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_login::{Authenticator, LoginConfig, sasl};
use sterna_gateway_net::{ACCOUNT_CONNECTIONS, ConnectionLimits, Drain, Listener, TlsMode};
use sterna_node_driver::{DriverConfig, DriverContext};
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain};
use sterna_storage_kv::{Database, MemoryEngine};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{BUSY_REPLY, serve};

/// How long a test waits for the server.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A timeout that no test reaches.
const NEVER: Duration = Duration::from_secs(600);

/// A server with one account, `ann@example.test`, password `secret`, in a trusted network.
struct Server {
    address: SocketAddr,
    directory: Directory,
    account: Arc<Account>,
}

impl Server {
    async fn start(login_timeout: Duration, connections_per_source: usize) -> Self {
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("a directory");
        let logins = LoginConfig { hash_memory_kib: 8, hash_passes: 1, ..LoginConfig::default() };
        let authenticator = Authenticator::new(directory.clone(), &logins).expect("valid costs");
        let domain = NewDomain::named("example.test".parse().expect("a name"));
        directory.create_domain(domain).await.expect("a new domain");
        let mut new = NewAccount::at("ann@example.test".parse().expect("an address"));
        new.password_hash = Some(authenticator.passwords().hash("secret").await.expect("a hash"));
        let account = directory.create_account(new, async |_, _| Ok(())).await.expect("a new account");
        let config = DriverConfig {
            login_timeout,
            idle_timeout: NEVER,
            write_timeout: NEVER,
            trusted_networks: vec!["127.0.0.0/8".parse().expect("a network")],
        };
        let drain = Drain::new();
        let context = Arc::new(DriverContext {
            config: config.into(),
            tls: None,
            authenticator,
            directory: directory.clone(),
            drain: drain.clone(),
        });
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        let limits = ConnectionLimits::new(1_000, connections_per_source);
        let listener = Listener::bind(any, TlsMode::Plain, limits, BUSY_REPLY).expect("a port");
        let address = listener.local_address().expect("bound");
        tokio::spawn(listener.serve(drain, move |connection| serve(connection, context.clone())));
        Self { address, directory, account }
    }

    async fn connect(&self, greeting: &str) -> Client {
        let mut client = Client(BufReader::new(TcpStream::connect(self.address).await.expect("a server")));
        client.expect(greeting).await;
        client
    }

    async fn log_in(&self, reply: &str) -> Client {
        let mut client = self.connect("OK").await;
        let response = sasl::encode_line(b"\0ann@example.test\0secret");
        client.send(&format!("AUTHENTICATE \"PLAIN\" \"{response}\"\r\n")).await;
        client.expect(reply).await;
        client
    }
}

struct Client(BufReader<TcpStream>);

impl Client {
    async fn send(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.expect("sent");
    }

    /// Reads the next line; empty at the end of the connection.
    async fn line(&mut self) -> String {
        let mut line = String::new();
        timeout(TIMEOUT, self.0.read_line(&mut line)).await.expect("a reply").expect("a readable socket");
        line
    }

    /// Skips capabilities, and checks the reply after them.
    async fn expect(&mut self, start: &str) {
        let mut line = self.line().await;
        while line.starts_with('"') {
            line = self.line().await;
        }
        assert!(line.starts_with(start), "{line:?} instead of {start:?}");
    }
}

#[tokio::test]
async fn silent_client_gets_bye_at_login_timeout() {
    let server = Server::start(Duration::from_millis(100), 9).await;
    let mut client = server.connect("OK").await;
    client.expect("BYE \"timeout\"").await;
    assert_eq!(client.line().await, "");
}

#[tokio::test]
async fn noop_flood_does_not_avoid_login_timeout() {
    let server = Server::start(Duration::from_millis(500), 9).await;
    let (mut reader, mut writer) = server.connect("OK").await.0.into_inner().into_split();
    let commands = "NOOP\r\n".repeat(2_000);
    // The client sends without a pause, so the server always has more commands to read.
    let talking = tokio::spawn(async move { while writer.write_all(commands.as_bytes()).await.is_ok() {} });
    // The connection ends with a reset if the server has not read all commands.
    let closed = timeout(TIMEOUT, tokio::io::copy(&mut reader, &mut tokio::io::sink())).await;
    assert!(closed.is_ok(), "the server must close the connection");
    talking.abort();
}

#[tokio::test]
async fn disabled_account_loses_idle_session() {
    let server = Server::start(NEVER, 9).await;
    let mut client = server.log_in("OK").await;
    let rename = |account: &mut Account| {
        account.name = "Ann".into();
        Ok(())
    };
    server.directory.update_account(server.account.id, rename).await.expect("updated");
    client.send("LISTSCRIPTS\r\n").await;
    client.expect("OK").await;
    let disable = |account: &mut Account| {
        account.enabled = false;
        Ok(())
    };
    server.directory.update_account(server.account.id, disable).await.expect("updated");
    client.expect("BYE \"the account has changed").await;
    assert_eq!(client.line().await, "");
}

#[tokio::test]
async fn connection_counts_for_source_only_without_login() {
    let server = Server::start(NEVER, 1).await;
    let mut first = server.log_in("OK").await;
    let _second = server.log_in("OK").await;
    first.send("UNAUTHENTICATE\r\n").await;
    first.expect("OK").await;
    server.connect("BYE (TRYLATER)").await;
}

#[tokio::test]
async fn one_account_cannot_fill_its_source() {
    let server = Server::start(NEVER, 5).await;
    // Four connections beyond the account's limit count towards the source. The fifth is reserved.
    let mut clients = Vec::new();
    for _ in 0..ACCOUNT_CONNECTIONS + 4 {
        clients.push(server.log_in("OK").await);
    }
    let mut refused = server.log_in("NO (TRYLATER) \"the account has too many connections\"").await;
    refused.expect("BYE").await;
    assert_eq!(refused.line().await, "");
}
