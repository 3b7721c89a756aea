//! The header of a copy in quarantine. Nobody sees the copy before its release, and then it is good mail, so it is
//! stored with the header of good mail. Its scripts run only at the release. The field `X-Quarantined` keeps what they
//! need of the envelope, so that this goes wherever the copy goes: into a backup, or through a merge.
//!
//! The words of the field are stored data, and must not change.

use std::net::{IpAddr, Ipv4Addr};

use sterna_gateway_checks::{Action, Verdict, VirusScan};
use sterna_gateway_message::header;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_gateway_smtp::codec::parameter::{BodyKind, DsnReturn, Notify, SenderTls};
use sterna_storage_mail::mailstore::{Quarantine, QuarantinedCopy};
use sterna_storage_types::{AccountId, DomainId, Timestamp};

use super::envelope::{DeliveryTarget, Envelope, Origin, Recipient};
use super::marks::EXTERNAL_FIELD;
use super::paths::DeliveryPath;
use super::routes::{Route, Routes};

/// Name of the field, which is the third of the local header.
const FIELD: &str = "X-Quarantined";
/// The reason code of a released message.
const RELEASED: &str = "released-from-quarantine";
const VIRUS_WORDS: [(VirusScan, &str); 3] =
    [(VirusScan::Clean, "clean"), (VirusScan::Suspicious, "suspicious"), (VirusScan::Infected, "infected")];

/// Returns the quarantine into which an account's copy goes, if any.
pub(crate) fn of(envelope: &Envelope, account: AccountId, domain: DomainId) -> Option<Quarantine> {
    let marks = envelope.marks_in(domain)?;
    let verdict = envelope.verdict_of(account, domain)?;
    marks.quarantine(verdict, &envelope.added_header_for(account, domain))
}

/// Returns the field that replaces the verdict.
pub(super) fn spam_status() -> String {
    format!("X-Spam-Status: No, score=0.0\r\n\ttests={RELEASED}=0.0\r\n")
}

/// Returns the field `X-Quarantined` for the copy of the recipient at this position.
pub(super) fn field(envelope: &Envelope, position: usize, quarantine: &Quarantine) -> String {
    let recipient = &envelope.recipients[position];
    let DeliveryTarget::Local { account, domain } = recipient.target else { return String::new() };
    let verdict = envelope.verdict_of(account, domain);
    let is_submitted = envelope.origin.account.is_some();
    let reason: String = quarantine.reason.chars().filter(char::is_ascii_graphic).collect();
    let mut words = vec![format!("reason={reason}")];
    // The address from which a user submits mail is private.
    words.extend(envelope.origin.peer.filter(|_| !is_submitted).map(|peer| format!("client={peer}")));
    let virus = VIRUS_WORDS.iter().find(|(scan, _)| verdict.is_some_and(|one| one.virus_scan == *scan));
    words.extend(virus.map(|(_, word)| format!("virus={word}")));
    let facts = [
        ("filtered", envelope.filing(account).is_some()),
        ("sender-confirmed", is_submitted || verdict.is_some_and(|one| one.is_sender_confirmed)),
        ("no-report", recipient.notify.is_some_and(|notify| !notify.failure)),
        ("fails-dmarc-elsewhere", envelope.fails_dmarc_elsewhere),
        ("8bitmime", envelope.body == BodyKind::EightBitMime),
        ("smtputf8", envelope.smtp_utf8),
        ("requiretls", envelope.sender_tls == SenderTls::Required),
        ("tls-optional", envelope.sender_tls == SenderTls::Optional),
    ];
    words.extend(facts.into_iter().filter(|(_, is_true)| *is_true).map(|(word, _)| word.to_owned()));
    format!("{FIELD}: {}\r\n", words.join(" "))
}

/// Returns what the virus scanner has found in a copy with this local header. Without this server's field, which
/// earlier releases have not written, the copy counts as suspicious.
pub(crate) fn virus_scan(local_header: &[u8]) -> VirusScan {
    let Some(own) = header::fields(local_header).nth(2).filter(|field| field.is(FIELD)) else {
        return VirusScan::Suspicious;
    };
    let text = String::from_utf8_lossy(own.value);
    let word = text.split_ascii_whitespace().find_map(|one| one.strip_prefix("virus="));
    let found = VIRUS_WORDS.iter().find(|(_, known)| word == Some(*known));
    found.map_or(VirusScan::NotScanned, |(scan, _)| *scan)
}

/// Returns the envelope with which a released copy is delivered as good mail. The key of `body_domain` encrypts its
/// body. Returns `None` if its scripts have run on arrival, as they did up to Sterna 0.3.
pub(crate) fn envelope(copy: &QuarantinedCopy, body_domain: DomainId, due: Timestamp) -> Option<Envelope> {
    let mut fields = header::fields(&copy.local_header);
    let mut next = |name: &str| {
        let field = fields.next().filter(|field| field.is(name))?;
        Some((field, std::str::from_utf8(field.value).ok()?.trim()))
    };
    let sender = match next("Return-Path")?.1.strip_prefix('<')?.strip_suffix('>')? {
        "" => None,
        sender => Some(sender.parse::<SmtpAddress>().ok()?),
    };
    let address: SmtpAddress = next("Delivered-To")?.1.parse().ok()?;
    let (own, text) = next(FIELD)?;
    let has = |word: &str| text.split(' ').any(|one| one == word);
    let value = |name: &str| text.split(' ').find_map(|one| one.strip_prefix(name));
    if has("filtered") {
        return None;
    }
    // The delivery marks outside mail again.
    let kept = std::iter::once(own).chain(fields).filter(|field| !field.is(EXTERNAL_FIELD));
    let added_header: String = kept.map(|field| String::from_utf8_lossy(field.raw)).collect();
    let client = value("client=").and_then(|client| client.parse::<IpAddr>().ok());
    let origin =
        Origin { peer: client.or(Some(Ipv4Addr::UNSPECIFIED.into())), ..Origin::here(copy.internal_date) };
    let target = DeliveryTarget::Local { account: copy.mailbox.account, domain: copy.domain };
    let notify = Some(Notify { success: false, failure: !has("no-report"), delay: false });
    let recipient = Recipient { notify, ..Recipient::new(address, target, due) };
    Some(Envelope {
        body: if has("8bitmime") { BodyKind::EightBitMime } else { BodyKind::SevenBit },
        smtp_utf8: has("smtputf8"),
        return_content: Some(DsnReturn::Headers),
        added_header,
        verdict: Some(Verdict {
            action: Action::Accept,
            reason: RELEASED.to_owned(),
            score_tenths: 0,
            is_sender_confirmed: has("sender-confirmed"),
            virus_scan: virus_scan(&copy.local_header),
        }),
        fails_dmarc_elsewhere: has("fails-dmarc-elsewhere"),
        sender_tls: match (has("requiretls"), has("tls-optional")) {
            (true, _) => SenderTls::Required,
            (_, true) => SenderTls::Optional,
            _ => SenderTls::Unspecified,
        },
        routes: Some(Routes::new(Route::new(DeliveryPath::Mx))),
        unfiltered: vec![0],
        checked_domains: Some(vec![copy.domain]),
        ruled: 1,
        ..Envelope::new(sender, vec![recipient], body_domain, origin)
    })
}
