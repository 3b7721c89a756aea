//! Verifies credentials: checks the throttle, then the cache of successful logins, then hashes the password.

mod admission;
mod confirmation;
mod console_login;
mod first_sign_on;
mod priority;
mod removed_users;
mod scram_login;
mod settings;
mod stored_hash;
mod token_login;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_gateway_message::date;
use sterna_gateway_net::TlsError;
use sterna_gateway_net::budget::{self, Payer};
use sterna_gateway_net::ip_network::{Network, network_key, source_key, source_networks};
use sterna_storage_directory::{Account, Directory, Rehash};
use sterna_storage_types::{AccountId, Cache, Credential, DomainName, Login, Secret, Timestamp, boxed};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use self::settings::{Settings, VerifiedPassword};
use super::app_password;
use super::config::LoginConfig;
use super::error::LoginError;
use super::external::{Source, WatchedUser};
use super::given_password::GivenPassword;
use super::password::{Hashing, PasswordError, PasswordPool, normalize};
use super::protocol::Protocol;
use super::recent_logins::{RecentLogins, has_network, has_source};
use super::sasl::{Accepted, Credentials, Mechanisms, Proof};
use super::session_validity::SessionKind;
use super::shared_cache::SharedLoginCache;
use super::throttle::{ACCOUNT_LOCK, AttemptKeys, Decision, Key, SOURCE_FAILURES, Throttle, Verification};
use crate::metrics;

/// Maximum login name length, in octets: the longest address.
///
/// Past the limit: the login fails like any wrong name.
const LOGIN_OCTETS: usize = 320;
/// How long a login waits while the account's imported password hash is replaced. If the write cannot commit,
/// for example without a quorum, the login stops waiting after this time and proceeds.
const HASH_REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a login that only a known source may make waits for the account's login history.
const LOGIN_HISTORY_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval by which the reply to a refused login is delayed. The response time thus does not depend on the
/// cost of the password hash. The interval is longer than nearly all password checks.
///
/// Past the limit: a wrong login is answered after this time, or a multiple of it.
const LOGIN_REFUSAL_INTERVAL: Duration = Duration::from_millis(500);

/// Why logins cannot be verified with these settings.
#[derive(Debug, thiserror::Error)]
pub enum SetUpError {
    /// The configured cost of password hashes is not valid.
    #[error(transparent)]
    Password(#[from] PasswordError),
    /// The CA of an LDAP server, SQL server or identity provider cannot be read.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// Verifies logins; cheap to clone. Each node has only one authenticator, so that failures count across all
/// protocols.
#[derive(Clone)]
pub struct Authenticator {
    shared: Arc<Shared>,
}

struct Shared {
    directory: Directory,
    passwords: PasswordPool,
    /// Notifies the background tasks of a change.
    settings: watch::Sender<Arc<Settings>>,
    /// Whether password hints are stored.
    stores_hints: bool,
    /// The accounts with a password in LDAP or SQL that have had a session on this node.
    watched_users: Mutex<BTreeMap<AccountId, WatchedUser>>,
    /// Whether SCRAM works for all accounts.
    offers_scram: AtomicBool,
    throttle: Mutex<Throttle>,
    recent_logins: RecentLogins,
    /// The passwords that any node has verified. A single server has none.
    shared_cache: OnceLock<Arc<SharedLoginCache>>,
    /// Random key for all keyed hashes of the authenticator. It lives as long as the process.
    key: [u8; 32],
    /// The reply to a refused login is delayed until the time since the start of the login is a multiple of
    /// this interval.
    refusal_interval: Duration,
}

/// New settings that are ready to be put in force.
#[must_use]
pub struct LoginChange {
    authenticator: Authenticator,
    settings: Settings,
    hashing: Hashing,
}

impl Authenticator {
    /// Builds all that `config` needs, and changes nothing. `hash_threads` and `stored_hints` keep the values that
    /// [`Self::new`] has got.
    pub fn prepare(&self, config: &LoginConfig) -> Result<LoginChange, SetUpError> {
        Ok(LoginChange {
            authenticator: self.clone(),
            settings: Settings::new(config, Some(&self.shared.settings()))?,
            hashing: Hashing::new(config.hash_cost())?,
        })
    }
}

impl LoginChange {
    /// Puts the settings in force. A password check that has begun uses its former directory. No session ends.
    pub fn apply(self) {
        let Self { authenticator: Authenticator { shared }, settings, hashing } = self;
        let idle = settings.successes.idle;
        shared.passwords.set_hashing(hashing);
        settings.external.report_spared_users();
        let previous = shared.settings.send_replace(Arc::new(settings));
        if let Some(cache) = shared.shared_cache.get().filter(|_| previous.successes.idle != idle) {
            cache.restart(idle);
        }
    }
}

/// One login attempt.
#[derive(Clone)]
struct LoginAttempt {
    /// The settings at its beginning, so that the directory that checks the password is the one in `credential_hash`.
    settings: Arc<Settings>,
    account: Option<Arc<Account>>,
    /// See [`Shared::whom`].
    whom: String,
    prepared: Secret<String>,
    credential_hash: [u8; 32],
    keys: AttemptKeys,
    /// The hint to store if this password is correct; `None` if hints are switched off.
    stored_hint: Option<u8>,
    source: IpAddr,
}

impl LoginAttempt {
    /// Returns the LDAP directory or SQL database that checks the password, with the account.
    fn external(&self) -> Option<(&Arc<Source>, &Account)> {
        let account = self.account.as_deref()?;
        Some((self.settings.external.password_source(account)?, account))
    }
}

#[boxed]
impl Authenticator {
    /// Creates an authenticator for the accounts of `directory`.
    pub fn new(directory: Directory, config: &LoginConfig) -> Result<Self, SetUpError> {
        let shared = Shared {
            directory,
            passwords: PasswordPool::new(config.hash_cost(), config.hash_threads)?,
            settings: watch::Sender::new(Arc::new(Settings::new(config, None)?)),
            stores_hints: config.stored_hints,
            watched_users: Mutex::default(),
            offers_scram: AtomicBool::new(false),
            throttle: Mutex::new(Throttle::new()),
            recent_logins: RecentLogins::new(config.stored_hints),
            shared_cache: OnceLock::new(),
            key: rand::random(),
            refusal_interval: LOGIN_REFUSAL_INTERVAL,
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Makes this node use the passwords that other nodes have verified. Later calls have no effect.
    pub fn set_shared_cache(&self, cache: Arc<SharedLoginCache>) {
        self.shared.shared_cache.get_or_init(|| cache);
    }

    /// Returns the pool that hashes passwords. Callers also use it to hash new passwords.
    pub fn passwords(&self) -> &PasswordPool {
        &self.shared.passwords
    }

    /// Returns the logins that [`Self::login_ended`] has recorded.
    pub fn recent_logins(&self) -> &RecentLogins {
        &self.shared.recent_logins
    }

    /// Counts a mail program's login in the metrics. A successful login is also recorded, so that the
    /// account's owner can see it, and the connection's further work is charged to the account.
    pub fn login_ended(&self, protocol: Protocol, source: IpAddr, outcome: &Result<Accepted, LoginError>) {
        metrics::login_ended(protocol.name(), outcome);
        if let Ok(Accepted::Account(account, credential)) = outcome {
            budget::charge_to(Payer::Account(account.id));
            self.shared.recent_logins.record(account.id, protocol.name(), source, *credential);
        }
    }

    /// Returns the SASL mechanisms to offer on a connection. `tls_exporter` is the connection's channel
    /// binding value, if it has one.
    pub fn mechanisms(&self, tls_exporter: Option<[u8; 32]>) -> Mechanisms {
        let settings = self.shared.settings();
        match settings.allows_scram() && self.shared.offers_scram.load(Ordering::Relaxed) {
            true => settings.mechanisms.with_scram(tls_exporter),
            false => settings.mechanisms,
        }
    }

    /// Returns whether LDAP or SQL checks the password of this account.
    pub fn has_external_password(&self, account: &Account) -> bool {
        self.shared.settings().external.password_source(account).is_some()
    }

    /// Returns whether LDAP or SQL checks the passwords of those accounts of a domain that have none here.
    pub fn has_external_passwords(&self, domain: &DomainName) -> bool {
        self.shared.settings().external.source_of(domain).is_some()
    }

    /// Returns whether an identity provider issues tokens for the account's domain.
    pub fn has_identity_provider(&self, account: &Account) -> bool {
        let settings = self.shared.settings();
        settings.identity_providers.iter().any(|provider| provider.config().serves(account.address.domain()))
    }

    /// Verifies the login of a mail program. Works like [`Authenticator::verify_own_password`], but also
    /// accepts app passwords. App passwords work even while the account is locked.
    pub async fn verify(
        &self,
        login: &str,
        password: &Secret<String>,
        source: IpAddr,
        protocol: Protocol,
    ) -> Result<(Arc<Account>, Credential), LoginError> {
        if app_password::hash(password).is_some() && login.len() <= LOGIN_OCTETS {
            let directory = &self.shared.directory;
            let account = self.account_for_login(login, source).await?;
            if let Some(account) = account.filter(|account| account.may_log_in())
                && let Some(found) =
                    app_password::find(directory, &account, password).await.map_err(unavailable)?
            {
                let admitted = self.admit_app_password(&account, &found, protocol, source).await?;
                let keys = match found.scram {
                    Some(_) => None,
                    None => self.app_password_keys(&account.address, password, found.id).await,
                };
                app_password::record_use(directory, account.id, &found, keys);
                return Ok(admitted);
            }
        }
        let (account, credential) = self.verify_own_password(login, password, source).await?;
        self.admit(&account, credential, None, source).await
    }

    /// Returns the account for `login` (an address, or a local part in the default domain) if the password is
    /// the account's own or its temporary one. If the caller is cancelled, a verification that waits for its turn
    /// ends, and one that has started continues. Both count. [`LoginError::Invalid`] is returned after the same
    /// delay, whatever the cause.
    pub async fn verify_own_password(
        &self,
        login: &str,
        password: &Secret<String>,
        source: IpAddr,
    ) -> Result<(Arc<Account>, Credential), LoginError> {
        let (account, verified) = self.in_equal_time(self.verify_now(login, password, source)).await?;
        if verified == VerifiedPassword::Own {
            self.note_external_login(&account);
            match account.password_hash {
                Some(_) => self.check_confirmed(&account, account.created).await?,
                None => self.confirm_by_login(&account).await,
            }
        }
        Ok((account, verified.credential()))
    }

    /// Like [`Authenticator::verify_own_password`], for a user who is logged in already. Ignores the cache of
    /// successful logins, so that a password in LDAP or SQL is checked there again.
    pub async fn confirm_password(
        &self,
        account: &Account,
        password: &Secret<String>,
        source: IpAddr,
    ) -> Result<(Arc<Account>, Credential), LoginError> {
        let login = account.address.to_string();
        if self.has_external_password(account) {
            let attempt = self.login_attempt(&login, password, source).await?;
            self.shared.successes(&attempt).invalidate(&attempt.credential_hash);
        }
        let confirmed = self.verify_own_password(&login, password, source).await?;
        if confirmed.0.id == account.id { Ok(confirmed) } else { Err(LoginError::Invalid) }
    }

    /// Runs `verify`. If the password is wrong or could not be checked, delays the result until the elapsed
    /// time is a multiple of [`Shared::refusal_interval`].
    async fn in_equal_time<T>(
        &self,
        verify: impl Future<Output = Result<T, LoginError>>,
    ) -> Result<T, LoginError> {
        let started = tokio::time::Instant::now();
        let verified = verify.await;
        if matches!(verified, Err(LoginError::Invalid | LoginError::Unavailable)) {
            // Hashes differ in their cost, and an account with a temporary password has two hashes to check.
            // Without the delay, the response time would reveal that an account exists.
            let interval = self.shared.refusal_interval;
            let intervals = started.elapsed().div_duration_f64(interval).ceil().max(1.0);
            tokio::time::sleep_until(started + interval.mul_f64(intervals)).await;
        }
        verified
    }

    async fn verify_now(
        &self,
        login: &str,
        password: &Secret<String>,
        source: IpAddr,
    ) -> Result<(Arc<Account>, VerifiedPassword), LoginError> {
        let attempt = self.login_attempt(login, password, source).await?;
        self.shared.begin(attempt.keys, attempt.account.as_deref(), source).await?;
        let verified = if let Some(verified) = self.shared.recent_success(&attempt) {
            self.shared.finish(attempt.keys, Verification::Right);
            verified
        } else {
            let shared = self.shared.clone();
            let attempt = attempt.clone();
            let gone = CancellationToken::new();
            let _caller = gone.clone().drop_guard();
            let checked = tokio::spawn(async move { shared.check(&attempt, &gone).await });
            checked.await.map_err(|_| LoginError::Unavailable)??
        };
        if let (VerifiedPassword::Temporary(expires), Some(account)) = (verified, &attempt.account) {
            let expires = date::rfc5322(expires);
            tracing::info!(account = %account.address, peer = %source, expires, "login with temporary password");
        }
        match self.shared.current_account(attempt.account).await {
            Some(account) if account.may_log_in() => Ok((account, verified)),
            Some(account) if !account.shared => Err(LoginError::Disabled),
            // A shared mailbox cannot log in, even if LDAP or SQL has a user with the same name.
            _ => Err(LoginError::Invalid),
        }
    }

    /// Like [`Authenticator::verify`], for the credentials of a SASL exchange. Rejects an authorization id
    /// that names another account. The exchange may continue with another challenge.
    pub async fn authenticate(
        &self,
        credentials: &Credentials,
        source: IpAddr,
        protocol: Protocol,
    ) -> Result<Accepted, LoginError> {
        let (account, credential) = match &credentials.proof {
            Proof::Scram(request) => return self.scram(request, source, protocol).await,
            Proof::Token(token) => {
                let account = self.verify_token(&credentials.login, token, source).await?;
                self.admit(&account, Credential::Token, None, source).await?
            }
            Proof::Password(password) => self.verify(&credentials.login, password, source, protocol).await?,
        };
        self.check_authorization(&account, credentials.authorization_id.as_deref()).await?;
        Ok(Accepted::Account(account, credential))
    }

    async fn check_authorization(&self, account: &Account, wanted: Option<&str>) -> Result<(), LoginError> {
        let Some(wanted) = wanted else { return Ok(()) };
        let wanted = self.shared.directory.account_by_login(wanted).await;
        match wanted.map_err(unavailable)? {
            Some(wanted) if wanted.id == account.id => Ok(()),
            _ => Err(LoginError::Invalid),
        }
    }

    async fn login_attempt(
        &self,
        login: &str,
        password: &Secret<String>,
        source: IpAddr,
    ) -> Result<LoginAttempt, LoginError> {
        let prepared = normalize(password.expose()).map_err(|_| LoginError::Invalid)?;
        if login.len() > LOGIN_OCTETS {
            return Err(LoginError::Invalid);
        }
        let account = self.account_for_login(login, source).await?;
        let whom = self.shared.whom(account.as_ref(), login).await?;
        let hash = account.as_ref().and_then(|account| account.password_hash.as_ref());
        let hash = hash.map_or("", |hash| hash.expose().as_str());
        let temporary = account.as_ref().and_then(|account| account.temporary_password.as_ref());
        let expires = temporary.map_or(String::new(), |password| password.expires.as_secs().to_string());
        let temporary = temporary.map_or("", |password| password.hash.expose().as_str());
        let settings = self.shared.settings();
        let external = account.as_ref().and_then(|account| settings.external.password_source(account));
        let external = external.map_or(String::new(), |source| source.id.to_string());
        let credential_hash =
            self.shared.keyed_hash(&[&whom, hash, &external, temporary, &expires, prepared.expose()]);
        let mut fingerprint: [u8; 8] = *credential_hash.first_chunk().expect("a hash has 32 octets");
        // The node that counts the login's guesses gets these two octets, so they are equal on all nodes.
        fingerprint[..2].copy_from_slice(&self.shared.common_hash(&[&whom, prepared.expose()])[..2]);
        let fingerprint = u64::from_le_bytes(fingerprint);
        // The throttle keeps this hint in memory, whereas `stored_hint` goes into the store. Unlike
        // `credential_hash`, the hint does not depend on the account's password hash, because the first login
        // may replace the password hash.
        let [first, second, ..] = self.shared.keyed_hash(&["hint", &whom, prepared.expose()]);
        let hint =
            Some((short(self.shared.keyed_hash(&["hint", &whom])), u16::from_le_bytes([first, second])));
        let keys =
            AttemptKeys { hint, ..self.shared.attempt_keys(&whom, account.as_deref(), source, fingerprint) };
        let stored_hint =
            self.shared.stores_hints.then(|| self.shared.directory.password_hint(&whom, &prepared));
        Ok(LoginAttempt { settings, account, whom, prepared, credential_hash, keys, stored_hint, source })
    }
}

impl Shared {
    fn settings(&self) -> Arc<Settings> {
        self.settings.borrow().clone()
    }

    /// Returns the name under which failed logins are counted: the account's id, or the normalized login name
    /// if the account does not exist.
    async fn whom(&self, account: Option<&Arc<Account>>, login: &str) -> Result<String, LoginError> {
        match account {
            Some(account) => Ok(account.id.to_string()),
            // All spellings of an existing account's name share one failure count. An unknown name is
            // normalized so that its spellings share one count too. If each spelling were locked separately,
            // an attacker could see that the account does not exist.
            None => Ok(format!("?{}", self.directory.canonical_login(login).await.map_err(unavailable)?)),
        }
    }

    fn attempt_keys(
        &self,
        whom: &str,
        account: Option<&Account>,
        source: IpAddr,
        fingerprint: u64,
    ) -> AttemptKeys {
        let is_shared = self.settings().shared_sources.iter().any(|network| network.contains(source));
        let mut networks = source_networks(source);
        let counted =
            |(network, share): (Network, usize)| (short(self.keyed_hash(&[&network.to_string()])), share);
        let sources = std::array::from_fn(|_| networks.next().filter(|_| !is_shared).map(counted));
        let login_source = short(self.keyed_hash(&[whom, &source_key(source).to_string()]));
        let unlocked = account.and_then(|account| account.unlocked);
        let hash = account.and_then(|account| account.password_hash.as_ref());
        let hash = hash.map_or("", |hash| hash.expose().as_str());
        let login =
            short(self.common_hash(&[whom, hash, &unlocked.map_or(0, Timestamp::as_millis).to_string()]));
        AttemptKeys { login_source, login, sources, fingerprint, hint: None, unlocked }
    }

    /// Fails unless the throttle lets the attempt be verified. The caller must then call [`Self::finish`].
    async fn begin(
        &self,
        keys: AttemptKeys,
        account: Option<&Account>,
        source: IpAddr,
    ) -> Result<(), LoginError> {
        let mut decision = self.decide(keys).await;
        if matches!(decision, Decision::LockedIfUnknown(_)) {
            // A name without an account costs the same read, so that the time does not reveal it.
            let id = account.map_or(AccountId(u64::MAX), |account| account.id);
            let history = Box::pin(self.recent_logins.history(id, LOGIN_HISTORY_TIMEOUT)).await;
            if let Some(history) = history.filter(|history| has_network(history, source)) {
                // Strangers may share the network, so its other addresses have a count of their own.
                let login = short(self.common_hash(&[&id.to_string(), &network_key(source).to_string()]));
                if has_source(&history, source) {
                    self.throttle.lock().add_known(keys, Instant::now());
                }
                decision = self.decide(AttemptKeys { login, ..keys }).await;
            }
        }
        match decision {
            Decision::Verify => Ok(()),
            Decision::RepeatedFailure => Err(LoginError::Invalid),
            Decision::Locked(retry_after) | Decision::LockedIfUnknown(retry_after) => {
                Err(LoginError::Locked { retry_after })
            }
        }
    }

    /// Asks this node's throttle, and for an unknown source also the node that counts the login's guesses.
    async fn decide(&self, keys: AttemptKeys) -> Decision {
        let (decision, login) = {
            let mut throttle = self.throttle.lock();
            let decision = throttle.begin(keys, Instant::now());
            (decision, throttle.guess_key(keys, Instant::now()))
        };
        if let (Decision::Verify, Some(login), Some(cache)) = (decision, login, self.shared_cache.get())
            && !Box::pin(cache.count_guess(login, keys.fingerprint)).await
        {
            self.throttle.lock().finish(keys, Verification::Unchecked, Instant::now());
            return Decision::LockedIfUnknown(ACCOUNT_LOCK);
        }
        decision
    }

    /// Verifies the password and counts the result. Concurrent identical attempts share one verification. If
    /// `gone` ends it before its turn, another of these attempts takes over.
    async fn check(
        self: &Arc<Self>,
        attempt: &LoginAttempt,
        gone: &CancellationToken,
    ) -> Result<VerifiedPassword, LoginError> {
        let has_started = AtomicBool::new(false);
        let check = async {
            let priority = Box::pin(self.priority(attempt)).await;
            let given = GivenPassword {
                password: &attempt.prepared,
                pool: &self.passwords,
                priority,
                timeout: attempt.settings.queue_timeout,
                throttle: &self.throttle,
                keys: &attempt.keys,
                has_started: &has_started,
            };
            let (outcome, result) = match Box::pin(self.find_password(attempt, given)).await {
                Ok(Some(verified)) => (Verification::Right, Ok(verified)),
                Ok(None) => (Verification::Wrong, Err(LoginError::Invalid)),
                Err(PasswordError::Busy) => (Verification::Evicted, Err(LoginError::Unavailable)),
                Err(_) => (Verification::Unchecked, Err(LoginError::Unavailable)),
            };
            self.finish(attempt.keys, outcome);
            if let (Ok(VerifiedPassword::Own), Some(account), Some(hint)) =
                (result, &attempt.account, attempt.stored_hint)
            {
                self.recent_logins.record_hint(account.id, hint);
            }
            result
        };
        let abandoned = async {
            gone.cancelled().await;
            // Only a hash can lock a source. By leaving early, it could test guesses against the cache without end.
            let failures = self.throttle.lock().rank(attempt.keys, Instant::now()).failures;
            if has_started.load(Ordering::Relaxed) || failures >= SOURCE_FAILURES {
                std::future::pending::<()>().await;
            }
        };
        let checked = tokio::select! {
            biased;
            checked = self.successes(attempt).try_load(attempt.credential_hash, check) => Some(checked),
            () = abandoned => None,
        };
        let Some(checked) = checked else {
            self.finish(attempt.keys, Verification::Evicted);
            return Err(LoginError::Unavailable);
        };
        // The verification may have been that of another source.
        checked.map_err(|error| *error).inspect(|_| self.finish(attempt.keys, Verification::Right))
    }

    /// Returns which of the account's passwords matches the attempt, if any.
    async fn find_password(
        self: &Arc<Self>,
        attempt: &LoginAttempt,
        given: GivenPassword<'_>,
    ) -> Result<Option<VerifiedPassword>, PasswordError> {
        let hash = attempt.account.as_ref().and_then(|account| account.password_hash.clone());
        let external = match attempt.external() {
            Some((source, account)) => {
                given.has_started.store(true, Ordering::Relaxed);
                source.check(&self.directory, account, given).await?
            }
            None => None,
        };
        let is_right = match external {
            Some(is_right) => is_right,
            None => self.matches_stored_hash(attempt, given).await?,
        };
        if is_right {
            if let (Some(account), Some(hash)) = (&attempt.account, hash) {
                self.replace_hash(account, hash, &attempt.prepared).await;
            }
            return Ok(Some(VerifiedPassword::Own));
        }
        let temporary = attempt.account.as_ref().and_then(|account| account.temporary_password.clone());
        let Some(temporary) = temporary.filter(|password| password.expires > Timestamp::now()) else {
            return Ok(None);
        };
        let is_right = given.matches(temporary.hash).await?;
        Ok(is_right.then_some(VerifiedPassword::Temporary(temporary.expires)))
    }

    /// Replaces a hash that was imported from another server, or that was computed at less than the
    /// configured cost. If this fails, the next login tries again.
    async fn replace_hash(
        self: &Arc<Self>,
        account: &Account,
        old: Secret<String>,
        password: &Secret<String>,
    ) {
        if !self.passwords.is_outdated(old.expose()) {
            return self.add_scram_keys(account, &old, password);
        }
        let Ok(new) = self.passwords.hash(password.expose()).await else { return };
        let scram = self.scram_keys(&account.address, password, new.expose().as_bytes()).await;
        let replaced = Box::pin(async {
            let domain = self.directory.domain_by_id(account.domain).await?;
            let renew = |login: Login, after: &Account| match &domain {
                Some(domain) => SessionKind::Browser.after_rehash(login, account, after, domain),
                None => login,
            };
            self.directory.rehash(account.id, &Rehash { old: &old, new: &new, scram, renew: &renew }).await
        });
        let reason = match timeout(HASH_REPLACEMENT_TIMEOUT, replaced).await {
            Ok(Ok(())) => {
                tracing::info!(account = %account.address, "password hash replaced");
                return;
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "timed out".to_owned(),
        };
        // Meaning: the user is logged in; the hash is replaced at a later login.
        // Remedy: see the lines on storage.
        tracing::warn!(account = %account.address, reason, "cannot replace password hash");
    }

    /// Returns the account with its new hash, if the login has replaced the hash. A session ends when the stored
    /// hash differs from the hash at its login. All else stays as it was verified, so that a change of the
    /// password during the login ends the session.
    async fn current_account(&self, known: Option<Arc<Account>>) -> Option<Arc<Account>> {
        let known = known?;
        let hash = known.password_hash.as_ref();
        let was_replaced = hash.is_some_and(|hash| self.passwords.is_outdated(hash.expose()));
        let current = if was_replaced { self.directory.account(known.id).await.ok().flatten() } else { None };
        let Some(current) = current.filter(|current| self.directory.is_rehashed(&known, current)) else {
            return Some(known);
        };
        Some(Arc::new(known.with_hash_of(&current)))
    }

    /// Returns the cache for the attempt's result.
    fn successes<'a>(&self, attempt: &'a LoginAttempt) -> &'a Cache<[u8; 32], VerifiedPassword> {
        let successes = &attempt.settings.successes;
        if self.settled_hash(attempt).is_some() { &successes.recent } else { &successes.brief }
    }

    /// Returns the account's stored hash, unless its next verification must replace it or add SCRAM keys.
    fn settled_hash<'a>(&self, attempt: &'a LoginAttempt) -> Option<&'a Secret<String>> {
        let account = attempt.account.as_ref()?;
        let hash = account.password_hash.as_ref()?;
        (!self.passwords.is_outdated(hash.expose()) && !self.lacks_scram_keys(account, hash)).then_some(hash)
    }

    /// Returns which password was correct, if the same credentials were verified recently.
    fn recent_success(&self, attempt: &LoginAttempt) -> Option<VerifiedPassword> {
        let verified = self.successes(attempt).get(&attempt.credential_hash)?;
        if verified.is_expired() {
            self.successes(attempt).invalidate(&attempt.credential_hash);
            return None;
        }
        Some(verified)
    }

    fn finish(&self, keys: AttemptKeys, outcome: Verification) {
        let mut throttle = self.throttle.lock();
        let login = throttle.guess_key(keys, Instant::now());
        throttle.finish(keys, outcome, Instant::now());
        drop(throttle);
        if matches!(outcome, Verification::Right | Verification::Unchecked)
            && let (Some(login), Some(cache)) = (login, self.shared_cache.get())
        {
            cache.uncount_guess(login, keys.fingerprint);
        }
    }

    fn keyed_hash(&self, parts: &[&str]) -> [u8; 32] {
        hash_parts(&self.key, parts)
    }

    /// Like [`Self::keyed_hash`], but equal on all nodes of a cluster.
    fn common_hash(&self, parts: &[&str]) -> [u8; 32] {
        hash_parts(&self.shared_cache.get().map_or(self.key, |cache| cache.guess_secret()), parts)
    }
}

fn hash_parts(key: &[u8; 32], parts: &[&str]) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new_keyed(key);
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part.as_bytes());
    }
    *hasher.finalize().as_bytes()
}

fn short(hash: [u8; 32]) -> Key {
    *hash.first_chunk().expect("a hash has 32 octets")
}

fn unavailable(error: sterna_storage_types::Error) -> LoginError {
    // Meaning: the storage did not answer; users are asked to try again.
    // Remedy: see the lines on storage.
    tracing::warn!(%error, "cannot read the directory, login not checked");
    LoginError::Unavailable
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use futures::StreamExt as _;
    use futures::stream::FuturesUnordered;
    use sterna_storage_directory::{AppPassword, NewAccount, NewDomain, Restrictions, TemporaryPassword};
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;
    use crate::password::{HashCost, PASSWORD_CHECKS_WAITING};
    use crate::session_validity::{SessionValidity, check};
    use crate::throttle::LOGIN_FAILURES;

    const HOME: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
    const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));

    struct Fixture {
        directory: Directory,
        authenticator: Authenticator,
        ann: Arc<Account>,
    }

    impl Fixture {
        /// Creates ann@a.example with the password `right`.
        async fn new() -> Self {
            Self::with_refusal_interval(Duration::from_millis(1)).await
        }

        async fn with_refusal_interval(interval: Duration) -> Self {
            let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
            let directory = directory.with_cluster_key(Secret::new([1; 32]));
            let config =
                LoginConfig { hash_memory_kib: 64, hash_passes: 1, scram: false, ..LoginConfig::default() };
            let mut authenticator = Authenticator::new(directory.clone(), &config).expect("valid costs");
            Arc::get_mut(&mut authenticator.shared).expect("not shared yet").refusal_interval = interval;
            let domain = "a.example".parse().expect("name");
            directory.create_domain(NewDomain::named(domain)).await.expect("made");
            let hash = authenticator.passwords().hash("right").await.expect("hashes");
            let address = "ann@a.example".parse().expect("address");
            let new = NewAccount { password_hash: Some(hash), ..NewAccount::at(address) };
            let ann = directory.create_account(new, async |_, _| Ok(())).await.expect("made");
            Self { directory, authenticator, ann }
        }

        async fn login(&self, login: &str, password: &str, source: IpAddr) -> Result<(), LoginError> {
            let password = Secret::new(password.to_owned());
            self.authenticator.verify(login, &password, source, Protocol::Imap).await.map(|(account, _)| {
                assert_eq!(account.id, self.ann.id);
            })
        }

        /// Stores a new app password, and returns it with its record.
        async fn add_app_password(&self, restrictions: Restrictions) -> (Secret<String>, AppPassword) {
            let password = app_password::generate();
            let id = app_password::id(&password, &restrictions).expect("valid");
            let created = Timestamp::now();
            let new =
                AppPassword { id, name: "Phone".into(), created, last_used: None, scram: None, restrictions };
            self.directory.put_app_password(self.ann.id, &new).await.expect("stored");
            (password, new)
        }

        async fn update(&self, update: impl Fn(&mut Account) + Send + Sync) {
            let update = |account: &mut Account| {
                update(account);
                Ok(())
            };
            self.directory.update_account(self.ann.id, update).await.expect("updated");
        }
    }

    #[tokio::test]
    async fn only_correct_password_logs_in() {
        let fixture = Fixture::new().await;
        for login in ["ann", "ann@a.example", "ANN@A.example"] {
            assert_eq!(fixture.login(login, "right", HOME).await, Ok(()), "{login}");
        }
        for (login, password) in
            [("ann", "Right"), ("bob", "right"), ("ann@b.example", "right"), ("", "right"), ("ann", "")]
        {
            let refused = fixture.login(login, password, HOME).await;
            assert_eq!(refused, Err(LoginError::Invalid), "{login} {password}");
        }
    }

    #[tokio::test]
    async fn only_current_stored_hash_is_cached_for_long() {
        let fixture = Fixture::new().await;
        let shared = &fixture.authenticator.shared;
        let current = fixture.ann.password_hash.clone();
        let foreign = Some(Secret::new("{SSHA}gVo0yCOuyMbdYUdEQLBgnpwPTl2nALep".to_owned()));
        let password = Secret::new("right".to_owned());
        for (hash, is_long) in [(current, true), (foreign, false), (None, false)] {
            fixture.update(|account| account.password_hash.clone_from(&hash)).await;
            let attempt = fixture.authenticator.login_attempt("ann", &password, HOME).await.expect("reads");
            assert_eq!(std::ptr::eq(shared.successes(&attempt), &attempt.settings.successes.recent), is_long);
        }
    }

    #[tokio::test]
    async fn first_login_replaces_foreign_hash() {
        let fixture = Fixture::new().await;
        let foreign = Secret::new("{SSHA}gVo0yCOuyMbdYUdEQLBgnpwPTl2nALep".to_owned());
        fixture.update(|account| account.password_hash = Some(foreign.clone())).await;
        assert_eq!(fixture.login("ann", "wrong", HOME).await, Err(LoginError::Invalid));
        let hash = async || {
            let account = fixture.directory.account(fixture.ann.id).await.expect("reads").expect("exists");
            account.password_hash.as_ref().expect("has one").expose().clone()
        };
        assert_eq!(hash().await, *foreign.expose());
        let password = Secret::new("correct horse".to_owned());
        let (account, _) =
            fixture.authenticator.verify("ann", &password, HOME, Protocol::Imap).await.expect("logs in");
        assert!(hash().await.starts_with("$argon2id$"));
        let known = account.password_hash.as_ref().expect("has one");
        assert_eq!(*known.expose(), hash().await, "an outdated hash would end the session");
        assert_eq!(fixture.login("ann", "correct horse", ELSEWHERE).await, Ok(()));
    }

    #[tokio::test]
    async fn revocation_during_first_login_ends_its_session() {
        let foreign = Secret::new("{SSHA}gVo0yCOuyMbdYUdEQLBgnpwPTl2nALep".to_owned());
        let password = Secret::new("correct horse".to_owned());
        let mut ended = Vec::new();
        for change in ["none", "password", "sessions"] {
            let fixture = Fixture::new().await;
            let shared = &fixture.authenticator.shared;
            fixture.update(|account| account.password_hash = Some(foreign.clone())).await;
            let attempt = fixture.authenticator.login_attempt("ann", &password, HOME).await.expect("reads");
            match change {
                "password" => fixture.update(|account| account.password_hash = Some(password.clone())).await,
                "sessions" => fixture.directory.end_sessions(fixture.ann.id, None).await.expect("ended"),
                _ => {}
            }
            assert_eq!(shared.check(&attempt, &CancellationToken::new()).await, Ok(VerifiedPassword::Own));
            let account = shared.current_account(attempt.account).await.expect("exists");
            ended.push(matches!(check(&fixture.directory, &account).await, SessionValidity::Revoked));
        }
        assert_eq!(ended, [false, true, true]);
    }

    #[tokio::test]
    async fn login_replaces_cheaper_hash_only() {
        let fixture = Fixture::new().await;
        for (memory_kib, is_replaced) in [(32, true), (128, false)] {
            let other = PasswordPool::new(HashCost { memory_kib, passes: 1 }, 1).expect("valid costs");
            let stored = other.hash("right").await.expect("hashes");
            fixture.update(|account| account.password_hash = Some(stored.clone())).await;
            assert_eq!(fixture.login("ann", "right", HOME).await, Ok(()));
            let account = fixture.directory.account(fixture.ann.id).await.expect("reads").expect("exists");
            let hash = account.password_hash.as_ref().expect("has one");
            assert_eq!(hash.expose() != stored.expose(), is_replaced, "{memory_kib}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn refusals_take_same_time_whether_account_exists() {
        let fixture = Fixture::with_refusal_interval(LOGIN_REFUSAL_INTERVAL).await;
        let costly = PasswordPool::new(HashCost { memory_kib: 16 << 10, passes: 4 }, 1).expect("valid costs");
        let stored = costly.hash("right").await.expect("hashes");
        fixture.update(|account| account.password_hash = Some(stored.clone())).await;
        for login in ["ann", "nobody"] {
            let start = tokio::time::Instant::now();
            assert_eq!(fixture.login(login, "wrong", HOME).await, Err(LoginError::Invalid));
            let time = start.elapsed().as_millis();
            assert_eq!(time / 10, LOGIN_REFUSAL_INTERVAL.as_millis() / 10, "{login}");
        }
    }

    #[tokio::test]
    async fn temporary_password_works_until_it_expires() {
        let fixture = Fixture::new().await;
        let hash = fixture.authenticator.passwords().hash("for a tool").await.expect("hashes");
        let valid_for = async |seconds: i64| {
            let expires = Timestamp::from_secs(Timestamp::now().as_secs() + seconds);
            let password = TemporaryPassword { hash: hash.clone(), expires };
            fixture.update(|account| account.temporary_password = Some(password.clone())).await;
        };
        valid_for(60).await;
        for password in ["for a tool", "for a tool", "right"] {
            assert_eq!(fixture.login("ann", password, HOME).await, Ok(()), "{password}");
        }
        valid_for(-1).await;
        assert_eq!(fixture.login("ann", "for a tool", HOME).await, Err(LoginError::Invalid));
        assert_eq!(fixture.login("ann", "right", HOME).await, Ok(()));
    }

    #[tokio::test]
    async fn overlong_login_names_are_not_looked_up() {
        let fixture = Fixture::new().await;
        let longest = format!("{}@a.example", "x".repeat(LOGIN_OCTETS - "@a.example".len()));
        for login in [longest.clone(), longest + "x"] {
            assert_eq!(fixture.login(&login, "right", HOME).await, Err(LoginError::Invalid));
        }
        assert_eq!(
            fixture.authenticator.shared.throttle.lock().failing_pairs(),
            1,
            "a login above the limit is not checked"
        );
    }

    #[tokio::test]
    async fn five_failures_lock_even_correct_password() {
        let fixture = Fixture::new().await;
        for login in ["ann", "nobody"] {
            for wrong in 0..5 {
                let refused = fixture.login(login, &wrong.to_string(), HOME).await;
                assert_eq!(refused, Err(LoginError::Invalid));
            }
            let refused = fixture.login(login, "right", HOME).await;
            assert!(matches!(refused, Err(LoginError::Locked { .. })), "{login}: {refused:?}");
        }
        assert_eq!(fixture.login("ann", "right", ELSEWHERE).await, Ok(()));
    }

    #[tokio::test]
    async fn spellings_of_one_login_share_lock() {
        let fixture = Fixture::new().await;
        for (bare, whole) in [("ann", "Ann@A.example"), ("nobody", "Nobody@A.example")] {
            for wrong in 0..5 {
                let refused = fixture.login(bare, &wrong.to_string(), HOME).await;
                assert_eq!(refused, Err(LoginError::Invalid));
            }
            let refused = fixture.login(whole, "another", HOME).await;
            assert!(matches!(refused, Err(LoginError::Locked { .. })), "{whole}: {refused:?}");
        }
    }

    #[tokio::test]
    async fn repeated_old_password_does_not_lock_account() {
        let fixture = Fixture::new().await;
        for _ in 0..30 {
            assert_eq!(fixture.login("ann", "old", HOME).await, Err(LoginError::Invalid));
        }
        assert_eq!(fixture.login("ann", "right", HOME).await, Ok(()));
    }

    #[tokio::test]
    async fn changed_password_applies_immediately() {
        let fixture = Fixture::new().await;
        assert_eq!(fixture.login("ann", "right", HOME).await, Ok(()));
        assert_eq!(fixture.login("ann", "new", HOME).await, Err(LoginError::Invalid));
        let hash = fixture.authenticator.passwords().hash("new").await.expect("hashes");
        fixture.update(|account| account.password_hash = Some(hash.clone())).await;
        assert_eq!(fixture.login("ann", "right", HOME).await, Err(LoginError::Invalid));
        assert_eq!(fixture.login("ann", "new", HOME).await, Ok(()));
        fixture.update(|account| account.password_hash = None).await;
        assert_eq!(fixture.login("ann", "new", HOME).await, Err(LoginError::Invalid));
    }

    #[tokio::test]
    async fn disabled_account_is_reported_only_to_owner() {
        let fixture = Fixture::new().await;
        assert_eq!(fixture.login("ann", "right", HOME).await, Ok(()));
        fixture.update(|account| account.enabled = false).await;
        assert_eq!(fixture.login("ann", "wrong", HOME).await, Err(LoginError::Invalid));
        assert_eq!(fixture.login("ann", "right", HOME).await, Err(LoginError::Disabled));
    }

    #[tokio::test]
    async fn parallel_logins_share_one_password_check() {
        let fixture = Fixture::new().await;
        let logins = (0..50).map(|_| fixture.login("ann", "right", HOME));
        let results = futures::future::join_all(logins).await;
        assert!(results.iter().all(Result::is_ok), "{results:?}");
        let guesses: Vec<String> = (0..50).map(|guess| guess.to_string()).collect();
        let logins = guesses.iter().map(|guess| fixture.login("ann", guess, ELSEWHERE));
        let results = futures::future::join_all(logins).await;
        let looked_at = results.iter().filter(|result| **result == Err(LoginError::Invalid)).count();
        assert_eq!(looked_at, LOGIN_FAILURES);
    }

    #[tokio::test]
    async fn cancelled_login_still_counts_as_failure() {
        let fixture = Fixture::new().await;
        for wrong in 0..5 {
            let password = wrong.to_string();
            let login = fixture.login("ann", &password, HOME);
            // The caller is cancelled as soon as the attempt has started.
            let _ = futures::poll!(Box::pin(login));
        }
        let refused = fixture.login("ann", "right", HOME).await;
        assert!(matches!(refused, Err(LoginError::Locked { .. })), "{refused:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn client_that_has_gone_costs_no_hash() {
        let fixture = Fixture::new().await;
        let passwords = fixture.authenticator.passwords();
        let held = passwords.hold_low_slots().await;
        // Paused time passes only when no task can go on.
        let wait = Duration::from_secs(1);
        let mut gone = Box::pin(async {
            tokio::join!(fixture.login("ann", "wrong", HOME), fixture.login("ann", "right", HOME))
        });
        assert!(timeout(wait, &mut gone).await.is_err());
        let mut staying = Box::pin(fixture.login("ann", "right", ELSEWHERE));
        assert!(timeout(wait, &mut staying).await.is_err());
        drop(gone);
        assert!(timeout(wait, &mut staying).await.is_err());
        drop(held);
        assert_eq!(staying.await, Ok(()));
        assert_eq!(passwords.checks.load(Ordering::Relaxed), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn source_that_keeps_leaving_is_locked() {
        let fixture = Fixture::new().await;
        let held = fixture.authenticator.passwords().hold_low_slots().await;
        let wait = Duration::from_millis(100);
        for number in 0..2 * SOURCE_FAILURES {
            let login = format!("nobody{number}");
            assert!(timeout(wait, Box::pin(fixture.login(&login, "wrong", HOME))).await.is_err());
        }
        drop(held);
        // This attempt has the last place in the queue.
        assert!(fixture.login("last", "wrong", HOME).await.is_err());
        let refused = fixture.login("ann", "right", HOME).await;
        assert!(matches!(refused, Err(LoginError::Locked { .. })), "{refused:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn source_lock_stops_waiting_guesses() {
        let fixture = Fixture::new().await;
        let passwords = fixture.authenticator.passwords();
        let held = passwords.hold_low_slots().await;
        let logins: Vec<String> = (0..300).map(|number| format!("nobody{number}")).collect();
        let guesses = logins.iter().map(|login| fixture.login(login, "wrong", HOME));
        let mut guesses = Box::pin(futures::future::join_all(guesses));
        assert!(timeout(Duration::from_secs(1), &mut guesses).await.is_err());
        drop(held);
        assert!(guesses.await.iter().all(Result::is_err));
        // Checks that are running when the lock begins still end.
        let hashes = passwords.checks.load(Ordering::Relaxed);
        assert!((SOURCE_FAILURES..3 * SOURCE_FAILURES).contains(&hashes), "{hashes}");
    }

    #[tokio::test]
    async fn app_password_works_while_account_is_locked() {
        let fixture = Fixture::new().await;
        let (password, AppPassword { id, .. }) = fixture.add_app_password(Restrictions::default()).await;
        for wrong in 0..LOGIN_FAILURES {
            assert_eq!(fixture.login("ann", &wrong.to_string(), HOME).await, Err(LoginError::Invalid));
        }
        assert!(matches!(fixture.login("ann", "right", HOME).await, Err(LoginError::Locked { .. })));
        assert_eq!(fixture.login("ann", password.expose(), HOME).await, Ok(()));
        let bob = fixture.login("bob", password.expose(), HOME).await;
        assert_eq!(bob, Err(LoginError::Invalid), "passwords belong to one account");
        fixture.directory.delete_app_password(fixture.ann.id, id).await.expect("deleted");
        assert!(fixture.login("ann", password.expose(), HOME).await.is_err());
    }

    #[tokio::test]
    async fn app_password_ends_when_account_becomes_shared_mailbox() {
        let fixture = Fixture::new().await;
        let (password, _) = fixture.add_app_password(Restrictions::default()).await;
        assert_eq!(fixture.login("ann", password.expose(), HOME).await, Ok(()));
        let become_shared = |account: &mut Account| (account.shared, account.password_hash) = (true, None);
        fixture.update(become_shared).await;
        assert_eq!(fixture.login("ann", password.expose(), HOME).await, Err(LoginError::Invalid));
    }

    #[tokio::test]
    async fn authorization_as_other_account_is_rejected() {
        let fixture = Fixture::new().await;
        let as_whom = async |whom: Option<&str>| {
            let credentials = Credentials {
                authorization_id: whom.map(str::to_owned),
                login: "ann".into(),
                proof: Proof::Password(Secret::new("right".into())),
            };
            match fixture.authenticator.authenticate(&credentials, HOME, Protocol::Imap).await? {
                Accepted::Account(account, _) => Ok(account.id),
                Accepted::Continue(next) => panic!("PLAIN has no challenge: {next:?}"),
            }
        };
        assert_eq!(as_whom(None).await, Ok(fixture.ann.id));
        assert_eq!(as_whom(Some("ann@a.example")).await, Ok(fixture.ann.id));
        assert_eq!(as_whom(Some("bob@a.example")).await, Err(LoginError::Invalid));
    }

    #[tokio::test]
    async fn app_password_works_within_its_restrictions() {
        let fixture = Fixture::new().await;
        let now = Timestamp::now();
        let refused = Err(LoginError::AppPasswordNeeded);
        let later = Some(now.plus(Duration::from_secs(3600)));
        for (protocols, expires, expected) in [
            (vec!["smtp", "imap"], later, Ok(())),
            (vec![], later, Ok(())),
            (vec!["smtp"], None, refused),
            (vec![], Some(now), refused),
        ] {
            let protocols = protocols.into_iter().map(str::to_owned).collect();
            let (password, stored) = fixture.add_app_password(Restrictions { protocols, expires }).await;
            assert_eq!(fixture.login("ann", password.expose(), HOME).await, expected, "{stored:?}");
        }
        assert_eq!(fixture.authenticator.shared.throttle.lock().failing_pairs(), 0);
    }

    #[tokio::test]
    async fn older_release_cannot_widen_restricted_app_password() {
        let fixture = Fixture::new().await;
        let restrictions = Restrictions { protocols: vec!["smtp".into()], expires: None };
        let (password, stored) = fixture.add_app_password(restrictions).await;
        let older_id = app_password::hash(&password).expect("valid");
        assert_eq!(fixture.directory.app_password(fixture.ann.id, older_id).await.expect("reads"), None);
        let rewritten = AppPassword { restrictions: Restrictions::default(), ..stored };
        fixture.directory.put_app_password(fixture.ann.id, &rewritten).await.expect("stored");
        assert_eq!(fixture.login("ann", password.expose(), HOME).await, Err(LoginError::Invalid));
    }

    #[tokio::test]
    async fn owner_at_new_source_passes_full_queue() {
        let fixture = Fixture::new().await;
        assert_eq!(fixture.login("ann", "right", HOME).await, Ok(()));
        let shared = &fixture.authenticator.shared;
        shared.settings().successes.recent.invalidate_all();
        let held = shared.passwords.hold_low_slots().await;
        let guess = |number: usize| {
            let source = Ipv4Addr::new(10, (number >> 8) as u8, number as u8, 1);
            let fixture = &fixture;
            async move { fixture.login(&format!("nobody{number}"), "wrong", source.into()).await }
        };
        let mut guesses: FuturesUnordered<_> = (0..=PASSWORD_CHECKS_WAITING).map(guess).collect();
        assert_eq!(guesses.next().await, Some(Err(LoginError::Unavailable)), "the queue is full");
        let others = async {
            assert_eq!(guesses.next().await, Some(Err(LoginError::Unavailable)), "a guess is evicted");
            drop(held);
        };
        let owner = async { assert_eq!(fixture.login("ann", "right", ELSEWHERE).await, Ok(())) };
        tokio::join!(others, owner);
    }
}
