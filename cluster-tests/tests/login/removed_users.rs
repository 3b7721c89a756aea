//! Sessions end when their user leaves an LDAP directory that has no sync. A server checks that only every five
//! minutes, so the test runs the check itself, against OpenLDAP.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use metrics_exporter_prometheus::PrometheusBuilder;
use sterna_cluster_tests::openldap::{BASE, OpenLdap, READER, READER_PASSWORD};
use sterna_cluster_tests::{needs, require};
use sterna_gateway_login::session_validity::{self, SessionValidity};
use sterna_gateway_login::{Authenticator, LdapConfig, LdapUser, LoginConfig, PasswordSource, Protocol};
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::Secret;

const ANN: &str = "ann@a.example";

/// Returns the settings with which a domain searches this server.
fn searched(ldap: &OpenLdap, domain: &str) -> LdapConfig {
    let file = ldap.authority().with_file_name("password");
    std::fs::write(&file, READER_PASSWORD).expect("a writable folder");
    LdapConfig {
        domains: vec![domain.parse().expect("a name")],
        servers: vec![ldap.url()],
        starttls: true,
        authority: Some(ldap.authority().to_owned()),
        user: LdapUser::Search {
            base: BASE.into(),
            filter: "(mail={address})".into(),
            reader: Some((READER.into(), PasswordSource::File(file))),
            hash_attribute: None,
        },
        ids: None,
    }
}

/// The logins of one node.
struct Logins {
    directory: Directory,
    config: LoginConfig,
    authenticator: Authenticator,
}

impl Logins {
    async fn start(ldap: Vec<LdapConfig>) -> Self {
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        let directory = directory.with_cluster_key(Secret::new([1; 32]));
        for domain in ldap.iter().flat_map(|one| &one.domains) {
            directory.create_domain(NewDomain::named(domain.clone())).await.expect("made");
        }
        let config = LoginConfig { ldap, hash_memory_kib: 64, hash_passes: 1, ..LoginConfig::default() };
        let authenticator = Authenticator::new(directory.clone(), &config).expect("valid");
        Self { directory, config, authenticator }
    }

    /// Creates an account, and logs in.
    async fn session(&self, address: &str) -> Arc<Account> {
        let new = NewAccount::at(address.parse().expect("an address"));
        self.directory.create_account(new, async |_, _| Ok(())).await.expect("made");
        let password = Secret::new("ldap word".to_owned());
        let login = self.authenticator.verify(address, &password, Ipv4Addr::LOCALHOST.into(), Protocol::Imap);
        login.await.expect("logs in").0
    }

    async fn has_ended(&self, session: &Arc<Account>) -> bool {
        match session_validity::check(&self.directory, session).await {
            SessionValidity::Valid(_) => false,
            SessionValidity::Revoked => true,
            SessionValidity::Unknown => panic!("the account cannot be read"),
        }
    }
}

/// Returns the LDIF of users with these addresses.
fn entries(addresses: &[String]) -> String {
    let entry = |address: &String| {
        let name = address.split('@').next().expect("a local part");
        format!(
            "dn: uid={name},ou=people,{BASE}\nobjectClass: inetOrgPerson\nuid: {name}\ncn: {name}\nsn: {name}\n\
             mail: {address}\nuserPassword: ldap word\n"
        )
    };
    addresses.iter().map(entry).collect::<Vec<_>>().join("\n")
}

#[tokio::test]
async fn user_removed_from_ldap_loses_sessions() {
    require!(needs::program("slapd"));
    let mut ldap = OpenLdap::start(ANN, "ldap word");
    let logins = Logins::start(vec![searched(&ldap, "a.example")]).await;
    let session = logins.session(ANN).await;
    let check_ends_it = async || {
        logins.authenticator.end_sessions_of_removed_users().await;
        logins.has_ended(&session).await
    };

    assert!(!check_ends_it().await);
    ldap.kill();
    assert!(!check_ends_it().await, "an outage ends no session");
    ldap.replace_user("bob@a.example", "ldap word");
    assert!(check_ends_it().await);
}

#[tokio::test]
async fn broken_or_slow_directory_affects_no_other() {
    require!(needs::program("slapd"));
    let recorder = PrometheusBuilder::new().build_recorder();
    let _recording = metrics::set_default_local_recorder(&recorder);
    let gauge = || {
        let page = recorder.handle().render();
        page.lines()
            .find_map(|line| line.strip_prefix("sterna_missing_users_with_sessions ")?.parse::<usize>().ok())
    };
    let many: Vec<String> = (0..11).map(|number| format!("user{number}@b.example")).collect();
    let few = [ANN, "bob@a.example"].map(str::to_owned);
    let mut broken = OpenLdap::with_entries(&entries(&many));
    let mut sound = OpenLdap::with_entries(&entries(&few));
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    let mut first = searched(&broken, "b.example");
    first.servers.push(format!("ldap://{}", silent.local_addr().expect("bound")));
    let logins = Logins::start(vec![first, searched(&sound, "a.example")]).await;
    let mut spared = Vec::new();
    for address in &many {
        spared.push(logins.session(address).await);
    }
    let ann = logins.session(&few[0]).await;
    let bob = logins.session(&few[1]).await;
    logins.authenticator.end_sessions_of_removed_users().await;
    assert_eq!(gauge(), Some(0));

    broken.replace_user("other@b.example", "ldap word");
    sound.replace_entries(&entries(&few[1..]));
    logins.authenticator.end_sessions_of_removed_users().await;
    assert!(logins.has_ended(&ann).await);
    for session in spared.iter().chain([&bob]) {
        assert!(!logins.has_ended(session).await, "{}", session.address);
    }
    assert_eq!(gauge(), Some(many.len()));
    sound.replace_user("other@a.example", "ldap word");
    let restarted = Authenticator::new(logins.directory.clone(), &logins.config).expect("valid");
    assert!(!restarted.admit_stored_session(&spared[0]).await);

    // Each lookup in the first directory now waits for the silent server.
    broken.kill();
    let ended = async {
        while !logins.has_ended(&bob).await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        biased;
        () = logins.authenticator.end_sessions_of_removed_users() => panic!("the session outlasted the check"),
        () = restarted.end_sessions_of_removed_users() => panic!("the silent server has answered"),
        () = ended => {}
    }
    // The check has dropped the cached answer. The next request of a refused user still waits for no lookup.
    assert_eq!(restarted.admit_stored_session(&spared[0]).now_or_never(), Some(false));
}
