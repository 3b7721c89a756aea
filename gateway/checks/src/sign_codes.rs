//! The built-in signs of junk and phishing, and how a message's header shows them.

use sterna_gateway_message::header;

/// A built-in sign, as listed in docs/admin/spam-filtering.md#phishing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SignKind {
    pub(crate) code: &'static str,
    pub(crate) score_tenths: u32,
    /// What the trace says before the evidence.
    pub(crate) reason: &'static str,
}

macro_rules! signs {
    ($($name:ident $code:literal $score:literal $reason:literal)*) => {
        $(pub(crate) const $name: SignKind = SignKind { code: $code, score_tenths: $score, reason: $reason };)*
    };
}

// Only what strangers have next to no honest use for reaches the default threshold of 50 by itself.
signs! {
    COLLEAGUE_NAME   "colleague-name"   35 "an outsider has the name of a colleague"
    COMPANY_NAME     "company-name"     30 "an outsider has the name of the company"
    BRAND_NAME       "brand-name"       30 "a well-known name is used at another domain"
    LOOKALIKE_DOMAIN "lookalike-domain" 35 "a domain looks like the company's"
    REPLY_ELSEWHERE  "reply-elsewhere"  25 "replies go to a free mailbox that is not the author's"
    LINK_MISMATCH    "link-mismatch"    15 "a link leads to another site than it shows"
    LINK_DISGUISED   "link-disguised"   30 "a link hides the name of its site"
    PASSWORD_FORM    "password-form"    50 "a form asks for a password"
    ACTIVE_PAGE      "active-page"      35 "an attached page is active, or an image has a link"
    ACTIVE_IMAGE     "active-image"     50 "an attached image has a script or a form"
    ARCHIVED_PROGRAM "archived-program" 50 "an archive contains a program"
    CLOSED_ARCHIVE   "closed-archive"   20 "an archive is encrypted, or its files cannot be listed"
    DISK_IMAGE       "disk-image"       50 "a file is a disk image"
    MACRO_DOCUMENT   "macro-document"   30 "a document can run macros"
    DISGUISED_FILE   "disguised-file"   50 "the name of a file hides its type"
}

/// What a message has shown, with the first evidence for each sign.
#[derive(Debug, Default)]
pub(crate) struct Findings(pub(crate) Vec<(SignKind, String)>);

impl Findings {
    pub(crate) fn add(&mut self, kind: SignKind, evidence: &str) {
        if self.0.iter().all(|(known, _)| *known != kind) {
            self.0.push((kind, evidence.escape_debug().collect()));
        }
    }
}

/// The keyword of mail whose sender poses as a colleague or as the domain (RFC 9051 §2.3.2).
pub const PHISHING_KEYWORD: &str = "$Phishing";

/// Returns whether the fields that this server has added say that the sender poses as a colleague or as the
/// domain. A misleading link does not count, because most newsletters have some.
pub fn is_impersonation(added_header: &str) -> bool {
    let Some(status) = header::fields(added_header.as_bytes()).find(|field| field.is("X-Spam-Status")) else {
        return false;
    };
    let mut words = status.value.split(|octet| b"=, \t\r\n".contains(octet));
    words.any(|word| [COLLEAGUE_NAME, LOOKALIKE_DOMAIN].iter().any(|kind| word == kind.code.as_bytes()))
}
