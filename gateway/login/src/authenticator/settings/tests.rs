//! Tests changes of the settings of a running authenticator.

use std::net::{IpAddr, Ipv4Addr};
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};

use sterna_gateway_net::Drain;
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::Secret;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;
use crate::authenticator::SetUpError;
use crate::session_validity::{SessionValidity, check};
use crate::{
    Authenticator, ClaimRules, ConsoleConfig, HostedDomain, LOGIN_FAILURES, LdapConfig, LdapUser, LoginError,
    Protocol,
};

const HOME: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

/// An LDAP server that accepts every bind, and finds no entry in a search.
struct Ldap {
    config: LdapConfig,
    requests: Arc<AtomicUsize>,
}

impl Ldap {
    async fn start(domain: &str) -> Self {
        const BIND_REQUEST: u8 = 0x60;
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let config = LdapConfig {
            domains: vec![domain.parse().expect("a name")],
            servers: vec![format!("ldap://{}", listener.local_addr().expect("bound"))],
            starttls: false,
            authority: None,
            user: LdapUser::Name("{address}".into()),
            ids: None,
        };
        let requests = Arc::<AtomicUsize>::default();
        let counter = requests.clone();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = Vec::new();
                while request.len() < 6 && stream.read_buf(&mut request).await.expect("reads") > 0 {}
                counter.fetch_add(1, Ordering::SeqCst);
                let kind = if request[5] == BIND_REQUEST { 0x61 } else { 0x65 };
                stream.write_all(&[0x30, 12, 2, 1, 1, kind, 7, 10, 1, 0, 4, 0, 4, 0]).await.expect("writes");
                tokio::spawn(async move { stream.read_to_end(&mut request).await });
            }
        });
        Self { config, requests }
    }

    fn requests(&self) -> usize {
        self.requests.load(Ordering::SeqCst)
    }
}

struct Fixture {
    directory: Directory,
    authenticator: Authenticator,
    config: LoginConfig,
}

impl Fixture {
    /// Creates ann@a.example without a password, and bob@a.example with the password `right`.
    async fn new() -> Self {
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        let directory = directory.with_cluster_key(Secret::new([1; 32]));
        let config =
            LoginConfig { hash_memory_kib: 64, hash_passes: 1, scram: false, ..LoginConfig::default() };
        let mut authenticator = Authenticator::new(directory.clone(), &config).expect("valid costs");
        Arc::get_mut(&mut authenticator.shared).expect("not shared yet").refusal_interval =
            Duration::from_millis(1);
        directory.create_domain(NewDomain::named("a.example".parse().expect("name"))).await.expect("made");
        let hash = authenticator.passwords().hash("right").await.expect("hashes");
        for (address, password_hash) in [("ann@a.example", None), ("bob@a.example", Some(hash))] {
            let new = NewAccount { password_hash, ..NewAccount::at(address.parse().expect("address")) };
            directory.create_account(new, async |_, _| Ok(())).await.expect("made");
        }
        Self { directory, authenticator, config }
    }

    fn change(&mut self, change: impl FnOnce(&mut LoginConfig)) {
        change(&mut self.config);
        self.authenticator.prepare(&self.config).expect("valid").apply();
    }

    async fn login(&self, login: &str, password: &str) -> Result<Arc<Account>, LoginError> {
        let password = Secret::new(password.to_owned());
        Ok(self.authenticator.verify(login, &password, HOME, Protocol::Imap).await?.0)
    }

    async fn has_ended(&self, session: &Arc<Account>) -> bool {
        matches!(check(&self.directory, session).await, SessionValidity::Revoked)
    }

    fn hashes(&self) -> usize {
        self.authenticator.passwords().checks.load(Ordering::Relaxed)
    }
}

async fn wait_until(condition: impl AsyncFn() -> bool) {
    let wait = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), wait).await.expect("the condition holds in time");
}

fn provider(issuer: &str) -> IdentityProviderConfig {
    let rules = ClaimRules {
        audience: vec!["mail".into()],
        clients: Vec::new(),
        claim: "email".into(),
        trust_addresses: false,
        hosted_domain: HostedDomain::Ignored,
        source_id_claims: Vec::new(),
    };
    let console = ConsoleConfig {
        url: "https://mail.a.example/".into(),
        client_id: "console".into(),
        secret: None,
        name: issuer.into(),
        scopes: Vec::new(),
        groups_claim: "groups".into(),
        groups_claim_optional: false,
        roles: Vec::new(),
        role_lifetime: None,
    };
    IdentityProviderConfig {
        issuer: issuer.into(),
        rules,
        binds_subject: true,
        domains: Vec::new(),
        authority: None,
        introspection: None,
        console: Some(console),
    }
}

#[tokio::test]
async fn cached_password_lasts_as_long_as_its_table() {
    let mut fixture = Fixture::new().await;
    let ldap = Ldap::start("a.example").await;
    let other = Ldap::start("b.example").await;
    assert_eq!(fixture.login("ann", "outer").await.err(), Some(LoginError::Invalid));
    fixture.change(|config| config.ldap.push(ldap.config.clone()));
    fixture.login("ann", "outer").await.expect("the refusal is not remembered");
    fixture.change(|config| config.ldap.insert(0, other.config.clone()));
    fixture.login("ann", "outer").await.expect("logs in");
    assert_eq!(ldap.requests(), 1, "a table that only moves keeps its cached logins");
    fixture.change(|config| config.ldap[1].user = LdapUser::Name("{local}".into()));
    fixture.login("ann", "outer").await.expect("logs in");
    assert_eq!(ldap.requests(), 2, "a changed table is asked again");
    fixture.change(|config| config.ldap.truncate(1));
    assert_eq!(fixture.login("ann", "outer").await.err(), Some(LoginError::Invalid));
    assert_eq!(other.requests(), 0);
}

#[tokio::test]
async fn added_table_checks_users_watched_before() {
    let mut fixture = Fixture::new().await;
    let ldap = Ldap::start("a.example").await;
    let other = Ldap::start("b.example").await;
    let mut follow = pin!(fixture.authenticator.clone().follow_external_users());
    fixture.change(|config| config.ldap.push(ldap.config.clone()));
    assert!(futures::poll!(&mut follow).is_pending());
    let ann = fixture.login("ann", "outer").await.expect("logs in");
    let bob = fixture.login("bob", "right").await.expect("logs in");
    let filter = "(mail={address})".into();
    let user = LdapUser::Search { base: "o=a".into(), filter, reader: None, hash_attribute: None };
    fixture.change(|config| {
        config.ldap = vec![other.config.clone(), LdapConfig { user, ..ldap.config.clone() }]
    });
    // The first poll adds the loops, and starts their timers.
    assert!(futures::poll!(&mut follow).is_pending());
    assert!(!fixture.has_ended(&ann).await);
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(5 * 60)).await;
    tokio::time::resume();
    tokio::select! {
        () = follow => panic!("the checks have ended"),
        () = wait_until(async || fixture.has_ended(&ann).await) => {}
    }
    assert!(!fixture.has_ended(&bob).await);
    assert_eq!(other.requests(), 0);
}

#[tokio::test]
async fn change_keeps_locks_and_cached_logins() {
    let mut fixture = Fixture::new().await;
    fixture.login("bob", "right").await.expect("logs in");
    for wrong in 0..LOGIN_FAILURES {
        assert_eq!(fixture.login("nobody", &wrong.to_string()).await.err(), Some(LoginError::Invalid));
    }
    let hashes = fixture.hashes();
    let ldap = Ldap::start("a.example").await;
    fixture.change(|config| config.ldap.push(ldap.config.clone()));
    assert!(matches!(fixture.login("nobody", "another").await, Err(LoginError::Locked { .. })));
    fixture.login("bob", "right").await.expect("logs in");
    assert_eq!(fixture.hashes(), hashes);
    fixture.change(|config| config.cache_idle = Duration::from_secs(60));
    fixture.login("bob", "right").await.expect("logs in");
    assert_eq!(fixture.hashes(), hashes + 1, "an entry must not outlast a shorter lifetime");
}

#[tokio::test]
async fn added_shared_source_is_not_counted() {
    let mut fixture = Fixture::new().await;
    let is_counted =
        |fixture: &Fixture| fixture.authenticator.shared.attempt_keys("", None, HOME, 0).sources[0].is_some();
    assert!(is_counted(&fixture));
    fixture.change(|config| config.shared_sources.push("192.0.2.0/24".parse().expect("a network")));
    assert!(!is_counted(&fixture));
}

#[tokio::test]
async fn higher_cost_replaces_hash_and_keeps_sessions() {
    let mut fixture = Fixture::new().await;
    let pool = fixture.authenticator.passwords().clone();
    let session = fixture.login("bob", "right").await.expect("logs in");
    fixture.change(|config| config.hash_passes = 2);
    assert!(pool.hash("new").await.expect("hashes").expose().contains("t=2"));
    let bob = fixture.login("bob", "right").await.expect("logs in");
    assert!(bob.password_hash.as_ref().expect("has one").expose().contains("t=2"));
    assert!(!fixture.has_ended(&session).await);
}

#[tokio::test]
async fn scram_is_offered_as_settings_allow() {
    let mut fixture = Fixture::new().await;
    let authenticator = fixture.authenticator.clone();
    let is_offered = || authenticator.mechanisms(None) != Mechanisms::PASSWORDS;
    let ldap = Ldap::start("b.example").await;
    let mut follow = pin!(authenticator.clone().follow_scram_keys(Drain::new()));
    assert!(futures::poll!(&mut follow).is_pending());
    fixture.change(|config| config.scram = true);
    let bob = fixture.login("bob", "right").await.expect("logs in");
    let stored = async || fixture.directory.account(bob.id).await.expect("reads").expect("exists");
    wait_until(async || !stored().await.scram.is_empty()).await;
    tokio::time::pause();
    tokio::select! {
        () = follow => panic!("the checks have ended"),
        () = wait_until(async || is_offered()) => {}
    }
    fixture.change(|config| config.ldap.push(ldap.config.clone()));
    assert!(!is_offered());
}

#[tokio::test]
async fn unchanged_provider_keeps_its_state() {
    let mut fixture = Fixture::new().await;
    fixture.change(|config| {
        config.identity_providers = vec![provider("https://a.example"), provider("https://b.example")]
    });
    assert_eq!(fixture.authenticator.mechanisms(None), Mechanisms::PASSWORDS_AND_TOKENS);
    let before = fixture.authenticator.console_providers();
    fixture.change(|config| {
        config.identity_providers[0].binds_subject = false;
        config.identity_providers.reverse();
    });
    let current =
        |index: usize| fixture.authenticator.console_provider(before[index].id()).expect("has the same id");
    assert!(!current(0).provider.config().binds_subject);
    assert!(Arc::ptr_eq(&current(1), &before[1]));
    fixture.change(|config| config.identity_providers.clear());
    assert!(fixture.authenticator.console_providers().is_empty());
    assert_eq!(fixture.authenticator.mechanisms(None), Mechanisms::PASSWORDS);
}

#[tokio::test]
async fn failed_or_dropped_preparation_changes_nothing() {
    let fixture = Fixture::new().await;
    let folder = tempfile::tempdir().expect("a folder");
    let mut config = LoginConfig {
        identity_providers: vec![provider("https://a.example")],
        hash_passes: 2,
        ..fixture.config.clone()
    };
    drop(fixture.authenticator.prepare(&config).expect("valid"));
    config.identity_providers[0].authority = Some(folder.path().join("missing.pem"));
    assert!(matches!(fixture.authenticator.prepare(&config), Err(SetUpError::Tls(_))));
    assert!(fixture.authenticator.console_providers().is_empty());
    assert!(fixture.authenticator.passwords().hash("new").await.expect("hashes").expose().contains("t=1"));
}
