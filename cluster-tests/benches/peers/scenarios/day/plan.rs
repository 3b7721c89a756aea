//! The mix of operations, and their order in a run.

use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};

use super::company::Company;

/// What a user or another server does at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    /// A message from another server to this many recipients.
    Incoming(usize),
    /// A submission, and the APPEND of its copy. Half go to other servers.
    Submit,
    /// The phone of an active account logs in, looks for new mail, and logs out.
    Phone,
    /// The same for a small account.
    SmallPhone,
    Desk(DeskWork),
    Web(WebWork),
}

/// What a desktop program does between two IDLEs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DeskWork {
    ReadNew,
    ReadOld,
    Flag,
    Move,
    Junk,
    Expunge,
    List,
    OtherFolder,
    Search,
}

/// A request by JMAP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WebWork {
    Sync,
    Page,
    Search,
}

/// Each operation with its name, and its number in a minute for 10,000 accounts. That is five times the day's
/// average, for active accounts that receive 100 messages a day and send 40.
pub(super) const MIX: [(Operation, &str, u32); 17] = [
    (Operation::Incoming(1), "incoming-1", 1_500),
    (Operation::Incoming(5), "incoming-5", 250),
    (Operation::Submit, "submit", 1_400),
    (Operation::Phone, "phone", 330),
    (Operation::SmallPhone, "phone-small", 330),
    (Operation::Desk(DeskWork::ReadNew), "read-new", 3_500),
    (Operation::Desk(DeskWork::ReadOld), "read-old", 350),
    (Operation::Desk(DeskWork::Flag), "flag", 2_500),
    (Operation::Desk(DeskWork::Move), "move", 700),
    (Operation::Desk(DeskWork::Junk), "junk", 35),
    (Operation::Desk(DeskWork::Expunge), "expunge", 350),
    (Operation::Desk(DeskWork::List), "list", 700),
    (Operation::Desk(DeskWork::OtherFolder), "other-folder", 350),
    (Operation::Desk(DeskWork::Search), "search", 100),
    (Operation::Web(WebWork::Sync), "jmap-sync", 400),
    (Operation::Web(WebWork::Page), "jmap-page", 100),
    (Operation::Web(WebWork::Search), "jmap-search", 15),
];

/// One operation of a run.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) operation: Operation,
    /// Counts the jobs with this operation.
    pub(super) number: usize,
    /// The account that acts. Incoming mail does not use it.
    pub(super) user: usize,
    /// The accounts that receive a message.
    pub(super) recipients: Vec<usize>,
    /// Decides everything else.
    pub(super) seed: u64,
}

impl Job {
    /// Returns whether the job sends a password.
    pub(super) fn logs_in(&self) -> bool {
        !matches!(self.operation, Operation::Incoming(_) | Operation::Desk(_))
    }

    /// Returns whether the job sends a message to another server.
    pub(super) fn is_outgoing(&self) -> bool {
        self.operation == Operation::Submit && self.recipients.is_empty()
    }
}

/// Returns the jobs of this many seconds of the mix. The same arguments give the same jobs.
pub(super) fn plan(company: Company, seconds: f64, has_jmap: bool, seed: u64) -> Vec<Job> {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut jobs = Vec::new();
    for (operation, _, per_minute) in MIX {
        let count = f64::from(per_minute) * seconds / 60.0 * company.accounts() as f64 / 10_000.0;
        for number in 0..(count.round() as usize).max(1) {
            let users = match operation {
                Operation::SmallPhone => company.actives()..company.accounts(),
                Operation::Web(_) if !has_jmap => break,
                Operation::Web(_) => 0..company.web_users(),
                _ => 0..company.actives(),
            };
            let recipients = match operation {
                Operation::Incoming(count) => count,
                Operation::Submit => number % 2,
                _ => 0,
            };
            let recipients = company.recipients(recipients, &mut random);
            jobs.push(Job {
                operation,
                number,
                user: random.random_range(users),
                recipients,
                seed: random.random(),
            });
        }
    }
    jobs.shuffle(&mut random);
    jobs
}
