//! Normalizes, hashes and verifies passwords. Hashing is slow on purpose, so it runs on a limited number of
//! threads with a bounded queue.

use std::sync::Arc;
use std::time::Duration;

use argon2::password_hash::{Output, PasswordHash, PasswordHasher, SaltString};
use argon2::{Algorithm, Argon2, Params, Version};
use icu_normalizer::ComposingNormalizerBorrowed;
use sterna_storage_directory::ScramVerifier;
use sterna_storage_types::{Live, Secret, boxed, spawn_blocking};
use tokio::sync::Semaphore;
use zeroize::Zeroizing;

use super::argon2_memory::Argon2Memory;
use super::foreign_hash::{ForeignHash, decoded, without_prefix};
use super::ranked_slots::{Rank, RankedSlots, Slot};
use super::scram;
use super::throttle::Key;

/// Maximum password length, in octets; RFC 4616 §2 requires at least 255.
///
/// Past the limit: the login fails like any wrong password; the admin API answers `400`.
pub(super) const PASSWORD_OCTETS: usize = 1024;
/// Maximum number of password checks that wait for a thread, for each of the two priorities. A thread checks about
/// so many in a minute.
///
/// Past the limit: `454 4.7.0`, `NO [UNAVAILABLE]`, `-ERR [SYS/TEMP]`. Clients that logged in from the same
/// source before have a queue of their own; in the queue for all other clients, the [lowest-ranked
/// attempt](docs/develop/decisions.md#logins) is refused.
pub(super) const PASSWORD_CHECKS_WAITING: usize = 4096;
/// How long a new password waits for its turn to be hashed.
const NEW_PASSWORD_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum memory that a stored hash may require, in KiB, so that an imported hash cannot exhaust the
/// machine.
///
/// Past the limit: `login.hash_memory_kib` is rejected; a stored hash that needs more memory matches no
/// password.
pub const PASSWORD_HASH_MEMORY_KIB: u32 = 256 << 10;
/// Maximum passes that a stored hash may require, so that an imported hash cannot occupy a thread for long.
///
/// Past the limit: `login.hash_passes` is rejected; a stored hash that needs more passes matches no password.
pub const PASSWORD_HASH_PASSES: u32 = 16;

/// Cost of an argon2id hash; defaults to OWASP's recommendation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HashCost {
    /// Memory in KiB.
    pub memory_kib: u32,
    /// Number of passes over the memory.
    pub passes: u32,
}

impl Default for HashCost {
    fn default() -> Self {
        Self { memory_kib: 19 << 10, passes: 2 }
    }
}

/// Why a password could not be hashed or verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    /// The queue is full; try again later.
    #[error("too many password checks in progress, try again later")]
    Busy,
    /// The password is empty, too long, or contains control characters.
    #[error("a password must have 1 to {} octets and no control characters", PASSWORD_OCTETS)]
    Unusable,
    /// The password must be checked by an LDAP or SQL server, but no server has answered.
    #[error("no LDAP or SQL server has checked the password, try again later")]
    Unchecked,
    /// The configured cost is not valid for argon2.
    #[error("invalid argon2 cost: check memory and passes")]
    Cost,
}

/// Normalizes a password, so that it has the same octets regardless of the keyboard on which it is typed.
/// Applies the OpaqueString profile (RFC 8265 §4.2): maps all spaces to ASCII space, applies NFC, and rejects
/// control characters. RFC 4616 requires the older SASLprep profile, which OpaqueString has replaced.
pub fn normalize(password: &str) -> Result<Secret<String>, PasswordError> {
    if password.is_empty() || password.len() > PASSWORD_OCTETS {
        return Err(PasswordError::Unusable);
    }
    if password.chars().any(char::is_control) {
        return Err(PasswordError::Unusable);
    }
    if password.is_ascii() {
        return Ok(Secret::new(password.to_owned()));
    }
    let space = |character: char| if is_space(character) { ' ' } else { character };
    let spaced: Zeroizing<String> = Zeroizing::new(password.chars().map(space).collect());
    Ok(Secret::new(ComposingNormalizerBorrowed::new_nfc().normalize(&spaced).into_owned()))
}

/// Returns whether the character is a space separator (Unicode category Zs).
fn is_space(character: char) -> bool {
    matches!(
        character,
        ' ' | '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}'
    )
}

/// Returns whether an imported hash can be verified here at an acceptable cost. An argon2 hash must stay
/// within `PASSWORD_HASH_MEMORY_KIB` and `PASSWORD_HASH_PASSES`. Other kinds of hash have
/// similar limits.
pub fn is_usable_hash(hash: &str) -> bool {
    let hash = decoded(hash);
    is_own_hash(&hash) || ForeignHash::parse(&hash).is_some()
}

/// Returns whether this is an argon2 hash, the kind that this server creates.
pub fn is_own_hash(hash: &str) -> bool {
    PasswordHash::new(without_prefix(hash)).is_ok_and(|hash| is_usable(&hash))
}

fn is_usable(hash: &PasswordHash<'_>) -> bool {
    Algorithm::try_from(hash.algorithm).is_ok()
        && hash.hash.is_some()
        && Params::try_from(hash).is_ok_and(|params| {
            params.m_cost() <= PASSWORD_HASH_MEMORY_KIB && params.t_cost() <= PASSWORD_HASH_PASSES
        })
}

/// Priority of a password check. Logins from unknown sources get low priority, so that password guessing
/// cannot delay clients from known sources.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckPriority {
    /// The login succeeded from this source before, or the caller is an administrator.
    High,
    /// All other logins, in the order of their ranks.
    Low(Rank),
}

/// The right to wait for a thread: one of the slots for its priority.
pub(super) struct Admission {
    _slot: Slot,
    slots: Arc<RankedSlots>,
}

/// All that depends on the configured cost.
pub(super) struct Hashing {
    params: Params,
    memory: Arc<Argon2Memory>,
    /// Passwords for unknown accounts are checked against this hash, so that the response time does not
    /// reveal whether an account exists.
    dummy_hash: Secret<String>,
}

impl Hashing {
    pub(super) fn new(cost: HashCost) -> Result<Self, PasswordError> {
        let params = Params::new(cost.memory_kib, cost.passes, 1, None).map_err(|_| PasswordError::Cost)?;
        Ok(Self { dummy_hash: Secret::new(dummy_hash(&params)?), memory: Argon2Memory::new(&params), params })
    }
}

/// Bounded thread pool that hashes and verifies passwords; cheap to clone.
#[derive(Clone)]
pub struct PasswordPool {
    /// One slot per thread, for high-priority checks.
    high_slots: Arc<RankedSlots>,
    /// A low-priority check needs one of these slots before it may compete with high-priority checks for a
    /// thread. There are half as many slots as threads, so that password guessing leaves processors free for
    /// other work.
    low_slots: Arc<RankedSlots>,
    /// One permit per hashing thread.
    running: Arc<Semaphore>,
    hashing: Live<Hashing>,
    /// Number of passwords that were compared with a hash.
    #[cfg(test)]
    pub(super) checks: Arc<std::sync::atomic::AtomicUsize>,
}

#[boxed]
impl PasswordPool {
    /// Creates a pool of `workers` threads, limited to the number of cores.
    pub fn new(cost: HashCost, workers: usize) -> Result<Self, PasswordError> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let workers = workers.clamp(1, cores);
        Ok(Self {
            high_slots: RankedSlots::new(workers, PASSWORD_CHECKS_WAITING),
            low_slots: RankedSlots::new(workers.div_ceil(2), PASSWORD_CHECKS_WAITING),
            running: Arc::new(Semaphore::new(workers)),
            hashing: Live::new(Hashing::new(cost)?),
            #[cfg(test)]
            checks: Arc::default(),
        })
    }

    /// Changes the cost for all clones of the pool. The threads and queues stay.
    pub(super) fn set_hashing(&self, hashing: Hashing) {
        self.hashing.store(hashing);
    }

    /// Returns whether a check with low priority would have to wait.
    pub(super) fn is_contended(&self) -> bool {
        self.low_slots.free() == 0
    }

    /// Returns the number of a source's checks with low priority that wait.
    pub(super) fn waiting_from(&self, source: Option<Key>) -> usize {
        self.low_slots.waiting_from(source)
    }

    /// Makes all checks with low priority wait until the returned guard is dropped.
    #[cfg(test)]
    pub(super) async fn hold_low_slots(&self) -> impl Sized + use<> {
        futures::future::join_all(
            (0..self.low_slots.free()).map(|_| self.low_slots.acquire(Rank::default(), None)),
        )
        .await
    }

    /// Hashes a new password; returns a PHC string.
    pub async fn hash(&self, password: &str) -> Result<Secret<String>, PasswordError> {
        let password = normalize(password)?;
        let params = self.hashing.load().params.clone();
        self.run(CheckPriority::High, move || {
            let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
            let salt = salt()?;
            let hash = argon2.hash_password(password.expose().as_bytes(), &salt);
            Ok(Secret::new(hash.map_err(|_| PasswordError::Cost)?.to_string()))
        })
        .await?
    }

    /// Derives the SCRAM keys from a normalized password.
    pub(super) async fn scram_verifier(
        &self,
        prepared: Secret<String>,
        salt: [u8; 16],
    ) -> Result<ScramVerifier, PasswordError> {
        self.run(CheckPriority::High, move || scram::derive(&prepared, &salt, scram::ITERATIONS)).await
    }

    /// Returns whether the hash should be replaced at the next login. That is the case if it was imported
    /// from another server, or if its cost is lower than the configured cost. A hash with a higher cost is
    /// kept, because it may come from a node with different settings.
    pub fn is_outdated(&self, hash: &str) -> bool {
        let Ok(parsed) = PasswordHash::new(without_prefix(hash)) else { return true };
        let work = |params: &Params| u64::from(params.m_cost()) * u64::from(params.t_cost());
        !is_usable(&parsed)
            || Params::try_from(&parsed).is_ok_and(|params| work(&params) < work(&self.hashing.load().params))
    }

    /// Waits for an admission, and calls [`Self::check_admitted`].
    #[cfg(test)]
    pub(super) async fn check(
        &self,
        hash: Option<Secret<String>>,
        prepared: Secret<String>,
        priority: CheckPriority,
    ) -> Result<bool, PasswordError> {
        self.check_admitted(hash, prepared, self.admit(priority, None).await?).await
    }

    /// Returns whether the normalized password matches the hash. If there is no hash, it verifies a dummy
    /// hash in order to take the same time, and returns false.
    pub(super) async fn check_admitted(
        &self,
        hash: Option<Secret<String>>,
        prepared: Secret<String>,
        admission: Admission,
    ) -> Result<bool, PasswordError> {
        crate::metrics::count_password_check();
        #[cfg(test)]
        self.checks.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let hashing = self.hashing.load();
        let slots = admission.slots.clone();
        let checked = self.run_admitted(admission, move || match &hash {
            Some(hash) if is_usable_hash(hash.expose()) => is_right(hash, &prepared, &hashing.memory),
            _ => {
                is_right(&hashing.dummy_hash, &prepared, &hashing.memory);
                false
            }
        });
        checked.await.inspect(|is_right| slots.record(*is_right))
    }

    /// Waits until it is the turn of a check with this priority. Fails if its queue evicts it.
    pub(super) async fn admit(
        &self,
        priority: CheckPriority,
        source: Option<Key>,
    ) -> Result<Admission, PasswordError> {
        let (slots, rank) = match priority {
            CheckPriority::High => (&self.high_slots, Rank::default()),
            CheckPriority::Low(rank) => (&self.low_slots, rank),
        };
        let slot = slots.acquire(rank, source).await.ok_or(PasswordError::Busy)?;
        Ok(Admission { _slot: slot, slots: slots.clone() })
    }

    async fn run<T: Send + 'static>(
        &self,
        priority: CheckPriority,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PasswordError> {
        let turn = tokio::time::timeout(NEW_PASSWORD_TIMEOUT, self.admit(priority, None));
        let admission = turn.await.map_err(|_| PasswordError::Busy)??;
        self.run_admitted(admission, work).await
    }

    async fn run_admitted<T: Send + 'static>(
        &self,
        admission: Admission,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PasswordError> {
        let running = self.running.clone().acquire_owned().await.map_err(|_| PasswordError::Busy)?;
        let task = spawn_blocking(move || {
            let result = work();
            drop((running, admission));
            result
        });
        task.await.map_err(|_| PasswordError::Busy)
    }
}

fn is_right(hash: &Secret<String>, prepared: &Secret<String>, memory: &Arc<Argon2Memory>) -> bool {
    let hash = decoded(hash.expose());
    if let Some(foreign) = ForeignHash::parse(&hash) {
        return foreign.is_right(prepared.expose());
    }
    let Ok(hash) = PasswordHash::new(without_prefix(&hash)) else { return false };
    memory.verify(prepared.expose().as_bytes(), &hash)
}

fn salt() -> Result<SaltString, PasswordError> {
    SaltString::encode_b64(&rand::random::<[u8; 16]>()).map_err(|_| PasswordError::Cost)
}

/// Creates a hash that no password matches.
fn dummy_hash(params: &Params) -> Result<String, PasswordError> {
    let salt = salt()?;
    let hash = PasswordHash {
        algorithm: Algorithm::Argon2id.ident(),
        version: Some(Version::V0x13.into()),
        params: params.try_into().map_err(|_| PasswordError::Cost)?,
        salt: Some(salt.as_salt()),
        hash: Some(Output::new(&rand::random::<[u8; 32]>()).map_err(|_| PasswordError::Cost)?),
    };
    Ok(hash.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ranked_slots::Likelihood;

    const LOW: CheckPriority = CheckPriority::Low(Rank { likelihood: Likelihood::Unlikely, failures: 0 });

    fn cheap() -> PasswordPool {
        PasswordPool::new(HashCost { memory_kib: 64, passes: 1 }, 2).expect("valid costs")
    }

    #[tokio::test]
    async fn password_hash_accepts_only_its_password() {
        let passwords = cheap();
        let hash = passwords.hash("correct horse").await.expect("hash");
        assert!(hash.expose().starts_with("$argon2id$v=19$m=64,t=1,p=1$"));
        let check = async |hash: Option<&Secret<String>>, password: &str| {
            let prepared = normalize(password).expect("usable");
            passwords.check(hash.cloned(), prepared, LOW).await.expect("not busy")
        };
        assert!(check(Some(&hash), "correct horse").await);
        assert!(!check(Some(&hash), "Correct horse").await);
        assert!(!check(None, "correct horse").await);
        let garbage = Secret::new("$1$abc$def".to_owned());
        assert!(!check(Some(&garbage), "correct horse").await);
    }

    #[test]
    fn passwords_are_normalized_per_rfc_8265() {
        let prepared = |password: &str| normalize(password).map(|password| password.expose().clone());
        assert_eq!(prepared("a\u{308}\u{3000}b"), Ok("\u{e4} b".into()));
        assert_eq!(prepared("a\u{308}\u{3000}b"), prepared("\u{e4} b"));
        for bad in ["", "a\0b", "a\nb", &"x".repeat(PASSWORD_OCTETS + 1)] {
            assert_eq!(prepared(bad), Err(PasswordError::Unusable));
        }
    }

    #[test]
    fn expensive_or_unknown_hashes_are_rejected() {
        let of = |cost: &str| format!("$argon2id$v=19${cost}$c29tZXNhbHQ$RdescudvJCsgt3ub+b4dWRWJTmaaJObG");
        assert!(is_usable_hash(&of("m=65536,t=2,p=1")));
        assert!(!is_usable_hash(&of("m=4194304,t=2,p=1")));
        assert!(!is_usable_hash(&of("m=65536,t=1000,p=1")));
        assert!(!is_usable_hash("$2b$12$abcdefghijklmnopqrstuv"));
        assert!(!is_usable_hash("plain"));
    }

    #[tokio::test(start_paused = true)]
    async fn new_password_waits_for_a_limited_time() {
        let passwords = PasswordPool::new(HashCost { memory_kib: 64, passes: 1 }, 1).expect("valid costs");
        let _held = passwords.admit(CheckPriority::High, None).await.expect("the only slot");
        assert!(matches!(passwords.hash("correct horse").await, Err(PasswordError::Busy)));
    }

    #[tokio::test]
    async fn excess_password_checks_return_busy() {
        let passwords = cheap();
        let prepared = normalize("x").expect("usable");
        let check = |priority| Box::pin(passwords.check(None, prepared.clone(), priority));
        let held = passwords.low_slots.acquire(Rank::default(), None).await.expect("the only one");
        let mut waiting: Vec<_> = (0..PASSWORD_CHECKS_WAITING).map(|_| check(LOW)).collect();
        for check in &mut waiting {
            assert!(futures::poll!(check).is_pending());
        }
        assert_eq!(check(LOW).await, Err(PasswordError::Busy));
        assert_eq!(
            check(CheckPriority::High).await,
            Ok(false),
            "checks with low priority do not delay those with high priority"
        );
        drop((waiting, held));
        assert_eq!(check(LOW).await, Ok(false));
    }

    #[tokio::test]
    async fn unknown_clients_get_half_of_threads() {
        let mut passwords = cheap();
        // Simulate a machine with eight processors.
        passwords.running = Arc::new(Semaphore::new(8));
        let threads = passwords.low_slots.free();
        assert_eq!(threads, std::thread::available_parallelism().map_or(1, usize::from).min(2).div_ceil(2));
        let prepared = normalize("x").expect("usable");
        let held = passwords.low_slots.acquire(Rank::default(), None).await.expect("the only one");
        let mut waiting = Box::pin(passwords.check(None, prepared.clone(), LOW));
        assert!(futures::poll!(&mut waiting).is_pending());
        assert_eq!(passwords.check(None, prepared, CheckPriority::High).await, Ok(false));
        assert!(futures::poll!(&mut waiting).is_pending(), "a low-priority check waits despite free threads");
        drop(held);
        assert_eq!(waiting.await, Ok(false));
    }

    #[tokio::test]
    async fn known_clients_are_checked_before_unknown_ones() {
        let passwords = PasswordPool::new(HashCost { memory_kib: 64, passes: 1 }, 1).expect("valid costs");
        let held = passwords.running.clone().acquire_owned().await.expect("open");
        // Each check records itself while it holds the only permit. The results may arrive in another order,
        // because a thread releases the permit before it returns its result.
        let served = Arc::new(parking_lot::Mutex::new(Vec::new()));
        let mut checks = Vec::new();
        for priority in std::iter::repeat_n(LOW, 20).chain([CheckPriority::High]) {
            let served = served.clone();
            let mut check = Box::pin(passwords.run(priority, move || served.lock().push(priority)));
            // Each check takes its place in the queue before the next one starts.
            assert!(futures::poll!(&mut check).is_pending());
            checks.push(check);
        }
        drop(held);
        futures::future::try_join_all(checks).await.expect("not busy");
        let place = served.lock().iter().position(|priority| *priority == CheckPriority::High);
        assert_eq!(place, Some(1), "only the check that already has the low-priority slot runs earlier");
    }

    #[tokio::test]
    async fn hashes_of_directories_accept_only_their_password() {
        let memory = cheap().hashing.load().memory.clone();
        let secret = |text: &str| Secret::new(text.to_owned());
        for hash in include_str!("../tests/data/hashes.txt").lines().skip(1) {
            assert!(is_usable_hash(hash), "{hash}");
            assert!(is_right(&secret(hash), &secret("correct horse"), &memory), "{hash}");
            assert!(!is_right(&secret(hash), &secret("Correct horse"), &memory), "{hash}");
        }
    }
}
