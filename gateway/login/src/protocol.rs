//! The protocols over which mail programs log in.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A protocol over which a mail program logs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// IMAP.
    Imap,
    /// POP3.
    Pop3,
    /// SMTP submission.
    Smtp,
    /// ManageSieve.
    ManageSieve,
    /// JMAP, which reads and sends mail.
    Jmap,
    /// CalDAV and CardDAV.
    Dav,
}

sterna_storage_types::string_schema!(Protocol { "enum": ["imap", "pop3", "smtp", "managesieve", "jmap", "dav"] });

impl Protocol {
    /// All protocols, in the order in which they are shown.
    pub const ALL: [Self; 6] = [Self::Imap, Self::Pop3, Self::Smtp, Self::ManageSieve, Self::Jmap, Self::Dav];

    /// Returns the protocol's name for metrics, the API and stored records.
    pub fn name(self) -> &'static str {
        match self {
            Self::Imap => "imap",
            Self::Pop3 => "pop3",
            Self::Smtp => "smtp",
            Self::ManageSieve => "managesieve",
            Self::Jmap => "jmap",
            Self::Dav => "dav",
        }
    }
}

impl FromStr for Protocol {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|protocol| protocol.name().eq_ignore_ascii_case(text));
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}
