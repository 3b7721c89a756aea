//! Paths and addresses (RFC 5321 §4.1.2, §4.1.3; RFC 6531 §3.3): `<>`, source routes (parsed and ignored,
//! §4.1.1.3), quoted local parts, address literals, and `<Postmaster>` without a domain.
//!
//! Accepts some forms that the grammar does not allow, because real senders use them: spaces before `<`,
//! missing angle brackets, and dots anywhere in a local part. A local part with misplaced dots is quoted on
//! output.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sterna_storage_types::{Address, DomainName};

use super::syntax_error::SyntaxError;

/// Maximum length of a local part, in octets. RFC 5321 §4.5.3.1.1 sets the maximum at 64, but asks
/// implementations to avoid length limits where possible. Rewritten sender addresses (SRS, VERP) contain
/// another address, and so need more than 64.
const LOCAL_PART_OCTETS: usize = 320;
/// Maximum length of a path with its angle brackets, in octets, without the source route.
const PATH_OCTETS: usize = LOCAL_PART_OCTETS + 1 + 255 + 2;

/// The part of an address after the `@`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MailDomain {
    /// Domain name.
    Name(DomainName),
    /// Address literal (RFC 5321 §4.1.3).
    Literal(IpAddr),
}

/// An SMTP address: a local part, and a domain or address literal. The local part has 1 to 320 octets and no
/// control characters, and is kept unquoted. `Display` writes the SMTP form, with quotes where required.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SmtpAddress {
    local: Box<str>,
    domain: MailDomain,
}

/// Reverse-path; `None` is the null reverse-path `<>`, to which no DSN is ever sent.
pub type ReversePath = Option<SmtpAddress>;

/// Forward-path: a recipient's address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForwardPath {
    /// `<Postmaster>` without a domain (RFC 5321 §2.3.5, §4.5.1).
    Postmaster,
    /// Address with a domain.
    Mailbox(SmtpAddress),
}

impl fmt::Display for ForwardPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Postmaster => f.write_str("postmaster"),
            Self::Mailbox(address) => write!(f, "{address}"),
        }
    }
}

impl fmt::Display for MailDomain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => write!(f, "{name}"),
            Self::Literal(IpAddr::V4(address)) => write!(f, "[{address}]"),
            Self::Literal(IpAddr::V6(address)) => write!(f, "[IPv6:{address}]"),
        }
    }
}

impl SmtpAddress {
    /// Builds an address from an unquoted local part and a domain.
    pub fn new(local: &str, domain: MailDomain) -> Result<Self, SyntaxError> {
        let fits = (1..=LOCAL_PART_OCTETS).contains(&local.len());
        if !fits || local.chars().any(char::is_control) {
            return Err(SyntaxError::Path("local part"));
        }
        Ok(Self { local: local.into(), domain })
    }

    /// Returns the unquoted local part.
    pub fn local_part(&self) -> &str {
        &self.local
    }

    /// Returns the domain or address literal.
    pub fn domain(&self) -> &MailDomain {
        &self.domain
    }

    /// Converts to a directory address. Returns `None` if the domain is an address literal, or if the local
    /// part is too long for the directory.
    pub fn address(&self) -> Option<Address> {
        match &self.domain {
            MailDomain::Name(name) => Address::new(&self.local, name.clone()).ok(),
            MailDomain::Literal(_) => None,
        }
    }

    /// Returns whether the address can be sent without SMTPUTF8.
    pub fn is_ascii(&self) -> bool {
        self.local.is_ascii()
    }
}

impl From<&Address> for SmtpAddress {
    fn from(address: &Address) -> Self {
        let domain = MailDomain::Name(address.domain().clone());
        Self { local: address.local_part().into(), domain }
    }
}

impl FromStr for SmtpAddress {
    type Err = SyntaxError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match mailbox(text)? {
            (mailbox, "") => Ok(mailbox),
            _ => Err(SyntaxError::Path("text behind the mailbox")),
        }
    }
}

impl TryFrom<String> for SmtpAddress {
    type Error = SyntaxError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<SmtpAddress> for String {
    fn from(mailbox: SmtpAddress) -> Self {
        mailbox.to_string()
    }
}

impl fmt::Display for SmtpAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.local.split('.').all(|atom| !atom.is_empty() && atom.chars().all(is_atext)) {
            f.write_str(&self.local)?;
        } else {
            f.write_str("\"")?;
            for character in self.local.chars() {
                if matches!(character, '"' | '\\') {
                    f.write_str("\\")?;
                }
                write!(f, "{character}")?;
            }
            f.write_str("\"")?;
        }
        write!(f, "@{}", self.domain)
    }
}

impl fmt::Debug for SmtpAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Mailbox({self})")
    }
}

/// `atext` (RFC 5322 §3.2.3), extended by RFC 6531.
fn is_atext(character: char) -> bool {
    character.is_ascii_alphanumeric()
        || "!#$%&'*+-/=?^_`{|}~".contains(character)
        || (!character.is_ascii() && !character.is_control())
}

/// Parses `<>` or a path at the start of `text`; returns the path and the remaining text.
pub fn reverse_path(text: &str) -> Result<(ReversePath, &str), SyntaxError> {
    let text = text.trim_start_matches(' ');
    match text.strip_prefix("<>") {
        Some(rest) => Ok((None, rest)),
        None => path(text).map(|(mailbox, rest)| (Some(mailbox), rest)),
    }
}

/// Parses a forward-path at the start of `text`; returns the path and the remaining text.
pub fn forward_path(text: &str) -> Result<(ForwardPath, &str), SyntaxError> {
    let text = text.trim_start_matches(' ');
    let (first, rest) = text.split_at(text.find(' ').unwrap_or(text.len()));
    match ["<postmaster>", "postmaster"].iter().any(|bare| first.eq_ignore_ascii_case(bare)) {
        true => Ok((ForwardPath::Postmaster, rest)),
        false => path(text).map(|(mailbox, rest)| (ForwardPath::Mailbox(mailbox), rest)),
    }
}

/// `Path = "<" [ A-d-l ":" ] Mailbox ">"`. Some printers and scanners leave out the angle brackets.
fn path(text: &str) -> Result<(SmtpAddress, &str), SyntaxError> {
    let enclosed = text.strip_prefix('<');
    let inner = without_source_route(enclosed.unwrap_or(text))?;
    let (mailbox, rest) = mailbox(inner)?;
    let rest = match enclosed {
        Some(_) => rest.strip_prefix('>').ok_or(SyntaxError::Path("an address ends in >"))?,
        None => rest,
    };
    if inner.len() - rest.len() > PATH_OCTETS {
        return Err(SyntaxError::Path("too long"));
    }
    Ok((mailbox, rest))
}

/// Skips `A-d-l = At-domain *( "," At-domain )`, the source route, which servers ignore (RFC 5321 §4.1.1.3).
fn without_source_route(text: &str) -> Result<&str, SyntaxError> {
    if !text.starts_with('@') {
        return Ok(text);
    }
    let (route, rest) = text.split_once(':').ok_or(SyntaxError::Path("source route"))?;
    let hop = |hop: &str| hop.strip_prefix('@').is_some_and(|name| name.parse::<DomainName>().is_ok());
    if route.split(',').all(hop) { Ok(rest) } else { Err(SyntaxError::Path("source route")) }
}

/// Parses `Mailbox = Local-part "@" ( Domain / address-literal )`; returns the address and the remaining
/// text.
fn mailbox(text: &str) -> Result<(SmtpAddress, &str), SyntaxError> {
    let (local, rest) = match text.strip_prefix('"') {
        Some(quoted) => quoted_local_part(quoted)?,
        None => {
            let end = text.find(|c| !is_atext(c) && c != '.').unwrap_or(text.len());
            (text[..end].to_owned(), &text[end..])
        }
    };
    let rest = rest.strip_prefix('@').ok_or(SyntaxError::Path("an address is local-part@domain"))?;
    let (domain, rest) = domain(rest)?;
    Ok((SmtpAddress::new(&local, domain)?, rest))
}

/// Parses `Quoted-string = DQUOTE *QcontentSMTP DQUOTE`, starting after the opening quote.
fn quoted_local_part(text: &str) -> Result<(String, &str), SyntaxError> {
    let mut local = String::new();
    let mut characters = text.char_indices();
    while let Some((at, character)) = characters.next() {
        match character {
            '"' => return Ok((local, &text[at + 1..])),
            '\\' => match characters.next() {
                Some((_, quoted @ ' '..='~')) => local.push(quoted),
                _ => return Err(SyntaxError::Path("quoted pair")),
            },
            _ => local.push(character),
        }
    }
    Err(SyntaxError::Path("quoted string without end"))
}

fn domain(text: &str) -> Result<(MailDomain, &str), SyntaxError> {
    if let Some(literal) = text.strip_prefix('[') {
        let (inside, rest) = literal.split_once(']').ok_or(SyntaxError::Path("address literal"))?;
        let address = address_literal(inside).ok_or(SyntaxError::Path("address literal"))?;
        return Ok((MailDomain::Literal(address), rest));
    }
    let end = text.find(['>', ' ']).unwrap_or(text.len());
    let name = text[..end].parse().map_err(|_| SyntaxError::Path("domain"))?;
    Ok((MailDomain::Name(name), &text[end..]))
}

/// Parses `IPv4-address-literal / IPv6-address-literal` (RFC 5321 §4.1.3). `General-address-literal` is not
/// supported, because no tag is registered for it.
fn address_literal(text: &str) -> Option<IpAddr> {
    match text.split_at_checked("IPv6:".len()) {
        Some((tag, address)) if tag.eq_ignore_ascii_case("IPv6:") => address.parse().ok().map(IpAddr::V6),
        _ => text.parse().ok().map(IpAddr::V4),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn forward(text: &str) -> String {
        match forward_path(text) {
            Ok((ForwardPath::Mailbox(mailbox), rest)) => format!("{mailbox}|{rest}"),
            Ok((ForwardPath::Postmaster, rest)) => format!("postmaster|{rest}"),
            Err(_) => "error".to_owned(),
        }
    }

    #[test]
    fn smtp_paths_parse() {
        assert_eq!(forward("<Jones@XYZ.com> SIZE=1"), "Jones@xyz.com| SIZE=1");
        assert_eq!(forward(" <@hosta.int,@jkl.org:userc@d.bar.org>"), "userc@d.bar.org|");
        assert_eq!(forward("Jones@XYZ.com SIZE=1"), "Jones@xyz.com| SIZE=1");
        assert_eq!(forward("<POSTmaster>"), "postmaster|");
        assert_eq!(forward("postmaster X"), "postmaster| X");
        assert_eq!(forward(r#"<"a b\"c\\"@x.org>"#), r#""a b\"c\\"@x.org|"#);
        assert_eq!(forward(r#"<"plain"@x.org>"#), "plain@x.org|");
        assert_eq!(forward("<a..b.@x.org>"), "\"a..b.\"@x.org|");
        assert_eq!(forward("<a@x_y.org>"), "a@x_y.org|");
        assert_eq!(forward("<a@[192.0.2.1]>"), "a@[192.0.2.1]|");
        assert_eq!(forward("<a@[ipv6:2001:DB8::1]>"), "a@[IPv6:2001:db8::1]|");
        assert_eq!(forward("<δοκιμή@παράδειγμα.gr>"), "δοκιμή@xn--hxajbheg2az3al.gr|");
        assert!(matches!(reverse_path("<> X"), Ok((None, " X"))));
        let rewritten =
            format!("SRS0=3Ypr33=QM=crm.example=bounce+b.25211.{}@forwarder.example", "6".repeat(100));
        assert_eq!(forward(&format!("<{rewritten}>")), format!("{rewritten}|"));
    }

    #[test]
    fn malformed_paths_are_rejected() {
        let long = format!("<{}@x.org>", "a".repeat(LOCAL_PART_OCTETS + 1));
        for bad in [
            "postmasters",
            "<a@x.org",
            "<a>",
            "<@x.org>",
            "<a@>",
            "<a@[1.2.3]>",
            "<a@[x]>",
            "<a b@x.org>",
            "<>",
            "<\"a@x.org>",
            "<\"a\\\u{7}\"@x.org>",
            "<\"\u{1}\"@x.org>",
            "<@a:b>",
            "<@:a@x.org>",
            "<a@b@c.org>",
            "<postmaster",
            &long,
        ] {
            assert_eq!(forward(bad), "error", "{bad}");
        }
    }

    proptest! {
        #[test]
        fn mailbox_text_round_trips(local in "[ -~]{1,64}", literal: bool) {
            let domain = match literal {
                true => MailDomain::Literal("2001:db8::7".parse().expect("an address")),
                false => MailDomain::Name("x.example".parse().expect("a domain")),
            };
            let mailbox = SmtpAddress::new(&local, domain).expect("printable and short");
            prop_assert_eq!(mailbox.to_string().parse::<SmtpAddress>().expect("own text"), mailbox);
        }

        #[test]
        fn arbitrary_paths_never_panic(text in "\\PC{0,80}") {
            let _ = (forward_path(&text), reverse_path(&text));
        }
    }
}
