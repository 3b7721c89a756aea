//! The reason of `reject` or `ereject`, in an SMTP reply and in a report (RFC 5429).

use sterna_gateway_smtp::codec::{EnhancedCode, Reply};

/// Maximum length of a reason, in octets. It then fits on one line of a report.
const REASON_OCTETS: usize = 800;
/// Length at which a line of the reply is broken, in octets (RFC 5321 §4.5.3.1.5).
const REASON_LINE_OCTETS: usize = 490;

/// A recipient's refusal of a message.
pub(super) struct Rejection {
    reason: String,
    is_exact: bool,
}

impl Rejection {
    pub(super) fn new(reason: &str, is_exact: bool) -> Self {
        let reason = match reason.trim() {
            "" => "Message refused by its recipient",
            text => &text[..text.floor_char_boundary(REASON_OCTETS)],
        };
        Self { reason: reason.to_owned(), is_exact }
    }

    /// Returns whether the script wants its exact text, and a reply cannot carry it (RFC 5429 §2.2).
    pub(super) fn needs_report(&self) -> bool {
        self.is_exact && !self.reason.is_ascii()
    }

    /// Returns the reason on one line.
    pub(super) fn report_text(&self) -> String {
        let words = self.reason.split(|one: char| one == ' ' || one.is_control());
        words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
    }

    /// Returns the reply, with the lines of the reason in ASCII (RFC 5429 §2.5).
    pub(super) fn reply(&self) -> Reply {
        let mut lines = Vec::new();
        for line in self.reason.lines() {
            let ascii = deunicode::deunicode(&line.replace(char::is_control, " "));
            lines.extend(
                ascii
                    .as_bytes()
                    .chunks(REASON_LINE_OCTETS)
                    .map(|one| String::from_utf8_lossy(one).into_owned()),
            );
        }
        Reply::with_text(550, EnhancedCode(5, 7, 1), lines.join("\n"))
    }
}
