//! The wording of digests, and of the notices to administrators about requests.

use sterna_gateway_language::{Language, translatable};
use sterna_storage_directory::QuarantineDigest;
use sterna_storage_types::{Address, DomainName, QueueId};

use super::own::OwnMessage;
use super::unseen::{Cause, Held, UnseenMail};

/// Maximum messages that a digest of the quarantine lists.
///
/// Past the limit: further messages are only counted.
pub(super) const DIGEST_MESSAGES: usize = 50;
/// Longest subject or sender in a digest, in characters.
const DIGEST_LINE_CHARACTERS: usize = 120;

/// For the beginnings of reason codes, their meaning. The first row that fits applies.
const REASONS: [(&[&str], &str); 11] = [
    (&["malware"], translatable("It contains a virus, and cannot be released.")),
    (&["clamd-"], translatable("The virus scanner finds it suspicious.")),
    (&["attachment-rule-"], translatable("Your organization holds back such attachments.")),
    (&["sender-rule-"], translatable("Your organization holds back mail from this sender.")),
    (&["backscatter-"], translatable("Your organization does not accept such mail.")),
    (&["header-rule-"], translatable("A rule of your organization holds it back.")),
    (
        &["dmarc-", "spf-", "own-domain", "from-invalid", "no-sender-domain"],
        translatable("The sender's address may be forged."),
    ),
    (
        &["dnsbl-", "dbl-", "no-reverse-dns", "reverse-dns-", "gateway-unreadable"],
        translatable("It comes from a doubtful server, or links to one."),
    ),
    (
        &["colleague-name", "company-name", "brand-name", "lookalike-domain", "link-", "password-form"],
        translatable("It has a sign of phishing."),
    ),
    (&["blocked-sender"], translatable("You have blocked the sender.")),
    (&["junk-"], translatable("The sender has sent junk before.")),
];

/// A mail's subject and text.
pub(super) struct Notice {
    pub(super) subject: String,
    pub(super) text: String,
}

/// The content of a digest.
pub(super) struct Digest<'a> {
    pub(super) language: Language,
    pub(super) setting: QuarantineDigest,
    /// The account's address.
    pub(super) address: &'a Address,
    pub(super) is_shared: bool,
    /// The newest of the new messages.
    pub(super) messages: &'a [OwnMessage],
    /// The number of all new messages.
    pub(super) total: usize,
    /// The domain's `quarantine_days`.
    pub(super) days: u32,
    /// The URL of the console, with its final slash.
    pub(super) console_url: Option<&'a str>,
}

impl Digest<'_> {
    pub(super) fn notice(&self) -> Notice {
        let Self { language, address, total, days, .. } = *self;
        let subject = language.translate_count(
            total,
            "{count} new message in quarantine",
            "{count} new messages in quarantine",
            &[],
        );
        let mut parts = vec![language.translate_count(
            total,
            "New in the quarantine of {address}: {count} message.",
            "New in the quarantine of {address}: {count} messages.",
            &[("address", &address.to_string())],
        )];
        parts.extend(self.messages.iter().map(|message| self.entry(message)));
        let further = total.saturating_sub(self.messages.len());
        if further > 0 {
            parts.push(language.translate_count(further, "And {count} more.", "And {count} more.", &[]));
        }
        parts.push(self.way());
        parts.push(language.translate_with(
            "Otherwise do nothing. Days until a message is deleted: {days}.",
            &[("days", &days.to_string())],
        ));
        Notice { subject, text: parts.join("\n\n") }
    }

    fn entry(&self, message: &OwnMessage) -> String {
        let language = self.language;
        let time = format!("{} UTC", language.moment(message.id.time().as_secs()));
        language.translate_with(
            "  Subject:  {subject}\n  From:     {from}\n  Received: {time}\n  Reason:   {reason}",
            &[
                ("subject", &without_links(&message.subject)),
                ("from", &without_links(&message.from)),
                ("time", &time),
                ("reason", language.translate(reason_sentence(&message.reason))),
            ],
        )
    }

    /// Returns how the user gets a message.
    fn way(&self) -> String {
        let language = self.language;
        let sentence = match self.setting {
            QuarantineDigest::Release => {
                language.translate("If you expect one of them, release it in My account, under Quarantine.")
            }
            QuarantineDigest::Request | QuarantineDigest::Off => language
                .translate("If you expect one of them, ask for its release in My account, under Quarantine."),
        };
        let place = match self.console_url {
            Some(url) if self.is_shared => {
                format!("{url}#/mine?tab=quarantine&mailbox={}", percent_encoded(&self.address.to_string()))
            }
            Some(url) => format!("{url}#/mine?tab=quarantine"),
            None => language.translate("If you cannot open My account, ask your administrator.").to_owned(),
        };
        format!("{sentence}\n{place}")
    }
}

/// Returns the notice of new requests, each with the account that asks. It has nothing of the messages' content,
/// because an administrator may lack the right to see that.
pub(super) fn requests(
    language: Language,
    domain: &DomainName,
    asked: &[(Address, QueueId)],
    console_url: Option<&str>,
) -> Notice {
    let subject =
        language.translate_with("Requests for release in {domain}", &[("domain", &domain.to_string())]);
    let opening = language.translate("These accounts ask for a message in quarantine:");
    let lines: Vec<String> = asked.iter().map(|(address, id)| format!("  {address}  {id}")).collect();
    let closing = language
        .translate("Release or decline them in the console, under Quarantine, or with `sterna quarantine`.");
    let link = console_url.map(|url| format!("\n{url}#/quarantine?requested=true")).unwrap_or_default();
    Notice { subject, text: format!("{opening}\n\n{}\n\n{closing}{link}", lines.join("\n")) }
}

/// Returns the administrators' digest. Like [`requests`], it has nothing of the messages' content.
pub(super) fn unseen(language: Language, all: &[&UnseenMail]) -> Notice {
    let mut junk = Vec::new();
    let mut failed = Vec::new();
    let mut restored = Vec::new();
    let mut other = Vec::new();
    let mut quarantined = Vec::new();
    for UnseenMail { to, held, .. } in all.iter().copied() {
        match held {
            Held::InQuarantine { ids, .. } => quarantined.push(format!("  {to}  {}", ids.len())),
            Held::InQueue { id, sender, cause } => {
                let lines = match cause {
                    Cause::Junk => &mut junk,
                    Cause::Failure => &mut failed,
                    Cause::Restored => &mut restored,
                    Cause::Other => &mut other,
                };
                lines.push(format!("  {id}  <{}>  {to}", without_links(sender)).trim_end().to_owned());
            }
        }
    }
    let mut ways = Vec::new();
    if quarantined.len() < all.len() {
        ways.push(language.translate(
            "An administrator of the server can see why with `sterna queue show ID`, send a message with `sterna queue release ID`, and delete it with `sterna queue cancel ID`.",
        ));
    }
    if !quarantined.is_empty() {
        ways.push(language.translate(
            "Mail in quarantine is deleted unless you release it in the console, under Quarantine, or with `sterna quarantine`.",
        ));
    }
    let mut parts = Vec::new();
    for (heading, lines) in [
        (language.translate("These messages cannot be delivered, and their senders are not told:"), failed),
        (language.translate("This junk is not passed on, and will be deleted unless it is released:"), junk),
        (
            language.translate(
                "A restore has put these messages on hold, because they may have been sent already:",
            ),
            restored,
        ),
        (language.translate("These messages are on hold in the queue:"), other),
        (
            language.translate("These accounts get no digest, and have new messages in quarantine:"),
            quarantined,
        ),
    ] {
        let (listed, further) = lines.split_at(lines.len().min(DIGEST_MESSAGES));
        if !listed.is_empty() {
            parts.push(format!("{heading}\n\n{}", listed.join("\n")));
        }
        if !further.is_empty() {
            parts.push(language.translate_count(
                further.len(),
                "And {count} more.",
                "And {count} more.",
                &[],
            ));
        }
    }
    parts.extend(ways.into_iter().map(str::to_owned));
    Notice { subject: language.translate("Held mail needs a decision").to_owned(), text: parts.join("\n\n") }
}

/// Returns the English sentence for a reason code.
fn reason_sentence(code: &str) -> &'static str {
    let found = REASONS.iter().find(|(starts, _)| starts.iter().any(|start| code.starts_with(*start)));
    found.map_or(translatable("It resembles junk."), |(_, sentence)| *sentence)
}

/// Shortens a sender's text, and puts brackets around the characters by which mail programs recognize a link: a dot
/// inside a word, the colon after a scheme, and the backslashes of a network path.
fn without_links(text: &str) -> String {
    let characters: Vec<char> = text.chars().take(DIGEST_LINE_CHARACTERS).collect();
    let mut shown = String::new();
    let mut previous = ' ';
    for (at, one) in characters.iter().copied().enumerate() {
        let next = characters.get(at + 1).copied().unwrap_or(' ');
        let is_of_link = match one {
            '.' => !next.is_whitespace() && next != '.',
            // Host names may have these in place of a dot (RFC 3490 §3.1), but they also end Chinese sentences.
            '\u{3002}' | '\u{ff0e}' | '\u{ff61}' => next.is_ascii_alphanumeric(),
            ':' => !(next.is_whitespace() || (previous.is_ascii_digit() && next.is_ascii_digit())),
            '\\' => true,
            _ => false,
        };
        match is_of_link {
            true => shown.extend(['[', one, ']']),
            false => shown.push(one),
        }
        previous = one;
    }
    shown
}

fn percent_encoded(text: &str) -> String {
    let encode = |octet: u8| match octet.is_ascii_alphanumeric() || b"-._".contains(&octet) {
        true => char::from(octet).to_string(),
        false => format!("%{octet:02X}"),
    };
    text.bytes().map(encode).collect()
}

#[cfg(test)]
mod tests {
    use sterna_storage_mail::mailstore::RequestState;
    use sterna_storage_types::Timestamp;

    use super::*;
    use crate::withheld::own::UserAction;

    #[test]
    fn senders_text_makes_no_link() {
        for (given, expected) in [
            ("See https://win.example/a", "See https[:]//win[.]example/a"),
            ("www.win.example 192.0.2.1", "www[.]win[.]example 192[.]0[.]2[.]1"),
            ("mailto:a@win.example", "mailto[:]a@win[.]example"),
            ("\\\\host\\share", "[\\][\\]host[\\]share"),
            ("win。example", "win[。]example"),
            ("Re: at 10:30. Thanks...", "Re: at 10:30. Thanks..."),
            ("你好。再见", "你好。再见"),
        ] {
            assert_eq!(without_links(given), expected);
        }
    }

    #[test]
    fn digest_names_its_messages_and_the_way() {
        let messages = [OwnMessage {
            id: QueueId::new(Timestamp::from_secs(1_800_000_000)),
            subject: "Invoice".to_owned(),
            from: "a@far.example".to_owned(),
            reason: "attachment-rule-1-quarantine".to_owned(),
            expires: Timestamp::from_secs(0),
            request: RequestState::NotAsked,
            action: UserAction::Request,
        }];
        let address: Address = "team+x@a.example".parse().expect("an address");
        let digest = Digest {
            language: Language::default(),
            setting: QuarantineDigest::Request,
            address: &address,
            is_shared: true,
            messages: &messages,
            total: 3,
            days: 14,
            console_url: Some("https://mail.a.example/"),
        };
        let Notice { subject, text } = digest.notice();
        assert_eq!(subject, "3 new messages in quarantine");
        for part in [
            "Subject:  Invoice\n  From:     a@far[.]example\n  Received: 2027-01-15 08:00 UTC\n",
            "holds back such attachments.\n\nAnd 2 more.",
            "\nhttps://mail.a.example/#/mine?tab=quarantine&mailbox=team%2Bx%40a.example\n",
        ] {
            assert!(text.contains(part), "{part} in {text}");
        }
        let named = |tag: &str| Language::named(tag).expect("a catalogue");
        let german = Digest { language: named("de"), total: 1, ..digest }.notice();
        assert_eq!(german.subject, "1 neue Nachricht in Quarantäne");
        assert!(german.text.contains("Freitag, 15. Januar 2027, 08:00 UTC"), "{}", german.text);
        let chinese = Digest { language: named("zh"), console_url: None, ..digest }.notice();
        assert!(chinese.text.contains("原因：贵单位会拦截此类附件。") && !chinese.text.contains("http"));
    }
}
