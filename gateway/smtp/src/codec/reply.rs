//! Replies of this server (RFC 5321 §4.2, RFC 2034).

use std::borrow::Cow;
use std::fmt;
use std::io::Write as _;

/// Maximum length of a reply line without its CRLF, in octets (RFC 5321 §4.5.3.1.5).
const LINE_OCTETS: usize = 510;

/// Enhanced status code `class.subject.detail` (RFC 3463).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EnhancedCode(pub u8, pub u16, pub u16);

impl fmt::Display for EnhancedCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}

/// A reply: code, optional enhanced code, and text. Each line of the text becomes a reply line; control
/// characters become spaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    code: u16,
    enhanced: Option<EnhancedCode>,
    text: Cow<'static, str>,
}

impl Reply {
    /// Creates a reply with a constant text.
    pub const fn new(code: u16, enhanced: EnhancedCode, text: &'static str) -> Self {
        Self { code, enhanced: Some(enhanced), text: Cow::Borrowed(text) }
    }

    /// Creates a reply with a computed text.
    pub const fn with_text(code: u16, enhanced: EnhancedCode, text: String) -> Self {
        Self { code, enhanced: Some(enhanced), text: Cow::Owned(text) }
    }

    /// Creates a reply without an enhanced code, as greetings and 3xx replies have none (RFC 2034 §3).
    pub fn without_enhanced(code: u16, text: impl Into<Cow<'static, str>>) -> Self {
        Self { code, enhanced: None, text: text.into() }
    }

    /// Returns the three-digit code.
    pub const fn code(&self) -> u16 {
        self.code
    }

    /// Returns the enhanced code.
    pub const fn enhanced(&self) -> Option<EnhancedCode> {
        self.enhanced
    }

    /// Returns the text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns whether the code is 2xx or 3xx.
    pub const fn is_positive(&self) -> bool {
        self.code < 400
    }

    /// Appends the reply as sent to the client; long lines are cut.
    pub fn write_to(&self, out: &mut Vec<u8>) {
        let mut lines = self.text.split('\n').peekable();
        while let Some(line) = lines.next() {
            let start = out.len();
            let separator = if lines.peek().is_some() { '-' } else { ' ' };
            out.reserve(LINE_OCTETS.min(line.len() + "250-2.0.0 \r\n".len()));
            // Writing to a Vec cannot fail.
            let _ = write!(out, "{:03}{separator}", self.code);
            if let Some(enhanced) = self.enhanced {
                let _ = write!(out, "{enhanced} ");
            }
            let room = LINE_OCTETS - (out.len() - start);
            let line = &line[..line.floor_char_boundary(room)];
            let printable = |octet: u8| if octet.is_ascii_control() { b' ' } else { octet };
            out.extend(line.bytes().map(printable));
            out.extend_from_slice(b"\r\n");
        }
    }
}

impl fmt::Display for Reply {
    /// Writes the reply on one line, for logs and DSNs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:03}", self.code)?;
        if let Some(enhanced) = self.enhanced {
            write!(f, " {enhanced}")?;
        }
        write!(f, " {}", self.text.replace('\n', " "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wire(reply: &Reply) -> String {
        let mut out = Vec::new();
        reply.write_to(&mut out);
        String::from_utf8(out).expect("text")
    }

    #[test]
    fn replies_print_code_and_text() {
        let unknown = Reply::new(550, EnhancedCode(5, 1, 1), "no such user");
        assert_eq!(wire(&unknown), "550 5.1.1 no such user\r\n");
        assert_eq!(wire(&Reply::without_enhanced(250, "a\nSIZE 1")), "250-a\r\n250 SIZE 1\r\n");
        let help = Reply::new(214, EnhancedCode(2, 0, 0), "a\nb");
        assert_eq!(wire(&help), "214-2.0.0 a\r\n214 2.0.0 b\r\n");
    }

    #[test]
    fn reply_text_cannot_add_lines() {
        let reply = Reply::with_text(550, EnhancedCode(5, 0, 0), format!("a\rb\0c{}", "é".repeat(400)));
        let wire = wire(&reply);
        assert!(wire.starts_with("550 5.0.0 a b c"));
        assert!(wire.len() <= 512 && wire.ends_with("é\r\n"));
    }
}
