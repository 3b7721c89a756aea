//! The result of the checks on an incoming message. It is stored with queued mail in the `postcard` format,
//! so fields and variants must never be added, reordered or removed.

use serde::{Deserialize, Serialize};
use sterna_storage_types::{AccountId, DomainId};

/// The result of the checks on arrival.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// What happens to the message.
    pub action: Action,
    /// Code of the signal that determined the action, such as `dmarc-fail` (docs/reference/verdicts.md).
    pub reason: String,
    /// The spam score, in tenths.
    pub score_tenths: u32,
    /// Whether SPF or DMARC confirms the envelope sender, in which case a DSN reaches the real sender.
    pub is_sender_confirmed: bool,
    /// Result of the virus scanner.
    pub virus_scan: VirusScan,
}

impl Verdict {
    /// Returns the verdict of submitted mail against which nothing was found.
    pub fn of_submitted() -> Self {
        Self {
            action: Action::Accept,
            reason: "none".to_owned(),
            score_tenths: 0,
            is_sender_confirmed: true,
            virus_scan: VirusScan::NotScanned,
        }
    }
}

/// The verdict for the recipients in one domain. It exists only if the domain's policy leads to a verdict
/// other than the message's overall verdict.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainVerdict {
    /// The recipient domain.
    pub domain: DomainId,
    /// The verdict for recipients in that domain.
    pub verdict: Verdict,
    /// The X-Spam-Status and X-Spam-Flag fields for the copies in this domain, with the final CRLF.
    pub spam_status: String,
}

/// The verdict for accounts whose lists, contacts or model lead to another one than their domain's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountVerdict {
    /// The accounts.
    pub accounts: Vec<AccountId>,
    /// The verdict for them.
    pub verdict: Verdict,
    /// The X-Spam-Status and X-Spam-Flag fields for their copies, with the final CRLF.
    pub spam_status: String,
}

/// What happens to a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Action {
    /// Delivered to INBOX, unless the recipient's own rules decide otherwise.
    Accept,
    /// Delivered to the mailbox with the special use Junk.
    Junk,
    /// Refused with `451`; the client sends it again later. Never stored.
    Defer,
    /// Refused with `550`. Never stored.
    Refuse,
}

impl Action {
    /// Returns the action's name for metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Accept => "accept",
            Self::Junk => "junk",
            Self::Defer => "defer",
            Self::Refuse => "refuse",
        }
    }
}

/// Result of the virus scanner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum VirusScan {
    /// No scanner is configured, or it was not available.
    NotScanned,
    /// Nothing was found.
    Clean,
    /// The scanner found something suspicious, but no known malware.
    Suspicious,
    /// The scanner identified known malware.
    Infected,
}
