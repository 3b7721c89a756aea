//! Tests of the API over a real socket.

mod account_list;
mod audit;
mod bad_input;
mod checks;
mod cluster;
mod configuration;
mod devices;
mod entity_tags;
mod hold;
mod lists;
mod mail_access;
mod openapi;
mod password;
mod problems;
mod roles;

use std::net::{TcpListener, UdpSocket};
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Method, Request, StatusCode};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_login::{Authenticator, LoginConfig, Protocol};
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::dns::DnsConfig;
use sterna_gateway_net::{ConnectionLimits, Drain, Listener, TlsMode};
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::readiness::Readiness;
use sterna_node_config::{Config, LiveConfig};
use sterna_node_operations::client_setup::ClientSetup;
use sterna_node_operations::dkim::KeyManager;
use sterna_node_operations::doctor::{CheckSettings, Doctor};
use sterna_node_operations::webhooks::Webhooks;
use sterna_storage_auxiliary::doctor::DoctorStore;
use sterna_storage_auxiliary::domain_moves::DomainMoveStore;
use sterna_storage_auxiliary::spam::SpamStore;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_auxiliary::webhooks::WebhookStore;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::Directory;
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_mail::mailstore::{
    MailStore, MailStoreConfig, MailboxName, NewMessage, max_stored_octets,
};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_types::{AccountId, ClusterKey, DomainName, Flags, Secret, Timestamp};

use super::metering::ADMIN_REQUEST_OCTETS;
use super::{ApiServices, ApiState, Logs, Maintenance, PublicEndpoints, RegionState, handler};
use crate::mail_imports::MailImports;

const TOKEN: &str = "a-token-of-some-length";

struct Server {
    base: String,
    client: Client<HttpConnector, Full<Bytes>>,
    state: Arc<ApiState>,
    database: Database,
    drain: Drain,
    _folder: tempfile::TempDir,
    _name_server: (TcpListener, UdpSocket),
}

/// Binds the same port for TCP and UDP.
fn own_ports() -> (TcpListener, UdpSocket) {
    let bind = || {
        let tcp = TcpListener::bind("127.0.0.1:0").ok()?;
        let udp = UdpSocket::bind(tcp.local_addr().ok()?).ok()?;
        Some((tcp, udp))
    };
    std::iter::repeat_with(bind).flatten().next().expect("some port is free")
}

/// Returns a `Doctor` that uses `port` as its only name server. That name server never answers.
fn doctor(database: &Database, (port, _): &(TcpListener, UdpSocket)) -> Arc<Doctor> {
    let server = port.local_addr().expect("bound");
    let mut settings = CheckSettings::of(&Config::default());
    settings.dns =
        DnsConfig { servers: vec![server], timeout_ms: 50, retries: 0, ipv6: false, loopback: true };
    Doctor::new(DoctorStore::new(database.clone()), settings, None, true)
}

/// Returns a `KeyManager` that does not wait long for the name server.
fn key_manager(config: &LiveConfig, directory: &Directory) -> KeyManager {
    let mut manager = KeyManager::new(config, directory.clone());
    manager.dns = DnsConfig { timeout_ms: 50, retries: 0, ..DnsConfig::clone(&manager.dns.load()) }.into();
    manager
}

fn logs(database: &Database) -> Logs {
    Logs {
        trace: TraceStore::new(database.clone()),
        recorder: Trace::default(),
        audit: TraceStore::audit(database.clone()),
        reports: sterna_storage_auxiliary::reports::ReportStore::new(database.clone()),
        statistics: sterna_storage_auxiliary::statistics::StatisticsStore::new(database.clone()),
    }
}

fn public() -> PublicEndpoints {
    let names: Vec<DomainName> = vec!["mx.example.net".parse().expect("name")];
    PublicEndpoints {
        host_name: names[0].clone(),
        mx_ports: vec![25],
        mail_services: Config::default().mail_services(),
        has_client_setup: false,
        client_setup: ClientSetup { servers: Config::default().public.mail_servers(&names), tls: None },
        webmail_url: None,
        has_webmail: false,
        has_calendars: false,
        has_console: false,
        names,
    }
}

/// Returns the configuration of a server that uses `port` as its only name server.
fn live_config((port, _): &(TcpListener, UdpSocket)) -> LiveConfig {
    let mut config = Config::default();
    config.dns.servers = vec![port.local_addr().expect("bound")];
    config.smtp.message_octets = (1 << 20) - max_stored_octets(0);
    config.smtp.recipients_per_day = 2000;
    LiveConfig::fixed(config)
}

impl Server {
    async fn start() -> Self {
        Self::start_in(None).await
    }

    async fn start_in(cluster: Option<Arc<ClusterNode>>) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let database = Database::new(MemoryEngine::new());
        let directory =
            Directory::open(database.clone()).await.expect("opens").with_cluster_key(ClusterKey::random());
        let config = LoginConfig { hash_memory_kib: 64, hash_passes: 1, ..LoginConfig::default() };
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let key = Secret::new([7; 32]);
        let settings = BodyStoreConfig::default();
        let bodies = BodyStore::open(database.clone(), objects, key, settings).await.expect("opens");
        let mail = MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default());
        mail.use_groups_of(directory.clone());
        let drain = Drain::new();
        let name_server = own_ports();
        let live = live_config(&name_server);
        let region = RegionState {
            cluster: cluster.clone(),
            backup: None,
            formerly_held: tokio::sync::watch::Sender::new(None),
            directory: directory.clone(),
        };
        let status = sterna_storage_auxiliary::sync_status::SyncStore::new(database.clone());
        let administration = sterna_node_provision::administration::Administration {
            directory: directory.clone(),
            mail: mail.clone(),
            queue: Queue::open(database.clone(), bodies.clone(), QueueConfig::default())
                .await
                .expect("opens"),
            authenticator: Authenticator::new(directory.clone(), &config).expect("valid costs"),
            config: live.clone(),
        };
        let provisioner =
            crate::http::provisioner(administration.clone(), TraceStore::audit(database.clone()));
        let state = ApiState::new(ApiServices {
            sync: sterna_node_provision::SyncService::new(provisioner, status),
            authenticator: administration.authenticator.clone(),
            jmap: None,
            dav: None,
            webmail: None,
            groupware: sterna_node_groupware::testing::service(&mail, &directory),
            mail,
            logs: logs(&database),
            doctor: doctor(&database, &name_server),
            dkim: key_manager(&live, &directory),
            imports: MailImports::new(&live, database.clone(), drain.clone()).expect("valid").into(),
            domain_moves: DomainMoveStore::new(database.clone(), ClusterKey::random()),
            webhooks: Webhooks::new(&live, WebhookStore::new(database.clone(), ClusterKey::random()))
                .expect("valid settings"),
            spam: SpamStore::new(database.clone(), database.clone(), ClusterKey::random()),
            queue: administration.queue.clone(),
            administration,
            bodies,
            maintenance: Maintenance { cluster: cluster.clone(), ..Maintenance::default() },
            directory,
            budget: Budget::new(64 << 20),
            region,
            cluster,
            readiness: Readiness::default(),
            public: public(),
            token: Secret::new(TOKEN.to_owned()),
            config: live,
            recovery: None,
        });
        let address = "127.0.0.1:0".parse().expect("address");
        let listener =
            Listener::bind(address, TlsMode::Plain, ConnectionLimits::new(10, 10), b"").expect("a port");
        let base = format!("http://{}", listener.local_address().expect("bound"));
        tokio::spawn(listener.serve(drain.clone(), handler(state.clone(), drain.clone())));
        let client = Client::builder(TokioExecutor::new()).build_http();
        Self { base, client, state, database, drain, _folder: folder, _name_server: name_server }
    }

    async fn raw(
        &self,
        method: Method,
        path: &str,
        token: Option<&str>,
        body: String,
    ) -> (StatusCode, String) {
        let authorization = token.map(|token| format!("Bearer {token}"));
        let mut headers = vec![("Content-Type", "application/json")];
        headers.extend(authorization.as_deref().map(|value| ("Authorization", value)));
        let (status, _, text) = self.send(method, path, &headers, body).await;
        (status, text)
    }

    /// Sends a request with exactly these headers.
    async fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: String,
    ) -> (StatusCode, HeaderMap, String) {
        let request = Request::builder().method(method).uri(format!("{}{path}", self.base));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let response = self.client.request(request.body(Full::from(body)).expect("request")).await;
        let (head, body) = response.expect("an answer").into_parts();
        let body = body.collect().await.expect("a whole answer").to_bytes();
        (head.status, head.headers, String::from_utf8(body.to_vec()).expect("UTF-8"))
    }

    /// Sends a request with the admin token and one more header.
    async fn call_with(
        &self,
        header: (&str, &str),
        method: Method,
        path: &str,
        body: &Value,
    ) -> (u16, HeaderMap, Value) {
        let authorization = format!("Bearer {TOKEN}");
        let headers = [header, ("Content-Type", "application/json"), ("Authorization", &authorization)];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let (status, headers, text) = self.send(method, &format!("/v1{path}"), &headers, body).await;
        (status.as_u16(), headers, serde_json::from_str(&text).unwrap_or_default())
    }

    async fn call(&self, method: Method, path: &str, body: Value) -> (StatusCode, Value) {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let (status, text) = self.raw(method, &format!("/api/v1{path}"), Some(TOKEN), body).await;
        (status, serde_json::from_str(&text).unwrap_or(Value::String(text)))
    }

    /// Sends a request that must succeed.
    async fn ok(&self, method: Method, path: &str, body: Value) -> Value {
        let (status, answer) = self.call(method, path, body).await;
        assert!(status.is_success(), "{path}: {status} {answer}");
        answer
    }

    /// Sends a request that must fail with this status and kind.
    async fn fails(&self, method: Method, path: &str, body: Value, (status, kind): (u16, &str)) {
        let (found, answer) = self.call(method, path, body.clone()).await;
        assert_eq!(
            (found.as_u16(), &answer["error"]["kind"]),
            (status, &json!(kind)),
            "{path} {body}: {answer}"
        );
        assert!(answer["error"]["message"].as_str().is_some_and(|message| !message.is_empty()));
    }
}

#[tokio::test]
async fn api_without_token_returns_401() {
    let server = Server::start().await;
    for token in [None, Some(""), Some("a-token-of-some-lengtX"), Some("a-token")] {
        for path in ["/api/v1/domains", "/api/v1/settings", "/api/v1/nothing"] {
            let (status, text) = server.raw(Method::GET, path, token, String::new()).await;
            assert_eq!(status, StatusCode::UNAUTHORIZED, "{path} {token:?}");
            assert!(text.contains("unauthorized"), "{text}");
        }
    }
    let (status, _) = server.raw(Method::GET, "/health/live", None, String::new()).await;
    assert_eq!(status, StatusCode::OK);
    let (status, text) = server.raw(Method::GET, "/api/v1/proof/once", None, String::new()).await;
    assert_eq!(status, StatusCode::OK);
    let proof = sterna_node_api::proof::proof(&server.state.token, "once");
    assert!(
        text.contains(&proof) && proof != sterna_node_api::proof::proof(&server.state.token, "twice"),
        "{text}"
    );
    let ready = async || server.raw(Method::GET, "/health/ready", None, String::new()).await;
    let (status, text) = ready().await;
    let expected = json!({ "status": "not ready", "reason": "starting" });
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(serde_json::from_str::<Value>(&text).expect("JSON"), expected);
    server.state.readiness.serving();
    assert_eq!(ready().await, (StatusCode::OK, r#"{"status":"ready"}"#.to_owned()));
    server.fails(Method::GET, "/nothing", Value::Null, (404, "not_found")).await;
}

#[tokio::test]
async fn new_domain_has_dkim_keys_and_dns_records() {
    let server = Server::start().await;
    let made = server.ok(Method::POST, "/domains", json!({ "name": "Example.ORG" })).await;
    assert_eq!(made["name"], "example.org");
    assert_eq!(made["dkim"].as_array().map(Vec::len), Some(2));
    assert!(!made.to_string().contains("private"), "{made}");
    server.fails(Method::POST, "/domains", json!({ "name": "example.org" }), (409, "exists")).await;
    server.fails(Method::POST, "/domains", json!({ "name": "a b" }), (422, "invalid")).await;
    server.fails(Method::POST, "/domains", json!({ "nam": "b.example" }), (422, "invalid")).await;
    server.fails(Method::GET, "/domains/b.example", Value::Null, (404, "not_found")).await;
    server.fails(Method::GET, "/domains?limits=5", Value::Null, (400, "invalid")).await;

    let records = server.ok(Method::GET, "/domains/example.org/dns", Value::Null).await;
    let values: Vec<String> = records
        .as_array()
        .expect("a list")
        .iter()
        .map(|record| format!("{} {} {}", record["name"], record["type"], record["value"]))
        .collect();
    for expected in [
        r#""example.org" "MX" "10 mx.example.net.""#,
        r#""example.org" "TXT" "v=spf1 mx -all""#,
        r#""mx.example.net" "TXT" "v=spf1 a -all""#,
        r#""_imaps._tcp.example.org" "SRV" "0 1 993 mx.example.net.""#,
    ] {
        assert!(values.iter().any(|value| value == expected), "{expected} not in {values:#?}");
    }
    for key in ["rsa1._domainkey.example.org", "ed1._domainkey.example.org"] {
        let start = format!("\"{key}\" \"TXT\" \"v=DKIM1; k=");
        assert!(values.iter().any(|value| value.starts_with(&start)), "{key} not in {values:#?}");
    }

    server.ok(Method::POST, "/domains", json!({ "name": "mx.example.net" })).await;
    let records = server.ok(Method::GET, "/domains/mx.example.net/dns", Value::Null).await.to_string();
    assert_eq!(records.matches("v=spf1").count(), 1, "a name may have one SPF record only: {records}");

    let key = json!({ "selector": "ed2", "algorithm": "ed25519" });
    let with = server.ok(Method::POST, "/domains/example.org/dkim", key).await;
    assert_eq!(with["dkim"].as_array().map(Vec::len), Some(3));
    server.ok(Method::DELETE, "/domains/example.org/dkim/ed1", Value::Null).await;
    server.fails(Method::DELETE, "/domains/example.org/dkim/ed1", Value::Null, (404, "not_found")).await;
}

#[tokio::test]
async fn domain_alias_has_dns_records_of_its_own() {
    let server = Server::start().await;
    server.ok(Method::POST, "/domains", json!({ "name": "example.org" })).await;
    server
        .ok(Method::POST, "/alias-domains", json!({ "name": "old.example", "target": "example.org" }))
        .await;
    let records = async |name: &str| -> String {
        server.ok(Method::GET, &format!("/domains/{name}/dns"), Value::Null).await.to_string()
    };
    let domain = records("example.org").await;
    let alias = records("old.example").await;
    assert!(alias.contains("rsa1._domainkey.old.example"), "{alias}");
    assert_eq!(alias, domain.replace("example.org", "old.example"), "the same keys under another name");
}

#[tokio::test]
async fn checks_of_relay_domain_include_its_mailbox_server() {
    let server = Server::start().await;
    let (closed, _) = own_ports();
    let target = closed.local_addr().expect("bound").to_string();
    drop(closed);
    server.ok(Method::POST, "/domains", json!({ "name": "example.org", "relay_to": target })).await;
    let found = server.ok(Method::GET, "/domains/example.org/checks", Value::Null).await;
    let checks: Vec<_> =
        found.as_array().into_iter().flatten().map(|one| (&one["check"], &one["state"])).collect();
    let relays = format!("relays to {target}");
    assert_eq!(checks, [(&json!("MX"), &json!("unknown")), (&json!(relays), &json!("problem"))]);
}

#[tokio::test]
async fn domain_alias_cannot_delete_its_domain() {
    let server = Server::start().await;
    server.ok(Method::POST, "/domains", json!({ "name": "example.org" })).await;
    server.ok(Method::POST, "/accounts", json!({ "address": "ann@example.org" })).await;
    let further = json!({ "name": "old.example", "target": "example.org" });
    server.ok(Method::POST, "/alias-domains", further).await;
    for path in ["/domains/old.example?accounts=true", "/domains/old.example"] {
        server.fails(Method::DELETE, path, Value::Null, (400, "invalid")).await;
    }
    server.fails(Method::DELETE, "/domains/example.org", Value::Null, (400, "invalid")).await;
    server.ok(Method::GET, "/accounts/ann@example.org", Value::Null).await;
    let gone = server.ok(Method::DELETE, "/domains/example.org?accounts=true", Value::Null).await;
    assert!(gone.to_string().contains("deleted_accounts"), "{gone}");
    server.fails(Method::GET, "/domains/example.org", Value::Null, (404, "not_found")).await;
    server.ok(Method::DELETE, "/deleted-domains/example.org", Value::Null).await;
    server.fails(Method::GET, "/accounts/ann@example.org", Value::Null, (404, "not_found")).await;
}

#[tokio::test]
async fn patch_distinguishes_null_from_absent() {
    let server = Server::start().await;
    let new = json!({ "name": "example.org", "contact": "a@b.example", "quota_octets": 5 });
    server.ok(Method::POST, "/domains", new).await;
    let path = "/domains/example.org";
    let domain = server.ok(Method::PATCH, path, json!({ "quota_octets": null, "enabled": false })).await;
    assert_eq!((&domain["quota_octets"], &domain["enabled"]), (&Value::Null, &json!(false)));
    assert_eq!(domain["contact"], "a@b.example");
    server.ok(Method::PATCH, path, json!({ "enabled": true })).await;
    let settings = server.ok(Method::PATCH, "/settings", json!({ "postmaster": "a@b.example" })).await;
    assert_eq!(
        (&settings["default_domain"], &settings["postmaster"]),
        (&json!("example.org"), &json!("a@b.example"))
    );
    let settings = server.ok(Method::PATCH, "/settings", json!({ "postmaster": null })).await;
    assert_eq!(settings["postmaster"], Value::Null);
}

#[tokio::test]
async fn created_account_can_log_in() {
    let server = Server::start().await;
    server.ok(Method::POST, "/domains", json!({ "name": "example.org" })).await;
    let new = json!({ "address": "ann@example.org", "name": "Ann", "password": "correct horse battery" });
    let made = server.ok(Method::POST, "/accounts", new.clone()).await;
    assert_eq!((&made["has_password"], &made["keep_copy"]), (&json!(true), &json!(true)));
    assert!(!made.to_string().contains("argon2"), "{made}");
    server.fails(Method::POST, "/accounts", new, (409, "exists")).await;
    let short = json!({ "address": "bob@example.org", "password": "short" });
    server.fails(Method::POST, "/accounts", short, (400, "invalid")).await;
    let hash = json!({ "address": "bob@example.org", "password_hash": "$1$abc$def" });
    server.fails(Method::POST, "/accounts", hash, (400, "invalid")).await;
    server.fails(Method::POST, "/accounts", json!({ "address": "x@else.example" }), (404, "not_found")).await;

    let source = std::net::Ipv4Addr::LOCALHOST.into();
    let login = async |password: &str| {
        let password = Secret::new(password.to_owned());
        server.state.authenticator.verify("ann", &password, source, Protocol::Imap).await.is_ok()
    };
    assert!(login("correct horse battery").await);
    let change = json!({ "password": "another password", "forward": ["x@else.example"], "keep_copy": false });
    server.ok(Method::PATCH, "/accounts/ann@example.org", change).await;
    assert!(!login("correct horse battery").await && login("another password").await);
    let route = server.ok(Method::GET, "/resolve/ann@example.org", Value::Null).await;
    assert_eq!(route, json!({ "local": true, "accounts": [], "forwards": ["x@else.example"] }));

    server.ok(Method::DELETE, "/accounts/ann@example.org", Value::Null).await;
    server.fails(Method::GET, "/accounts/ann@example.org", Value::Null, (404, "not_found")).await;
    server.fails(Method::GET, "/accounts/ann", Value::Null, (400, "invalid")).await;
}

#[tokio::test]
async fn account_view_shows_used_storage() {
    let server = Server::start().await;
    server.ok(Method::POST, "/domains", json!({ "name": "example.org" })).await;
    let new = json!({ "address": "ann@example.org", "quota_octets": 1000 });
    let id = server.ok(Method::POST, "/accounts", new).await["id"].as_u64().expect("a number");
    let held = async || {
        let shown = server.ok(Method::GET, "/accounts/ann@example.org", Value::Null).await;
        assert_eq!((&shown["address"], &shown["quota_octets"]), (&json!("ann@example.org"), &json!(1000)));
        (shown["used_octets"].as_u64(), shown["messages"].as_u64())
    };
    assert_eq!(held().await, (Some(0), Some(0)));
    let ApiServices { directory, mail, bodies, .. } = &**server.state;
    let account = directory.account(AccountId(id)).await.expect("reads").expect("exists");
    let prefix = Bytes::from_static(b"Delivered-To: ann@example.org\r\n");
    let body = bodies.write(account.domain, b"Subject: x\r\n\r\n".as_slice()).await.expect("stages");
    let message = NewMessage {
        body: body.into(),
        local_header: prefix,
        summary: Bytes::new(),
        flags: Flags::default(),
        internal_date: Timestamp::now(),
    };
    let inbox = mail.mailbox(account.id, &MailboxName::inbox()).await.expect("exists").id;
    let size = 31 + 14;
    let messages = vec![message; 3];
    let limits = sterna_storage_mail::mailstore::Quota::default();
    mail.append(account.id, inbox, messages, limits).await.expect("files");
    assert_eq!(held().await, (Some(3 * size), Some(3)));
}

#[tokio::test]
async fn lists_are_paged_and_domain_deletion_needs_confirmation() {
    let server = Server::start().await;
    server.ok(Method::POST, "/domains", json!({ "name": "example.org" })).await;
    for number in 0..5 {
        server.ok(Method::POST, "/accounts", json!({ "address": format!("u{number}@example.org") })).await;
    }
    let alias = json!({ "address": "all@example.org", "targets": ["u0@example.org", "x@else.example"] });
    server.ok(Method::POST, "/aliases", alias).await;
    server.ok(Method::PUT, "/aliases/all@example.org", json!(["u1@example.org"])).await;
    server.ok(Method::POST, "/alias-domains", json!({ "name": "b.example", "target": "example.org" })).await;
    let page = server.ok(Method::GET, "/domains/example.org/accounts?limit=3", Value::Null).await;
    assert_eq!(page["items"].as_array().map(Vec::len), Some(3));
    let after = page["next"].as_str().expect("more");
    let rest =
        server.ok(Method::GET, &format!("/domains/example.org/accounts?after={after}"), Value::Null).await;
    assert_eq!((rest["items"].as_array().map(Vec::len), rest.get("next")), (Some(2), None));
    let aliases = server.ok(Method::GET, "/domains/example.org/aliases", Value::Null).await;
    assert_eq!(aliases["items"][0]["targets"], json!(["u1@example.org"]));
    let names = server.ok(Method::GET, "/alias-domains", Value::Null).await;
    assert_eq!(names["items"], json!([{ "name": "b.example", "target": "example.org" }]));

    let lines = async |path: &str| {
        let (_, text) =
            server.raw(Method::DELETE, &format!("/api/v1{path}"), Some(TOKEN), String::new()).await;
        text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect::<Vec<Value>>()
    };
    let refused = lines("/domains/example.org").await;
    assert_eq!(refused.last().expect("a line")["error"]["kind"], "invalid");
    let deleted = lines("/domains/example.org?accounts=true").await;
    assert_eq!(deleted, [json!({ "result": { "deleted_accounts": 5 } })]);
    let told = lines("/deleted-domains/example.org").await;
    assert_eq!(told, [json!({ "done": 5 }), json!({ "result": { "deleted_accounts": 5 } })]);
    let domains = server.ok(Method::GET, "/domains", Value::Null).await;
    assert_eq!(domains["items"], json!([]));
}

#[tokio::test]
async fn oversized_api_request_returns_413() {
    let server = Server::start().await;
    let long = json!({ "name": "x".repeat(ADMIN_REQUEST_OCTETS) });
    server.fails(Method::POST, "/domains", long, (413, "too_large")).await;
    server.fails(Method::POST, "/domains", Value::String("{".into()), (422, "invalid")).await;
}

#[tokio::test]
async fn drain_closes_idle_http_connections() {
    let server = Server::start().await;
    server.ok(Method::GET, "/domains", Value::Null).await;
    assert!(server.drain.shut_down(std::time::Duration::from_secs(60)).await, "idle connections are closed");
}

#[tokio::test]
async fn messages_are_imported_once_and_exported() {
    let server = Server::start().await;
    server.ok(Method::POST, "/domains", json!({ "name": "example.org" })).await;
    let ann = json!({ "address": "ann@example.org", "quota_octets": 100 });
    server.ok(Method::POST, "/accounts", ann).await;
    let account = "/accounts/ann@example.org";
    let new = json!({ "name": "Old/Mail", "subscribe": true });
    for _ in 0..2 {
        server.ok(Method::POST, &format!("{account}/mailboxes"), new.clone()).await;
    }
    let mailboxes = server.ok(Method::GET, &format!("{account}/mailboxes"), Value::Null).await;
    let old = mailboxes["items"].as_array().expect("a list").iter().find(|one| one["name"] == "Old/Mail");
    let old = old.expect("created");
    assert_eq!(old["subscribed"], json!(true));
    let path = format!("/api/v1{account}/mailboxes/{}/messages", old["id"]);
    let message = |copy: u8, text: &str| {
        let id = format!("{copy:032x}");
        let head = json!({
            "copy": id, "source": id, "content": id, "flags": ["\\Seen", "work"], "internal_date": 1000,
            "octets": text.len(),
        });
        format!("{head}\n{text}")
    };
    let send = async |body: String| server.raw(Method::POST, &path, Some(TOKEN), body).await;
    let text = "Subject: x\r\n\r\nbody\r\n";
    let (status, answer) =
        send(message(1, text) + &message(2, "bare\n") + &message(1, "") + &message(3, "")).await;
    assert_eq!(status, StatusCode::OK, "{answer}");
    let answer: Value = serde_json::from_str(&answer).expect("JSON");
    let outcomes = answer["outcomes"].as_array().expect("a list");
    assert_eq!(
        (&outcomes[0], &outcomes[2], &outcomes[3]),
        (&json!("stored"), &json!("existed"), &json!("text_needed"))
    );
    assert_eq!(outcomes[1]["refused"]["kind"], json!("invalid"));

    let id = format!("{:032x}", 1);
    let lookup = json!({ "ids": [id, format!("{:032x}", 9)] });
    let known = server.ok(Method::POST, &format!("{account}/import/lookup"), lookup).await;
    assert_eq!(known["contents"], json!([id, null]));
    let limits = server.ok(Method::GET, &format!("{account}/import"), Value::Null).await;
    let wanted =
        json!({ "message_octets": 1 << 20, "free_octets": 100 - text.len(), "compares_texts": true });
    assert_eq!(limits, wanted);
    let (_, exported) = server.raw(Method::GET, &path, Some(TOKEN), String::new()).await;
    let head = json!({ "uid": 1, "flags": ["\\Seen", "work"], "internal_date": 1000, "octets": text.len() });
    let (line, rest) = exported.split_once('\n').expect("a line");
    assert_eq!((serde_json::from_str::<Value>(line).expect("JSON"), rest), (head, text));

    let long = message(4, &"x\r\n".repeat(100));
    assert_eq!(send(long).await.0, StatusCode::INSUFFICIENT_STORAGE);
    for bad in ["no JSON\n", "{}\n", &message(5, text)[..100]] {
        assert_eq!(send(bad.to_owned()).await.0, StatusCode::BAD_REQUEST, "{bad}");
    }
    let most = sterna_node_import::copy::IMPORT_REQUEST_OCTETS + (1 << 20);
    assert_eq!(send("x".repeat(most + 1)).await.0, StatusCode::PAYLOAD_TOO_LARGE);
}
