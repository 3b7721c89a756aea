//! Fuzzes whole IMAP sessions on an in-memory mail store. Each session has its own account. Checks that a
//! client can parse everything that the server sends, and that the client's view of the mailbox stays
//! consistent.
//!
//! Input: one octet that selects the session's first commands (such as LOGIN, ENABLE and SELECT), then what
//! the client sends.

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use sterna_gateway_login::{Authenticator, LoginConfig};
use sterna_gateway_message::Summary;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::{Connection, Drain};
use sterna_node_imap::{self as imap, ImapConfig, ImapContext};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_mail::mailstore::{
    BodySource, MailStore, MailStoreConfig, MailboxName, NewMessage, Quota,
};
use sterna_storage_types::{Flags, Secret, SystemFlag, Timestamp};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

use crate::replies::ImapClient;
use crate::{memory, wire};

/// Number of sessions after which the store is replaced. It must be replaced because it keeps everything that
/// was ever written.
const SESSIONS: u32 = 500;

/// Messages in every INBOX.
const MESSAGES: [&[u8]; 3] = [
    include_bytes!("../../seeds/plain.eml"),
    include_bytes!("../../seeds/mixed.eml"),
    include_bytes!("../../seeds/odd.eml"),
];

/// An account's quota is this multiple of the size of [`MESSAGES`]. Each `COPY 1:* INBOX` doubles the
/// mailbox, so without a quota a short input could use up the fuzzer's time and memory.
const QUOTA_COPIES: usize = 8192;

/// Maximum memory of a session. Besides the node's budget of 64 MiB, it covers what the store in memory keeps
/// of an account that fills its quota, and the responses that the client collects.
const SESSION_OCTETS: usize = 512 << 20;

/// Not thread-local, because a runtime must not be dropped while its thread ends.
static STATE: Mutex<Option<State>> = Mutex::new(None);

/// Checks one input.
pub fn check(input: &[u8]) {
    let Some(([settings], wire)) = wire::settings::<1>(input) else { return };
    let mut state = STATE.lock().expect("no earlier input has failed");
    state.take_if(|state| state.sessions >= SESSIONS);
    let state = state.get_or_insert_with(State::new);
    state.sessions += 1;
    let session = state.node.session(state.sessions, settings, wire);
    let said = memory::bounded(SESSION_OCTETS, || state.runtime.block_on(session));
    ImapClient::default().hears(&said);
}

struct State {
    runtime: Runtime,
    node: Node,
    sessions: u32,
}

struct Node {
    context: Arc<ImapContext>,
    listener: TcpListener,
    password: Secret<String>,
}

impl State {
    fn new() -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let node = runtime.block_on(Node::start());
        Self { runtime, node, sessions: 0 }
    }
}

impl Node {
    async fn start() -> Self {
        let db = Database::new(MemoryEngine::new());
        let folder = std::env::temp_dir().join(format!("sterna-fuzz-{}", std::process::id()));
        let objects = BodyStore::local_folder(folder).await.expect("a folder");
        let (key, config) = (Secret::new([7; 32]), BodyStoreConfig::default());
        let bodies = BodyStore::open(db.clone(), objects, key, config).await.expect("bodies");
        let describe_email = Some(sterna_node_mailbox::email_facts::describe as _);
        let config = MailStoreConfig { describe_email, ..MailStoreConfig::default() };
        let store = MailStore::new(db.clone(), bodies.clone(), config);
        let directory = Directory::open(db).await.expect("a directory");
        let domain = NewDomain::named("example.org".parse().expect("a name"));
        directory.create_domain(domain).await.expect("a domain");
        let logins =
            LoginConfig { hash_memory_kib: 8, hash_passes: 1, hash_threads: 1, ..LoginConfig::default() };
        let authenticator = Authenticator::new(directory.clone(), &logins).expect("valid costs");
        let password = authenticator.passwords().hash("secret").await.expect("hashed");
        let trusted = "127.0.0.0/8".parse().expect("a network");
        let config = ImapConfig { trusted_networks: vec![trusted], ..ImapConfig::default() };
        let budget = Budget::new(64 << 20);
        let drain = Drain::new();
        let context = ImapContext {
            store,
            bodies,
            directory,
            authenticator,
            tls: None,
            budget,
            drain,
            config: config.into(),
            trainer: None,
            columns: Default::default(),
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
        Self { context: Arc::new(context), listener, password }
    }

    async fn account(&self, number: u32) -> Arc<Account> {
        let mut new = NewAccount::at(format!("user{number}@example.org").parse().expect("an address"));
        new.password_hash = Some(self.password.clone());
        new.quota_octets = Some((QUOTA_COPIES * MESSAGES.map(<[u8]>::len).iter().sum::<usize>()) as u64);
        let mailboxes = |id, domain| self.context.store.init_account(id, domain);
        let account = self.context.directory.create_account(new, mailboxes).await.expect("created");
        let inbox = self.context.store.mailbox(account.id, &MailboxName::inbox()).await.expect("INBOX");
        let mut messages = Vec::new();
        for (message, flags) in
            MESSAGES.into_iter().zip([&[][..], &[SystemFlag::Seen], &[SystemFlag::Deleted]])
        {
            messages.push(NewMessage {
                body: BodySource::Staged(
                    self.context.bodies.write(account.domain, message).await.expect("written"),
                ),
                local_header: Bytes::from_static(b"Return-Path: <>\r\n"),
                summary: Summary::from_message(message).encode().unwrap_or_default(),
                flags: Flags::system(flags),
                internal_date: Timestamp::from_secs(1_767_323_045),
            });
        }
        let filed = self.context.store.append(account.id, inbox.id, messages, Quota::default()).await;
        filed.expect("the messages are appended");
        account
    }

    /// Returns everything that the server sends to a client that sends only `wire`.
    async fn session(&self, number: u32, settings: u8, wire: &[u8]) -> Vec<u8> {
        let account = self.account(number).await;
        let mut all = Vec::new();
        if settings & 0x80 == 0 {
            all.extend_from_slice(format!("l LOGIN {} secret\r\n", account.address).as_bytes());
        }
        if settings & 1 != 0 {
            all.extend_from_slice(b"e ENABLE IMAP4rev2\r\n");
        }
        if settings & 2 != 0 {
            all.extend_from_slice(b"c ENABLE CONDSTORE\r\n");
        }
        if settings & 4 == 0 {
            all.extend_from_slice(if settings & 8 == 0 {
                b"s SELECT INBOX\r\n"
            } else {
                b"x EXAMINE INBOX\r\n"
            });
        }
        all.extend_from_slice(wire);
        let address = self.listener.local_addr().expect("bound");
        let (client, accepted) = tokio::join!(TcpStream::connect(address), self.listener.accept());
        let (client, (socket, peer)) = (client.expect("connected"), accepted.expect("connected"));
        socket.set_nodelay(true).and_then(|()| client.set_nodelay(true)).expect("a TCP socket");
        let connection = Connection::new(socket, peer, None).expect("connected");
        let (mut reader, mut writer) = client.into_split();
        let mut said = Vec::new();
        let talks = async {
            // The server may close the connection before everything is sent.
            let _ = writer.write_all(&all).await;
            let _ = writer.shutdown().await;
        };
        let listens = async {
            let _ = reader.read_to_end(&mut said).await;
        };
        tokio::join!(imap::serve(connection, Arc::clone(&self.context)), talks, listens);
        said
    }
}
