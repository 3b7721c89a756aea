//! Builds the steps of the message trace. A step is one event in the handling of a message. It has a name and
//! named values, called details. `docs/admin/trace.md` describes the steps.

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_auxiliary::trace::{Step, Term, TracedSteps};
use sterna_storage_types::{MailboxKey, QueueId, Timestamp};

/// Maximum length of the detail text of one step in the message trace, in octets: enough for a long reply of
/// another server.
const TRACE_DETAIL_OCTETS: usize = 600;

/// Name of the detail that contains an account id. The trace shows the account's address instead of the id.
pub const ACCOUNT_ID: &str = "account_id";
/// Name of the detail that contains a mailbox id. The mailbox belongs to the account in the step's
/// `ACCOUNT_ID` detail. The trace shows the mailbox's name instead of the id.
pub const MAILBOX_ID: &str = "mailbox_id";
/// Name of the detail that contains the subject. Only callers that may read the message may see it.
pub const SUBJECT: &str = "subject";
/// Name of the detail that marks a release or a restore after which copies are still withheld.
pub const COPIES_LEFT: &str = "copies_left";
/// Name of the detail with the id of the message that a group or a release has sent on as this one.
pub const SENT_ON_FROM: &str = "sent_on_from";
/// Name of the step with the verdict of some recipients.
pub const JUDGED: &str = "judged";
/// Name of the detail that marks a step whose verdict is not that of all recipients.
pub const JUDGED_SEPARATELY: &str = "judged_separately";
/// Name of the detail with the domain whose rule has kept the message from the recipients that the step names. Other
/// companies must not learn that it was meant for them.
pub const STOPPED_BY: &str = "stopped_by";
/// Names of the details that describe a verdict.
pub const VERDICT_DETAILS: [&str; 5] = ["verdict", "reason", "score", "reasons", "features"];

/// Creates a step that happens now.
pub fn step(name: &str) -> StepBuilder {
    step_at(name, Timestamp::now())
}

/// Creates a step that happened at `at`, by the wall clock.
pub fn step_at(name: &str, at: Timestamp) -> StepBuilder {
    StepBuilder(Step { at, name: name.to_owned(), details: Vec::new() })
}

/// Builder that adds details to a step.
#[derive(Debug, Clone)]
pub struct StepBuilder(Step);

impl StepBuilder {
    /// Adds a detail. A long value is shortened.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        let mut value: String = value.into();
        value.truncate(value.floor_char_boundary(TRACE_DETAIL_OCTETS));
        self.0.details.push((name.to_owned(), value));
        self
    }

    /// Adds a detail if `value` is set.
    #[must_use]
    pub fn with_some(self, name: &str, value: Option<impl Into<String>>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// Adds the detail `recipients`: as many whole addresses as fit, and the number of the others.
    #[must_use]
    pub fn with_recipients(self, addresses: &[String]) -> Self {
        let mut space = TRACE_DETAIL_OCTETS - " and 1000000 others".len();
        let fitting = addresses.iter().take_while(|address| {
            space = space.saturating_sub(address.len() + ", ".len());
            space > 0
        });
        let shown = fitting.count();
        let list = addresses[..shown].join(", ");
        match addresses.len() - shown {
            0 => self.with("recipients", list),
            more => self.with("recipients", format!("{list} and {more} others")),
        }
    }

    /// Adds the mailbox in which a copy is stored.
    #[must_use]
    pub fn in_mailbox(self, mailbox: MailboxKey) -> Self {
        self.with(ACCOUNT_ID, mailbox.account.0.to_string()).with(MAILBOX_ID, mailbox.mailbox.0.to_string())
    }

    /// Changes the step's name.
    #[must_use]
    pub fn renamed(mut self, name: &str) -> Self {
        self.0.name = name.to_owned();
        self
    }

    /// Finishes the step and assigns it to the message `id`.
    pub fn of(self, id: QueueId) -> TracedSteps {
        TracedSteps { id, steps: vec![self.0], terms: Vec::new() }
    }
}

/// Returns search terms for the local accounts that a step names: the address of each, and its domain. With
/// them, an account and the administrators of its domain find the message in the trace.
pub(super) fn party_terms(step: &Step) -> impl Iterator<Item = Term> {
    // Only these steps are certain to name a local recipient. In other steps, `recipient` may be an address at
    // another server, and so gives no term.
    let is_local =
        matches!(step.name.as_str(), "filed" | "quarantined" | "discarded" | "forwarded" | "journaled");
    let is_party = move |name: &str| matches!(name, "login" | "account") || (is_local && name == "recipient");
    let addresses =
        step.details.iter().filter(move |(name, _)| is_party(name)).map(|(_, address)| address.as_str());
    let texts =
        addresses.flat_map(|address| [Some(address), address.rsplit_once('@').map(|(_, domain)| domain)]);
    texts.flatten().map(|text| Term::Party(text.to_owned()))
}

/// Returns the search terms for an address: the address itself and its domain.
pub fn address_terms(address: &SmtpAddress, term: fn(String) -> Term) -> [Term; 2] {
    [term(address.to_string()), term(address.domain().to_string())]
}
