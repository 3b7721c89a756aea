//! What a domain does with the copies for its accounts: it marks mail from outside, and puts junk into
//! quarantine. The envelope records this once for each domain, so that scripts and delivery see the same header.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_gateway_checks::rules::QUARANTINE_SUFFIX;
use sterna_gateway_checks::{Action, Verdict};
use sterna_gateway_message::header;
use sterna_storage_stores::directory::Domain;
use sterna_storage_types::DomainId;

/// Name of the header field that marks mail from outside the recipient's domain.
pub const EXTERNAL_FIELD: &str = "X-External-Sender";
/// The keyword of such mail.
pub(super) const EXTERNAL_KEYWORD: &str = "$External";
/// The keyword of mail whose sender poses as a colleague or as the domain (RFC 9051 §2.3.2).
pub(super) const PHISHING_KEYWORD: &str = "$Phishing";

/// The marks of the copies in one domain. This type is stored with queued mail, so it must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainMarks {
    /// The domain.
    pub domain: DomainId,
    /// Whether the copies are marked as mail from outside.
    pub is_external: bool,
    /// Set if junk goes into quarantine, for this many days.
    pub quarantine_days: Option<u32>,
}

impl DomainMarks {
    /// Returns the marks that a domain gives to a message, or `None` if it gives none.
    pub(super) fn new(domain: &Domain, is_outside: bool, verdict: Option<&Verdict>) -> Option<Self> {
        let is_external = domain.mark_external && is_outside;
        let is_quarantined = verdict.is_some_and(|verdict| is_quarantined(domain, verdict));
        let quarantine_days = is_quarantined.then_some(domain.quarantine_days);
        (is_external || is_quarantined).then_some(Self { domain: domain.id, is_external, quarantine_days })
    }

    /// Returns how long junk stays in quarantine.
    pub(super) fn quarantine(&self) -> Option<Duration> {
        self.quarantine_days.map(|days| Duration::from_secs(24 * 60 * 60) * days)
    }
}

fn is_quarantined(domain: &Domain, verdict: &Verdict) -> bool {
    let is_asked = match verdict.reason.as_str() {
        // Without a quarantine, such mail goes to Junk.
        "milter-quarantine" => domain.quarantine_score_tenths.is_some(),
        reason => reason.contains("-rule-") && reason.ends_with(QUARANTINE_SUFFIX),
    };
    let has_score = domain.quarantine_score_tenths.is_some_and(|tenths| verdict.score_tenths >= tenths);
    verdict.action == Action::Junk && (is_asked || has_score)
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
