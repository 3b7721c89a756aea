//! Rate limit for failed logins. One limit applies to each (login, source) pair, where "login" means the
//! login name. Others apply to each source, and to each login across its unknown sources. The throttle ranks the
//! attempts that it allows, which decides the order of their password checks. Its memory use is bounded. The
//! caller supplies the current time.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use smallvec::SmallVec;
use sterna_storage_types::Timestamp;

use super::ranked_slots::{Likelihood, Rank};
use crate::recent_logins::SOURCE_KNOWN;

/// Number of wrong passwords for one login name from one source.
///
/// Past the limit: this login is locked for this source on this node: `454 4.7.0`, `NO [UNAVAILABLE]`,
/// `-ERR [SYS/TEMP]`.
pub const LOGIN_FAILURES: usize = 5;
/// Number of wrong passwords for one login name from a source from which the user has logged in before. It
/// replaces [`LOGIN_FAILURES`] there. This higher limit keeps a user's typing errors from locking out that
/// user's other devices behind the same address.
///
/// Past the limit: this login is locked for this source on this node: `454 4.7.0`, `NO [UNAVAILABLE]`,
/// `-ERR [SYS/TEMP]`.
const LOGIN_FAILURES_KNOWN_SOURCE: usize = 20;
/// Number of failed logins from one source, across all login names. The limit stops password spraying.
///
/// Past the limit: the source is locked on this node for all logins that have not succeeded from there
/// before. An IPv6 /56 has four times this limit, a /48 eight times.
pub(super) const SOURCE_FAILURES: usize = 50;
/// Number of different wrong passwords for one login name from all sources from which it has not logged in before. The
/// limit stops guessing from many networks.
///
/// Past the limit: the password of this login works only from its known networks.
const ACCOUNT_FAILURES: usize = 30;
/// Time in which [`ACCOUNT_FAILURES`] are counted, and the duration of their lock.
///
/// Past the limit: the lock ends.
pub(super) const ACCOUNT_LOCK: Duration = Duration::from_secs(60 * 60);
/// Duration of the lock after wrong passwords. It is also the time for which a failed login is counted.
///
/// Past the limit: the lock ends.
const LOGIN_LOCK: Duration = Duration::from_secs(15 * 60);
/// How long the password checks of a source have a lower priority after an unsuccessful login from it. The
/// time is longer than [`LOGIN_LOCK`] in order to cover attacks in which each source tries only rarely.
///
/// Past the limit: the source no longer waits behind others.
const SOURCE_SUSPECTED: Duration = Duration::from_secs(60 * 60);
/// How long a node keeps a password hint: 16 bits of a keyed hash of an account's last correct password
/// (`docs/develop/decisions.md#logins`).
const PASSWORD_HINT_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Maximum number of accounts with a password hint. Each hint takes about 80 octets. Beyond this limit the
/// oldest hint is evicted.
const PASSWORD_HINTS: usize = 200_000;
/// Maximum number of (login, source) pairs for which failures are kept in memory. Beyond this limit the
/// oldest pair is evicted. An attack with 500,000 different pairs per hour needs 125,000 entries, since each
/// is kept for [`LOGIN_LOCK`].
const FAILED_LOGINS_TRACKED: usize = 200_000;
/// Maximum number of sources for which failures are kept in memory.
const FAILED_SOURCES_TRACKED: usize = 100_000;
/// Maximum number of (login, source) pairs for which a successful login is remembered. Beyond this limit the
/// oldest pair is evicted, and [`LOGIN_FAILURES`] applies to that pair again.
const KNOWN_SOURCES: usize = 200_000;

/// A keyed hash that identifies either a (login, source) pair or a source alone.
pub(super) type Key = [u8; 16];

/// Keys under which a login attempt is counted.
#[derive(Debug, Clone, Copy)]
pub(super) struct AttemptKeys {
    /// Hash of login and source.
    pub(super) login_source: Key,
    /// Hash of the login alone. It changes with an unlock and with a new password.
    pub(super) login: Key,
    /// Hashes of the source and of the larger networks around it that an ISP may give to one customer. Each
    /// hash is paired with a factor; the limit for that network is the limit per source times the factor. The
    /// list is empty if the source is exempt from the limit per source.
    pub(super) sources: [Option<(Key, usize)>; 3],
    /// Keyed hash of login and password. It ensures that the same wrong password is counted only once.
    pub(super) fingerprint: u64,
    /// A keyed hash of the login name, paired with the password's hint. A hint is 16 bits of a keyed hash of
    /// the password. `None` if the client has sent no password.
    pub(super) hint: Option<(Key, u16)>,
    /// When the account was last unlocked. A later time than a pair knows ends the pair's failures.
    pub(super) unlocked: Option<Timestamp>,
}

impl AttemptKeys {
    /// Returns the hash of the largest network, which takes turns with others in the queue of password checks.
    pub(super) fn network(&self) -> Option<Key> {
        self.sources.iter().flatten().next_back().map(|(network, _)| *network)
    }
}

/// Decision before the password is verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    /// Verify the password, then call [`Throttle::finish`].
    Verify,
    /// The same password failed recently: reject it without verifying or counting it again.
    RepeatedFailure,
    /// Reject every password for this long.
    Locked(Duration),
    /// Likewise, unless the stored logins show that the source or its network is known. The caller then begins
    /// again.
    LockedIfUnknown(Duration),
}

/// Result of the verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verification {
    /// Correct password.
    Right,
    /// Wrong password.
    Wrong,
    /// The password could not be verified.
    Unchecked,
    /// The check has left the queue without a hash, or its client has gone. The attempt still counts towards the limit
    /// of its (login, source) pair, because the password was probably wrong: a correct password would have been
    /// cached, or have matched its hint and had a better rank. The client may repeat the attempt.
    Evicted,
}

#[derive(Debug, Clone, Copy)]
struct TriedPassword {
    fingerprint: u64,
    at: Instant,
    wrong: bool,
    /// Whether the attempt is counted in [`Throttle::unsuccessful`].
    is_counted: bool,
    /// The key under which it is counted in [`Throttle::logins`], unless its source is known.
    login: Option<Key>,
}

#[derive(Debug, Default)]
struct LoginSourceFailures {
    /// The distinct passwords that were tried recently. Includes passwords that are still being verified, so
    /// that parallel guesses cannot exceed the limit.
    tried: SmallVec<[TriedPassword; LOGIN_FAILURES]>,
    locked_until: Option<Instant>,
    /// The latest [`AttemptKeys::unlocked`] of these attempts.
    unlocked: Option<Timestamp>,
}

#[derive(Debug, Default)]
struct Source {
    failures: usize,
}

/// For each login, the passwords from unknown sources that have failed or are being verified: the fingerprint of
/// each, and the number of its attempts.
pub(super) struct Guesses(ExpiringMap<Vec<(u64, usize)>>);

impl Guesses {
    pub(super) fn new() -> Self {
        Self(ExpiringMap::new(FAILED_LOGINS_TRACKED))
    }

    /// Counts an attempt, or returns for how long the login is locked.
    pub(super) fn count(&mut self, login: Key, fingerprint: u64, now: Instant) -> Option<Duration> {
        let count = self.0.live(&login, now).map_or(0, |passwords| passwords.len());
        let end = self.0.expiry(&login, now).unwrap_or(now);
        if count >= ACCOUNT_FAILURES {
            return Some(end - now);
        }
        if let Some(passwords) = self.0.live(&login, now)
            && let Some((_, attempts)) = passwords.iter_mut().find(|(known, _)| *known == fingerprint)
        {
            *attempts += 1;
            return None;
        }
        // The first failure starts the window, and the last one the lock.
        let end = if count == 0 || count + 1 == ACCOUNT_FAILURES { now + ACCOUNT_LOCK } else { end };
        self.0.entry(login, end, now).push((fingerprint, 1));
        None
    }

    /// Removes an attempt that was right, or was not verified.
    pub(super) fn uncount(&mut self, login: Key, fingerprint: u64, now: Instant) {
        let Some(passwords) = self.0.live(&login, now) else { return };
        passwords.retain_mut(|(known, attempts)| {
            *attempts -= usize::from(*known == fingerprint);
            *attempts > 0
        });
    }
}

/// Failed and successful logins of the node.
pub(super) struct Throttle {
    pairs: ExpiringMap<LoginSourceFailures>,
    sources: ExpiringMap<Source>,
    logins: Guesses,
    /// The (login, source) pairs with a recent success.
    known: ExpiringMap<()>,
    /// For each source, the number of distinct attempts that were wrong or evicted. This number affects only
    /// the rank of further attempts, and never causes a lock.
    unsuccessful: ExpiringMap<usize>,
    /// The hint of each login's last right password.
    hints: ExpiringMap<u16>,
}

impl Throttle {
    pub(super) fn new() -> Self {
        Self {
            pairs: ExpiringMap::new(FAILED_LOGINS_TRACKED),
            sources: ExpiringMap::new(FAILED_SOURCES_TRACKED),
            logins: Guesses::new(),
            known: ExpiringMap::new(KNOWN_SOURCES),
            unsuccessful: ExpiringMap::new(FAILED_SOURCES_TRACKED),
            hints: ExpiringMap::new(PASSWORD_HINTS),
        }
    }

    /// Decides whether to verify an attempt. For the limits of its pair and its login, the attempt counts as
    /// failed until [`Throttle::finish`] records another result. For the limit of the source, the attempt
    /// counts only after it has failed, because many users may log in at the same time from one address.
    pub(super) fn begin(&mut self, attempt: AttemptKeys, now: Instant) -> Decision {
        let known = self.known.live(&attempt.login_source, now).is_some();
        let max = most_failures(known);
        if let Some(pair) = self.pairs.live(&attempt.login_source, now) {
            if pair.unlocked < attempt.unlocked {
                *pair = LoginSourceFailures::default();
            }
            if let Some(until) = pair.locked_until.filter(|until| *until > now) {
                return Decision::Locked(until - now);
            }
            pair.tried.retain(|tried| now < tried.at + LOGIN_LOCK);
            if let Some(tried) = pair.tried.iter().find(|tried| tried.fingerprint == attempt.fingerprint) {
                return if tried.wrong { Decision::RepeatedFailure } else { Decision::Verify };
            }
            if pair.tried.len() >= max {
                return Decision::Locked(Duration::from_secs(1));
            }
        }
        if let Some(wait) = self.source_lock(attempt, now).filter(|_| !known) {
            return Decision::Locked(wait);
        }
        if !known && let Some(wait) = self.logins.count(attempt.login, attempt.fingerprint, now) {
            return Decision::LockedIfUnknown(wait);
        }
        let pair = self.pairs.entry(attempt.login_source, now + LOGIN_LOCK, now);
        pair.unlocked = pair.unlocked.max(attempt.unlocked);
        pair.tried.push(TriedPassword {
            fingerprint: attempt.fingerprint,
            at: now,
            wrong: false,
            is_counted: false,
            login: (!known).then_some(attempt.login),
        });
        Decision::Verify
    }

    /// Returns the key under which an attempt that is being verified counts as a guess, unless its source is known.
    pub(super) fn guess_key(&mut self, attempt: AttemptKeys, now: Instant) -> Option<Key> {
        self.tried(attempt, now).filter(|tried| !tried.wrong)?.login
    }

    /// Notes that the login has succeeded from this source on another node, or before this one started.
    pub(super) fn add_known(&mut self, attempt: AttemptKeys, now: Instant) {
        self.known.entry(attempt.login_source, now + ACCOUNT_LOCK, now);
    }

    /// Returns whether the login recently succeeded from this source.
    pub(super) fn is_known(&self, attempt: AttemptKeys, now: Instant) -> bool {
        self.known.expiry(&attempt.login_source, now).is_some()
    }

    /// Returns the rank of an attempt among the attempts from unknown sources. Repeating an attempt does not
    /// worsen its rank.
    pub(super) fn rank(&mut self, attempt: AttemptKeys, now: Instant) -> Rank {
        let own = usize::from(self.tried(attempt, now).is_some_and(|tried| tried.is_counted));
        let others = |(source, share): (Key, usize)| {
            self.unsuccessful.live(&source, now).map_or(0, |count| count.saturating_sub(own) / share)
        };
        let failures = attempt.sources.into_iter().flatten().map(others).max().unwrap_or(0);
        // Ignore hints once a source has too many unsuccessful attempts. Evicted attempts never lock a
        // source, so without this rule a source could test any number of guesses against the hints.
        let is_likely = failures < SOURCE_FAILURES && self.matching_hint(attempt, now).is_some();
        Rank { likelihood: if is_likely { Likelihood::Likely } else { Likelihood::Unlikely }, failures }
    }

    /// Returns the number of (login, source) pairs with failures.
    #[cfg(test)]
    pub(super) fn failing_pairs(&self) -> usize {
        self.pairs.entries.len()
    }

    /// Records the result of an attempt that [`Throttle::begin`] allowed.
    pub(super) fn finish(&mut self, attempt: AttemptKeys, outcome: Verification, now: Instant) {
        let known = self.known.live(&attempt.login_source, now).is_some();
        match outcome {
            Verification::Wrong => {
                // If this wrong password matches the login's hint, drop the hint. Otherwise an attacker could
                // send the same password from any source and always get the best rank.
                if let Some(login) = self.matching_hint(attempt, now) {
                    self.hints.end(&login, now);
                }
                self.count_unsuccessful(attempt, true, now);
                self.failed(attempt, most_failures(known), now);
            }
            Verification::Evicted => self.count_unsuccessful(attempt, true, now),
            Verification::Right => {
                if let Some((login, hint)) = attempt.hint {
                    *self.hints.entry(login, now + PASSWORD_HINT_LIFETIME, now) = hint;
                }
                self.count_unsuccessful(attempt, false, now);
                self.uncount(attempt, now);
                self.pairs.end(&attempt.login_source, now);
                self.known.entry(attempt.login_source, now + SOURCE_KNOWN, now);
            }
            Verification::Unchecked => self.uncount(attempt, now),
        }
    }

    fn tried(&mut self, attempt: AttemptKeys, now: Instant) -> Option<&mut TriedPassword> {
        let pair = self.pairs.live(&attempt.login_source, now)?;
        pair.tried.iter_mut().find(|tried| tried.fingerprint == attempt.fingerprint)
    }

    /// Returns the key of the login's hint if the password matches that hint.
    fn matching_hint(&mut self, attempt: AttemptKeys, now: Instant) -> Option<Key> {
        let (login, hint) = attempt.hint?;
        (*self.hints.live(&login, now)? == hint).then_some(login)
    }

    /// If `is_counted` is set, counts the attempt in `unsuccessful`, for its source and for the larger
    /// networks. Otherwise removes the attempt from these counts.
    fn count_unsuccessful(&mut self, attempt: AttemptKeys, is_counted: bool, now: Instant) {
        let Some(tried) = self.tried(attempt, now).filter(|tried| tried.is_counted != is_counted) else {
            return;
        };
        tried.is_counted = is_counted;
        for (source, _) in attempt.sources.into_iter().flatten() {
            let count = self.unsuccessful.entry(source, now + SOURCE_SUSPECTED, now);
            *count = if is_counted { *count + 1 } else { count.saturating_sub(1) };
        }
    }

    fn failed(&mut self, attempt: AttemptKeys, max: usize, now: Instant) {
        for (source, share) in attempt.sources.into_iter().flatten() {
            // The first failure starts the window in which failures are counted. A lock lasts until the
            // window ends, so the failure that reaches the limit restarts the window. This gives the lock its
            // full duration.
            let fills = |source: &mut Source| source.failures + 1 == SOURCE_FAILURES * share;
            let renewed = self.sources.live(&source, now).is_some_and(fills);
            let open = self.sources.expiry(&source, now).filter(|_| !renewed);
            self.sources.entry(source, open.unwrap_or(now + LOGIN_LOCK), now).failures += 1;
        }
        let Some(pair) = self.pairs.live(&attempt.login_source, now) else { return };
        for tried in pair.tried.iter_mut().filter(|tried| tried.fingerprint == attempt.fingerprint) {
            tried.wrong = true;
        }
        if pair.tried.iter().filter(|tried| tried.wrong).count() >= max {
            pair.locked_until = Some(now + LOGIN_LOCK);
        }
        self.pairs.entry(attempt.login_source, now + LOGIN_LOCK, now);
    }

    /// Removes the provisional failure that [`Throttle::begin`] counted.
    fn uncount(&mut self, attempt: AttemptKeys, now: Instant) {
        if let Some(login) = self.guess_key(attempt, now) {
            self.logins.uncount(login, attempt.fingerprint, now);
        }
        let Some(pair) = self.pairs.live(&attempt.login_source, now) else { return };
        pair.tried.retain(|tried| tried.wrong || tried.fingerprint != attempt.fingerprint);
    }

    /// Returns for how long the attempt's source is locked.
    pub(super) fn source_lock(&mut self, attempt: AttemptKeys, now: Instant) -> Option<Duration> {
        let lock = |(source, share): (Key, usize)| {
            let failures = self.sources.live(&source, now)?.failures;
            let end = self.sources.expiry(&source, now)?;
            (failures >= SOURCE_FAILURES * share).then(|| end.saturating_duration_since(now))
        };
        attempt.sources.into_iter().flatten().filter_map(lock).max()
    }
}

fn most_failures(known: bool) -> usize {
    if known { LOGIN_FAILURES_KNOWN_SOURCE } else { LOGIN_FAILURES }
}

/// Map with expiring entries. When it is full, the oldest entry is evicted.
struct ExpiringMap<V> {
    entries: HashMap<Key, (Instant, V)>,
    /// Queue for expiry and eviction: one element per entry. An element's time is outdated if the entry's
    /// expiry was extended after the element was queued.
    order: VecDeque<(Instant, Key)>,
    max: usize,
}

impl<V: Default> ExpiringMap<V> {
    fn new(max: usize) -> Self {
        Self { entries: HashMap::new(), order: VecDeque::new(), max }
    }

    fn live(&mut self, key: &Key, now: Instant) -> Option<&mut V> {
        self.entries.get_mut(key).filter(|(end, _)| *end > now).map(|(_, value)| value)
    }

    fn expiry(&self, key: &Key, now: Instant) -> Option<Instant> {
        self.entries.get(key).map(|(end, _)| *end).filter(|end| *end > now)
    }

    /// Returns the entry, with `end` as its new expiry time. A missing or expired entry is replaced by an
    /// empty one.
    fn entry(&mut self, key: Key, end: Instant, now: Instant) -> &mut V {
        self.sweep(now);
        if !self.entries.contains_key(&key) {
            if self.entries.len() >= self.max
                && let Some((_, oldest)) = self.order.pop_front()
            {
                self.entries.remove(&oldest);
            }
            self.order.push_back((end, key));
        }
        let (known_end, value) = self.entries.entry(key).or_insert_with(|| (end, V::default()));
        if *known_end <= now {
            *value = V::default();
        }
        *known_end = end;
        value
    }

    /// Expires the entry now. [`Self::sweep`] removes it later, at the time that `order` holds for it.
    fn end(&mut self, key: &Key, now: Instant) {
        if let Some((end, value)) = self.entries.get_mut(key) {
            *end = now;
            *value = V::default();
        }
    }

    /// Removes expired entries. Entries that were extended move to the back of `order`.
    fn sweep(&mut self, now: Instant) {
        while let Some((end, key)) = self.order.front().copied() {
            if end > now {
                return;
            }
            self.order.pop_front();
            match self.entries.get(&key) {
                Some((end, _)) if *end > now => self.order.push_back((*end, key)),
                _ => {
                    self.entries.remove(&key);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn key(number: u64) -> Key {
        let mut key = [0; 16];
        key[..8].copy_from_slice(&number.to_be_bytes());
        key
    }

    fn attempt(login: u64, source: u64, password: u64) -> AttemptKeys {
        AttemptKeys {
            login_source: key(login << 32 | source),
            login: key(login),
            sources: [Some((key(source), 1)), None, None],
            fingerprint: login << 32 | password,
            hint: Some((key(login), password as u16)),
            unlocked: None,
        }
    }

    fn fail(throttle: &mut Throttle, attempt: AttemptKeys, now: Instant) -> Decision {
        let verdict = throttle.begin(attempt, now);
        if verdict == Decision::Verify {
            throttle.finish(attempt, Verification::Wrong, now);
        }
        verdict
    }

    #[test]
    fn only_later_unlock_ends_lock() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        let after = |unlock: Option<i64>, password| AttemptKeys {
            unlocked: unlock.map(Timestamp::from_secs),
            ..attempt(1, 1, password)
        };
        for (password, unlock) in (0..).zip([Some(2), None, Some(1), Some(2), None]) {
            assert_eq!(fail(&mut throttle, after(unlock, password), now), Decision::Verify);
        }
        for unlock in [None, Some(1), Some(2)] {
            assert_eq!(throttle.begin(after(unlock, 9), now), Decision::Locked(LOGIN_LOCK));
        }
        assert_eq!(throttle.begin(after(Some(3), 9), now), Decision::Verify);
    }

    #[test]
    fn five_failures_lock_login_for_fifteen_minutes() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        for password in 0..5 {
            assert_eq!(fail(&mut throttle, attempt(1, 1, password), now), Decision::Verify);
        }
        assert_eq!(fail(&mut throttle, attempt(1, 1, 9), now + MINUTE), Decision::Locked(14 * MINUTE));
        assert_eq!(throttle.begin(attempt(1, 2, 9), now), Decision::Verify, "another source");
        assert_eq!(throttle.begin(attempt(2, 1, 9), now), Decision::Verify, "another login");
        assert_eq!(throttle.begin(attempt(1, 1, 9), now + 15 * MINUTE), Decision::Verify, "after the lock");
    }

    #[test]
    fn repeated_wrong_password_counts_once() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        assert_eq!(fail(&mut throttle, attempt(1, 1, 0), now), Decision::Verify);
        for _ in 0..100 {
            assert_eq!(fail(&mut throttle, attempt(1, 1, 0), now), Decision::RepeatedFailure);
        }
        for password in 1..4 {
            assert_eq!(fail(&mut throttle, attempt(1, 1, password), now + MINUTE), Decision::Verify);
        }
        assert_eq!(
            fail(&mut throttle, attempt(1, 1, 4), now + 15 * MINUTE),
            Decision::Verify,
            "the first failure has expired"
        );
        assert_eq!(fail(&mut throttle, attempt(1, 1, 5), now + 15 * MINUTE), Decision::Verify);
        assert!(matches!(fail(&mut throttle, attempt(1, 1, 6), now + 15 * MINUTE), Decision::Locked(_)));
    }

    #[test]
    fn parallel_attempts_respect_failure_limit() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        let verdicts = (0..8).map(|password| throttle.begin(attempt(1, 1, password), now));
        let admitted = verdicts.filter(|verdict| *verdict == Decision::Verify).count();
        assert_eq!(admitted, LOGIN_FAILURES);
        throttle.finish(attempt(1, 1, 0), Verification::Unchecked, now);
        assert_eq!(
            throttle.begin(attempt(1, 1, 9), now),
            Decision::Verify,
            "an unchecked attempt does not count"
        );
    }

    #[test]
    fn only_failures_lock_login_for_unknown_sources() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        for source in 0..ACCOUNT_FAILURES as u64 {
            run(&mut throttle, attempt(1, 100 + source, 0), Verification::Right, now);
            run(&mut throttle, attempt(1, 200 + source, 0), Verification::Unchecked, now);
            run(&mut throttle, attempt(1, 100 + source, 1), Verification::Wrong, now);
            // Its check is still under way.
            assert_eq!(throttle.begin(attempt(1, source, 1 + source), now), Decision::Verify);
        }
        run(&mut throttle, attempt(1, 100, 0), Verification::Right, now);
        assert_eq!(throttle.begin(attempt(1, 999, 0), now), Decision::LockedIfUnknown(ACCOUNT_LOCK));
        assert_eq!(throttle.begin(attempt(1, 999, 0), now + ACCOUNT_LOCK), Decision::Verify);
    }

    #[test]
    fn known_source_may_fail_more_often() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        assert_eq!(throttle.begin(attempt(1, 1, 0), now), Decision::Verify);
        throttle.finish(attempt(1, 1, 0), Verification::Right, now);
        for password in 1..=LOGIN_FAILURES_KNOWN_SOURCE as u64 {
            assert_eq!(fail(&mut throttle, attempt(1, 1, password), now), Decision::Verify);
        }
        assert!(
            matches!(throttle.begin(attempt(1, 1, 0), now), Decision::Locked(_)),
            "known sources have a limit too"
        );
    }

    #[test]
    fn password_spraying_locks_source_except_known_logins() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        assert_eq!(throttle.begin(attempt(1000, 1, 0), now), Decision::Verify);
        throttle.finish(attempt(1000, 1, 0), Verification::Right, now);
        for login in 0..SOURCE_FAILURES as u64 {
            assert_eq!(fail(&mut throttle, attempt(login, 1, 0), now), Decision::Verify);
        }
        assert_eq!(throttle.begin(attempt(2000, 1, 0), now), Decision::Locked(15 * MINUTE));
        assert_eq!(
            throttle.begin(attempt(1000, 1, 0), now),
            Decision::Verify,
            "the account has logged in from this source"
        );
        assert_eq!(throttle.begin(attempt(2000, 2, 0), now), Decision::Verify, "another source");
        let exempt = AttemptKeys { sources: [None; 3], ..attempt(2000, 1, 0) };
        assert_eq!(throttle.begin(exempt, now), Decision::Verify);
        assert_eq!(throttle.begin(attempt(3000, 1, 0), now + 15 * MINUTE), Decision::Verify);
    }

    #[test]
    fn spraying_from_many_subnets_locks_their_network() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        let from_subnet = |login: u64, subnet: u64| AttemptKeys {
            sources: [Some((key(subnet), 1)), Some((key(1 << 40), 4)), Some((key(1 << 41), 8))],
            ..attempt(login, subnet, 0)
        };
        let failures = (0..100_000)
            .take_while(|number| fail(&mut throttle, from_subnet(*number, *number), now) == Decision::Verify);
        assert_eq!(failures.count(), 4 * SOURCE_FAILURES);
        assert_eq!(throttle.begin(attempt(1, 1 << 42, 0), now), Decision::Verify, "another network");
    }

    #[test]
    fn parallel_logins_behind_one_address_are_allowed() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        for login in 0..3 * SOURCE_FAILURES as u64 {
            assert_eq!(throttle.begin(attempt(login, 1, 0), now), Decision::Verify);
        }
        for login in 0..SOURCE_FAILURES as u64 {
            throttle.finish(attempt(login, 1, 0), Verification::Wrong, now);
        }
        let more = attempt(9_999, 1, 0);
        assert_eq!(throttle.begin(more, now), Decision::Locked(15 * MINUTE), "failed attempts count");
    }

    #[test]
    fn successful_logins_never_lock_source() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        for login in 0..10 * SOURCE_FAILURES as u64 {
            assert_eq!(throttle.begin(attempt(login, 1, 0), now), Decision::Verify);
            throttle.finish(attempt(login, 1, 0), Verification::Right, now);
        }
    }

    #[test]
    #[ignore = "slow: .ci/test runs it"]
    fn throttle_memory_stays_within_limit() {
        let mut throttle = Throttle::new();
        let start = Instant::now();
        for number in 0..500_000u64 {
            let now = start + Duration::from_millis(number * 3_600_000 / 500_000);
            fail(&mut throttle, attempt(number, number, 0), now);
        }
        assert!(throttle.pairs.entries.len() <= 126_000, "expired entries are removed");
        assert_eq!(throttle.pairs.entries.len(), throttle.pairs.order.len());
        assert!(throttle.sources.entries.len() <= FAILED_SOURCES_TRACKED);
        for number in 0..2 * FAILED_LOGINS_TRACKED as u64 {
            fail(&mut throttle, attempt(number, number, 1), start + 60 * MINUTE);
        }
        assert!(throttle.pairs.entries.len() <= FAILED_LOGINS_TRACKED);
        assert_eq!(throttle.pairs.entries.len(), throttle.pairs.order.len());
    }

    /// Runs an attempt that is allowed, and returns its rank.
    fn run(throttle: &mut Throttle, attempt: AttemptKeys, outcome: Verification, now: Instant) -> Rank {
        assert_eq!(throttle.begin(attempt, now), Decision::Verify);
        let rank = throttle.rank(attempt, now);
        throttle.finish(attempt, outcome, now);
        rank
    }

    #[test]
    fn sources_rank_by_their_other_unsuccessful_attempts() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        let mut failures = |attempt, outcome, minutes: u32| {
            run(&mut throttle, attempt, outcome, now + minutes * MINUTE).failures
        };
        for outcome in [Verification::Evicted, Verification::Evicted, Verification::Right] {
            assert_eq!(
                failures(attempt(1, 1, 0), outcome, 0),
                0,
                "repeating the same password does not worsen the rank"
            );
        }
        assert_eq!(failures(attempt(2, 1, 0), Verification::Unchecked, 0), 0);
        assert_eq!(failures(attempt(3, 1, 0), Verification::Wrong, 0), 0);
        assert_eq!(failures(attempt(4, 1, 0), Verification::Evicted, 50), 1);
        assert_eq!(failures(attempt(5, 1, 0), Verification::Wrong, 100), 2);
        assert_eq!(failures(attempt(6, 1, 0), Verification::Wrong, 160), 0, "expires after an idle hour");
    }

    #[test]
    fn last_right_password_ranks_first_from_new_sources() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        let mut is_likely =
            |attempt, outcome| run(&mut throttle, attempt, outcome, now).likelihood == Likelihood::Likely;
        assert!(!is_likely(attempt(1, 1, 7), Verification::Right));
        assert!(!is_likely(attempt(1, 2, 8), Verification::Wrong));
        assert!(is_likely(attempt(1, 2, 7), Verification::Right));
        let same_hint = 7 + (1 << 16);
        assert!(is_likely(attempt(1, 3, same_hint), Verification::Wrong));
        assert!(!is_likely(attempt(1, 4, same_hint), Verification::Wrong), "the hint has been dropped");
    }

    #[test]
    fn evicted_attempts_allow_no_further_guesses() {
        let mut throttle = Throttle::new();
        let now = Instant::now();
        run(&mut throttle, attempt(0, 1, 7), Verification::Right, now);
        for password in 0..LOGIN_FAILURES as u64 {
            run(&mut throttle, attempt(0, 2, password), Verification::Evicted, now);
        }
        assert!(matches!(throttle.begin(attempt(0, 2, 7), now), Decision::Locked(_)));
        for login in 1..=SOURCE_FAILURES as u64 {
            run(&mut throttle, attempt(login, 3, 0), Verification::Evicted, now);
        }
        let rank = run(&mut throttle, attempt(0, 3, 7), Verification::Evicted, now);
        assert_eq!(rank.likelihood, Likelihood::Unlikely);
    }
}
