//! Tests logins by SCRAM with a client that derives its keys without the server's code.

use std::net::Ipv4Addr;
use std::num::NonZeroU32;

use aws_lc_rs::{digest, hmac, pbkdf2};
use sterna_storage_directory::{AppPassword, Directory, NewAccount, NewDomain, Restrictions};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::Timestamp;

use super::*;
use crate::LoginConfig;
use crate::sasl::{Credentials, Mechanism, Mechanisms, Step};
use crate::throttle::LOGIN_FAILURES;

const HOME: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));

struct Fixture {
    directory: Directory,
    authenticator: Authenticator,
}

impl Fixture {
    /// Creates ann@a.example with the password `right`. The password is set as a hash, so it has no SCRAM
    /// keys yet.
    async fn new() -> Self {
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        let directory = directory.with_cluster_key(Secret::new([7; 32]));
        let config = LoginConfig { hash_memory_kib: 64, hash_passes: 1, ..LoginConfig::default() };
        let mut authenticator = Authenticator::new(directory.clone(), &config).expect("valid costs");
        let shared = Arc::get_mut(&mut authenticator.shared).expect("not shared yet");
        shared.refusal_interval = std::time::Duration::from_millis(1);
        directory.create_domain(NewDomain::named("a.example".parse().expect("name"))).await.expect("made");
        let hash = authenticator.passwords().hash("right").await.expect("hashes");
        let new = NewAccount { password_hash: Some(hash), ..NewAccount::at(ann()) };
        directory.create_account(new, async |_, _| Ok(())).await.expect("made");
        Self { directory, authenticator }
    }

    async fn account(&self) -> Arc<Account> {
        self.directory.account_by_address(&ann()).await.expect("reads").expect("exists")
    }

    async fn is_offered(&self) -> bool {
        self.authenticator.check_scram_keys(&mut None).await;
        self.authenticator.mechanisms(None) != Mechanisms::PASSWORDS
    }

    /// Logs in with the password in the clear, and waits until the keys are stored.
    async fn log_in_once(&self) {
        let password = Secret::new("right".to_owned());
        self.authenticator.verify("ann", &password, HOME, Protocol::Imap).await.expect("logs in");
        while self.account().await.scram.is_empty() {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    }

    /// Logs in by SCRAM, checks the server's signature, and returns the account.
    async fn scram(&self, login: &str, password: &str, source: IpAddr) -> Result<Arc<Account>, LoginError> {
        let mechanism = Mechanism::Scram(scram::ChannelBinding::NotOffered);
        let bare = format!("n={login},r=fyko+d2lbbFgONRv9qkxdawL");
        let (_, step) = Exchange::start(mechanism, Some(format!("n,,{bare}").as_bytes()));
        let mut next = self.next(step, source).await?;
        let first = String::from_utf8(next.text.clone()).expect("UTF-8");
        let value = |name: &str| first.split(',').find_map(|part| part.strip_prefix(name)).expect("found");
        let salt = STANDARD.decode(value("s=")).expect("base64");
        let rounds: NonZeroU32 = value("i=").parse().expect("a number");
        let mut salted = [0; 32];
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, rounds, &salt, password.as_bytes(), &mut salted);
        let sign = |key: &[u8], text: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text);
        let client_key = sign(&salted, b"Client Key");
        let without_proof = format!("c=biws,r={}", value("r="));
        let signed = format!("{bare},{first},{without_proof}");
        let stored_key = digest::digest(&digest::SHA256, client_key.as_ref());
        let signature = sign(stored_key.as_ref(), signed.as_bytes());
        let proof: Vec<u8> =
            client_key.as_ref().iter().zip(signature.as_ref()).map(|(key, sign)| key ^ sign).collect();
        let answer = format!("{without_proof},p={}", STANDARD.encode(proof));
        let step = next.exchange.respond(answer.as_bytes());
        let mut last = self.next(step, source).await?;
        let server_key = sign(&salted, b"Server Key");
        let expected = format!("v={}", STANDARD.encode(sign(server_key.as_ref(), signed.as_bytes())));
        assert_eq!(String::from_utf8_lossy(&last.text), expected);
        let Step::Credentials(confirmed) = last.exchange.respond(b"") else { panic!("not confirmed") };
        match self.authenticator.authenticate(&confirmed, source, Protocol::Imap).await? {
            Accepted::Account(account, _) => Ok(account),
            Accepted::Continue(more) => panic!("{more:?}"),
        }
    }

    async fn next(&self, step: Step, source: IpAddr) -> Result<crate::sasl::NextChallenge, LoginError> {
        let Step::Credentials(credentials) = step else { panic!("{step:?}") };
        match self.authenticator.authenticate(&credentials, source, Protocol::Imap).await? {
            Accepted::Continue(next) => Ok(next),
            Accepted::Account(account, _) => panic!("logged in too early: {account:?}"),
        }
    }

    async fn salt(&self, login: &str) -> Vec<u8> {
        let mechanism = Mechanism::Scram(scram::ChannelBinding::NotOffered);
        let (_, step) = Exchange::start(mechanism, Some(format!("n,,n={login},r=x").as_bytes()));
        let next = self.next(step, HOME).await.expect("a challenge");
        next.text.splitn(2, |octet| *octet == b',').last().expect("a salt").to_vec()
    }
}

fn ann() -> Address {
    "ann@a.example".parse().expect("address")
}

#[tokio::test]
async fn scram_works_after_first_login_with_password() {
    let fixture = Fixture::new().await;
    assert!(!fixture.is_offered().await);
    let refused = fixture.scram("ann", "right", HOME).await.map(|account| account.id);
    assert_eq!(refused, Err(LoginError::Unavailable), "missing keys are a temporary failure");
    fixture.log_in_once().await;
    assert!(fixture.is_offered().await);
    for login in ["ann", "ANN@A.example"] {
        let account = fixture.scram(login, "right", HOME).await.expect("logs in");
        assert_eq!(account.address, ann());
    }
    assert_eq!(fixture.scram("ann", "Right", HOME).await.map(drop), Err(LoginError::Invalid));
}

#[tokio::test]
async fn scram_keys_end_with_their_password() {
    let fixture = Fixture::new().await;
    fixture.log_in_once().await;
    let new = fixture.authenticator.store(&ann(), "new").await.expect("stored");
    let change = |account: &mut Account| {
        account.password_hash = Some(new.hash.clone());
        account.scram.extend(new.scram.clone());
        Ok(())
    };
    let changed =
        fixture.directory.update_account(fixture.account().await.id, change).await.expect("updated");
    assert_eq!(changed.scram.len(), 1, "the keys of the old password are removed");
    assert!(fixture.is_offered().await);
    assert!(fixture.scram("ann", "new", HOME).await.is_ok());
    assert_eq!(fixture.scram("ann", "right", HOME).await.map(drop), Err(LoginError::Invalid));
}

#[tokio::test]
async fn wrong_proofs_lock_login_like_wrong_passwords() {
    let fixture = Fixture::new().await;
    fixture.log_in_once().await;
    for login in ["ann", "nobody"] {
        for wrong in 0..LOGIN_FAILURES {
            let refused = fixture.scram(login, &wrong.to_string(), ELSEWHERE).await.map(drop);
            assert_eq!(refused, Err(LoginError::Invalid), "{login}");
        }
        let refused = fixture.scram(login, "right", ELSEWHERE).await.map(drop);
        assert!(matches!(refused, Err(LoginError::Locked { .. })), "{login}: {refused:?}");
        let password = Secret::new("right".to_owned());
        let refused =
            fixture.authenticator.verify(login, &password, ELSEWHERE, Protocol::Imap).await.map(drop);
        assert!(matches!(refused, Err(LoginError::Locked { .. })), "{login}: {refused:?}");
    }
    assert!(fixture.scram("ann", "right", HOME).await.is_ok(), "another source");
}

#[tokio::test]
async fn unknown_accounts_have_stable_salts() {
    let fixture = Fixture::new().await;
    let other_node = Fixture::new().await;
    for login in ["ann", "nobody", "x@b.example"] {
        assert_eq!(fixture.salt(login).await, other_node.salt(login).await, "{login}");
    }
    assert_eq!(fixture.salt("Nobody@A.example").await, fixture.salt("nobody").await);
    assert_ne!(fixture.salt("nobody").await, fixture.salt("ann").await);
}

#[tokio::test]
async fn app_passwords_work_with_scram() {
    let fixture = Fixture::new().await;
    fixture.log_in_once().await;
    let account = fixture.account().await;
    let password = app_password::generate();
    let id = app_password::hash(&password).expect("valid");
    let name = "Phone".to_owned();
    let created = Timestamp::now();
    let old = AppPassword {
        id,
        name,
        created,
        last_used: None,
        scram: None,
        restrictions: Restrictions::default(),
    };
    fixture.directory.put_app_password(account.id, &old).await.expect("stored");
    assert!(!fixture.is_offered().await, "the app password has no SCRAM keys");
    assert_eq!(fixture.scram("ann", password.expose(), HOME).await.map(drop), Err(LoginError::Invalid));
    fixture.authenticator.verify("ann", &password, HOME, Protocol::Imap).await.expect("logs in");
    let stored = async || fixture.directory.app_passwords(account.id).await.expect("reads").remove(0);
    while stored().await.scram.is_none() {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
    assert!(fixture.is_offered().await);
    assert!(fixture.scram("ann", password.expose(), HOME).await.is_ok());
    let second_factor = |account: &mut Account| {
        account.second_factor = true;
        Ok(())
    };
    fixture.directory.update_account(account.id, second_factor).await.expect("updated");
    assert!(fixture.scram("ann", password.expose(), HOME).await.is_ok());
    assert_eq!(fixture.scram("ann", "right", HOME).await.map(drop), Err(LoginError::AppPasswordNeeded));
    let credentials = Credentials {
        authorization_id: Some("bob@a.example".into()),
        login: "ann".into(),
        proof: crate::sasl::Proof::Password(password),
    };
    assert!(fixture.authenticator.authenticate(&credentials, HOME, Protocol::Imap).await.is_err());
}

#[tokio::test]
async fn scram_respects_restrictions_of_app_passwords() {
    let fixture = Fixture::new().await;
    fixture.log_in_once().await;
    for (protocol, expected) in [("imap", Ok(())), ("smtp", Err(LoginError::AppPasswordNeeded))] {
        let password = app_password::generate();
        let restrictions = Restrictions { protocols: vec![protocol.into()], expires: None };
        let id = app_password::id(&password, &restrictions).expect("valid");
        let scram = fixture.authenticator.app_password_keys(&ann(), &password, id).await;
        let name = protocol.to_owned();
        let created = Timestamp::now();
        let new = AppPassword { id, name, created, last_used: None, scram, restrictions };
        fixture.directory.put_app_password(fixture.account().await.id, &new).await.expect("stored");
        assert!(fixture.is_offered().await);
        assert_eq!(fixture.scram("ann", password.expose(), HOME).await.map(drop), expected);
    }
}
