//! Decides when to retry, when to report a delay and when to give up. These are pure functions of times and
//! counts. All times are from the queue's clock (`sterna_storage_mail::queue::Queue::now`).

use std::time::Duration;

use sterna_storage_types::{Backoff, Timestamp};

/// Maximum time for which delivery of a report is retried, since the next report follows a day later.
const REPORT_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum backoff between attempts to deliver to a mailbox server. A mailbox server hosts the mailboxes of a
/// relay domain.
const MAILBOX_SERVER_MAX_BACKOFF: Duration = Duration::from_secs(10 * 60);
/// Minimum time for which mail for a mailbox server is retried.
const MAILBOX_SERVER_LIFETIME: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// Retry times of queued mail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetrySchedule {
    /// Backoff after the first failure; doubles with each further one.
    pub first_backoff: Duration,
    /// Maximum backoff.
    pub max_backoff: Duration,
    /// Time from arrival until delivery is given up (RFC 5321 §4.5.4.1: at least four to five days).
    pub give_up_after: Duration,
    /// Time from arrival until the sender gets a DSN about the delay.
    pub report_delay_after: Duration,
}

impl Default for RetrySchedule {
    fn default() -> Self {
        Self {
            first_backoff: Duration::from_secs(2 * 60),
            max_backoff: Duration::from_secs(4 * 60 * 60),
            give_up_after: Duration::from_secs(5 * 24 * 60 * 60),
            report_delay_after: Duration::from_secs(4 * 60 * 60),
        }
    }
}

impl RetrySchedule {
    /// Returns the schedule for mail to the mailbox server of a relay domain. This system has the only copy
    /// of such mail, so the mail is retried for longer than other mail. The backoff is short, so that the
    /// mail arrives soon after the mailbox server is back.
    pub fn for_mailbox_servers(&self) -> Self {
        Self {
            first_backoff: self.first_backoff.min(MAILBOX_SERVER_MAX_BACKOFF),
            max_backoff: self.max_backoff.min(MAILBOX_SERVER_MAX_BACKOFF),
            give_up_after: self.give_up_after.max(MAILBOX_SERVER_LIFETIME),
            report_delay_after: self.report_delay_after,
        }
    }

    /// Returns the schedule for DMARC and TLS reports to other domains. These reports expire sooner than
    /// other mail, because the next report follows a day later and many report addresses are dead.
    pub fn for_reports(&self) -> Self {
        Self { give_up_after: self.give_up_after.min(REPORT_LIFETIME), ..self.clone() }
    }

    /// Returns the time of the next attempt after `attempts` failures, the last one at `now`. `jitter`, from
    /// 0 to 1, makes the backoff up to 20 % longer. This spreads out the retries of messages that failed
    /// together. The jitter never makes the backoff shorter than configured, because a server with
    /// greylisting would refuse an earlier retry.
    pub fn next_attempt(&self, now: Timestamp, attempts: u32, jitter: f64) -> Timestamp {
        let backoff = Backoff::new(self.first_backoff, self.max_backoff).after(attempts.saturating_sub(1));
        now.plus(backoff.longest_delay().mul_f64(1.0 + 0.2 * jitter.clamp(0.0, 1.0)))
    }

    /// Returns when a message that arrived at `received` expires.
    pub fn expiry(&self, received: Timestamp) -> Timestamp {
        received.plus(self.give_up_after)
    }

    /// Returns whether a message that arrived at `received` has expired.
    pub fn is_expired(&self, received: Timestamp, now: Timestamp) -> bool {
        now >= self.expiry(received)
    }

    /// Returns whether a message of this age is late enough for its sender to get a DSN about the delay.
    pub fn is_late(&self, age: Duration) -> bool {
        age >= self.report_delay_after
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn retry_pauses_grow_within_limits(attempts in 1u32..100, jitter in 0.0f64..1.0) {
            let schedule = RetrySchedule::default();
            let now = Timestamp::from_secs(1_000_000);
            let pause = schedule.next_attempt(now, attempts, jitter).since(now);
            let shortest = schedule.next_attempt(now, attempts, 0.0).since(now);
            prop_assert!(shortest >= schedule.first_backoff && shortest <= schedule.max_backoff);
            prop_assert!(pause >= shortest && pause <= shortest.mul_f64(1.21));
            let later = schedule.next_attempt(now, attempts + 1, jitter).since(now);
            prop_assert!(later >= pause);
        }
    }

    #[test]
    fn retries_are_never_earlier_than_configured() {
        let schedule = RetrySchedule::default();
        let now = Timestamp::from_secs(1_000_000);
        for jitter in [0.0, 0.3, 1.0] {
            assert!(schedule.next_attempt(now, 1, jitter) >= now.plus(schedule.first_backoff), "{jitter}");
            assert!(schedule.next_attempt(now, 99, jitter) >= now.plus(schedule.max_backoff), "{jitter}");
        }
    }

    #[test]
    fn default_schedule_retries_about_forty_times() {
        let schedule = RetrySchedule::default();
        let received = Timestamp::from_secs(0);
        let mut now = received;
        let mut attempts = 0;
        while !schedule.is_expired(received, now) {
            attempts += 1;
            now = schedule.next_attempt(now, attempts, 0.5);
        }
        assert!((30..45).contains(&attempts), "{attempts}");
        assert!(schedule.is_late(schedule.report_delay_after));
        assert!(!schedule.is_late(Duration::from_secs(60)));
    }
}
