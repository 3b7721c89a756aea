//! Extensions that a server announces in its reply to EHLO or LHLO (RFC 5321 §4.1.1.1).

use super::super::codec::PeerReply;
use super::limits::Limits;

/// The announced extensions that this client uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Extensions {
    /// Commands may be pipelined (RFC 2920).
    pub pipelining: bool,
    /// STARTTLS (RFC 3207).
    pub starttls: bool,
    /// 8BITMIME (RFC 6152).
    pub eight_bit_mime: bool,
    /// SMTPUTF8 (RFC 6531).
    pub smtp_utf8: bool,
    /// REQUIRETLS (RFC 8689).
    pub require_tls: bool,
    /// Delivery status notifications (RFC 3461).
    pub dsn: bool,
    /// AUTH PLAIN (RFC 4954, RFC 4616).
    pub auth_plain: bool,
    /// AUTH LOGIN.
    pub auth_login: bool,
    /// SIZE (RFC 1870): the largest message in octets; 0 if the server states no limit.
    pub size_octets: Option<u64>,
    /// LIMITS (RFC 9422).
    pub limits: Limits,
}

impl Extensions {
    /// Parses the reply to EHLO or LHLO.
    pub(super) fn from_reply(reply: &PeerReply) -> Self {
        let mut extensions = Self::default();
        for line in reply.lines.iter().skip(1) {
            // Some old servers announce `AUTH=PLAIN`.
            let (keyword, value) = line.split_once([' ', '=']).unwrap_or((line, ""));
            match keyword.to_ascii_uppercase().as_str() {
                "PIPELINING" => extensions.pipelining = true,
                "STARTTLS" => extensions.starttls = true,
                "8BITMIME" => extensions.eight_bit_mime = true,
                "SMTPUTF8" => extensions.smtp_utf8 = true,
                "REQUIRETLS" => extensions.require_tls = true,
                "DSN" => extensions.dsn = true,
                "AUTH" => {
                    let offers = |name: &str| value.split(' ').any(|word| word.eq_ignore_ascii_case(name));
                    extensions.auth_plain |= offers("PLAIN");
                    extensions.auth_login |= offers("LOGIN");
                }
                "SIZE" => extensions.size_octets = Some(value.trim().parse().unwrap_or(0)),
                "LIMITS" => extensions.limits = Limits::parse(value).unwrap_or_default(),
                _ => {}
            }
        }
        extensions
    }

    /// Returns whether the server's SIZE limit permits a message of `octets`.
    pub fn allows_size(&self, octets: u64) -> bool {
        !matches!(self.size_octets, Some(limit) if limit > 0 && octets > limit)
    }
}
