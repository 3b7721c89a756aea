//! What a domain does with the copies for its accounts: it marks mail from outside, and puts junk into
//! quarantine. The envelope records this once for each domain, so that scripts and delivery see the same header.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_gateway_checks::rules::QUARANTINE_SUFFIX;
use sterna_gateway_checks::{Action, Verdict, spam_fields};
use sterna_gateway_message::header;
use sterna_storage_directory::{Domain, RuleAction};
use sterna_storage_mail::mailstore::Quarantine;
use sterna_storage_types::DomainId;

/// Name of the header field that marks mail from outside the recipient's domain.
pub const EXTERNAL_FIELD: &str = "X-External-Sender";
/// The keyword of such mail.
pub(super) const EXTERNAL_KEYWORD: &str = "$External";

/// The marks of the copies in one domain. This type is stored with queued mail, so it must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainMarks {
    /// The domain.
    pub domain: DomainId,
    /// Whether the copies are marked as mail from outside.
    pub is_external: bool,
    /// Set if the message is junk for some account, and the domain has a quarantine.
    quarantine: Option<QuarantinePolicy>,
}

/// A domain's settings for its quarantine. This type is stored with queued mail, so it must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct QuarantinePolicy {
    score_tenths: Option<u32>,
    days: u32,
}

impl DomainMarks {
    /// Returns the marks that a domain gives to a message, or `None` if it gives none. `verdicts` are all that
    /// may apply to its accounts.
    pub(super) fn new<'a>(
        domain: &Domain,
        is_outside: bool,
        mut verdicts: impl Iterator<Item = &'a Verdict>,
    ) -> Option<Self> {
        let is_external = domain.mark_external && is_outside;
        let score_tenths = domain.quarantine_score.map(|tenths| tenths.0);
        let has_rule = || domain.rules.iter().any(|rule| rule.action == RuleAction::Quarantine);
        let has_quarantine = || score_tenths.is_some() || domain.hold_executables || has_rule();
        let is_used = verdicts.any(|one| {
            one.action == Action::Junk && (has_quarantine() || one.reason.ends_with(QUARANTINE_SUFFIX))
        });
        let quarantine = is_used.then_some(QuarantinePolicy { score_tenths, days: domain.quarantine_days });
        (is_external || is_used).then_some(Self { domain: domain.id, is_external, quarantine })
    }

    /// Returns the quarantine for an account's copy, which has this verdict and this added header.
    pub(super) fn quarantine(&self, verdict: &Verdict, added_header: &str) -> Option<Quarantine> {
        let QuarantinePolicy { score_tenths, days } =
            self.quarantine.filter(|_| verdict.action == Action::Junk)?;
        // The verdict names only one reason, which a user could replace by blocking the sender.
        let reasons = spam_fields::reasons(added_header.as_bytes()).unwrap_or_default();
        let rule = reasons
            .split([' ', '='])
            .find(|code| code.contains("-rule-") && code.ends_with(QUARANTINE_SUFFIX));
        let has_score = score_tenths
            .is_some_and(|tenths| verdict.score_tenths >= tenths || verdict.reason == "milter-quarantine");
        let reason = rule.or(has_score.then_some(verdict.reason.as_str()))?.to_owned();
        Some(Quarantine { reason, retention: Duration::from_secs(24 * 60 * 60) * days })
    }
}

/// Removes the sender's own [`EXTERNAL_FIELD`] fields. Reads the whole header, however many fields it has.
pub(crate) fn remove_forged(message: &mut Vec<u8>) {
    let length = header::length(message);
    let mut kept = 0;
    let mut start = 0;
    let mut is_forged = false;
    while start < length {
        let line = &message[start..length];
        let end = start + line.iter().position(|octet| *octet == b'\n').map_or(line.len(), |at| at + 1);
        if !matches!(line.first(), Some(b' ' | b'\t')) {
            is_forged = line.split_at_checked(EXTERNAL_FIELD.len()).is_some_and(|(name, rest)| {
                name.eq_ignore_ascii_case(EXTERNAL_FIELD.as_bytes())
                    && matches!(rest, [b':' | b' ' | b'\t', ..])
            });
        }
        if !is_forged {
            message.copy_within(start..end, kept);
            kept += end - start;
        }
        start = end;
    }
    message.drain(kept..length);
}
