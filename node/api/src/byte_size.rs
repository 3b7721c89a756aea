//! Parses and prints sizes such as `500MB` and `20GiB`.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A size in octets. Parses `1048576`, `500MB` (powers of ten) and `20GiB` (powers of two).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Octets(pub u64);

/// A storage limit. `0` is refused: in other mail servers it means "no limit", but in Sterna a limit of 0
/// would reject all mail. A small number needs a unit, because other servers count in megabytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quota(pub u64);

impl FromStr for Quota {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let in_octets =
            text.strip_suffix(['B', 'b']).filter(|number| number.trim_end().parse::<u64>().is_ok());
        match in_octets.unwrap_or(text).parse()? {
            Octets(0) => {
                Err("a limit of 0 would reject all mail: for no limit use --no-quota, or leave out --quota"
                    .into())
            }
            Octets(number @ ..1_000_000) if !text.contains(char::is_alphabetic) => {
                let unit = if number < 100 { "GB" } else { "MB" };
                Err(format!("did you mean {number}{unit}? For {number} octets, write {number}B"))
            }
            Octets(limit) => Ok(Self(limit)),
        }
    }
}

/// A storage limit in the file of `sterna apply`: a number of octets, or text such as `5GB`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "QuotaText", into = "u64")]
pub struct FileQuota(pub u64);

#[derive(Deserialize)]
#[serde(untagged)]
enum QuotaText {
    Number(u64),
    Text(String),
}

impl TryFrom<QuotaText> for FileQuota {
    type Error = String;

    fn try_from(text: QuotaText) -> Result<Self, String> {
        let octets = match text {
            QuotaText::Number(octets) => octets,
            QuotaText::Text(text) => text.parse::<Octets>()?.0,
        };
        match octets {
            0 => Err("a quota of 0 would reject all mail: for no limit, leave out the quota".into()),
            _ => Ok(Self(octets)),
        }
    }
}

impl From<FileQuota> for u64 {
    fn from(FileQuota(octets): FileQuota) -> Self {
        octets
    }
}

const UNITS: [(&str, u64); 9] = [
    ("kb", 1000),
    ("mb", 1_000_000),
    ("gb", 1_000_000_000),
    ("tb", 1_000_000_000_000),
    ("kib", 1 << 10),
    ("mib", 1 << 20),
    ("gib", 1 << 30),
    ("tib", 1 << 40),
    ("", 1),
];

impl FromStr for Octets {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("{text:?} is not a size such as 1048576, 500MB or 20GiB");
        let digits = text.find(|character: char| !character.is_ascii_digit()).unwrap_or(text.len());
        let number: u64 = text[..digits].parse().map_err(|_| wrong())?;
        let unit = text[digits..].trim().to_ascii_lowercase();
        let (_, factor) = UNITS.into_iter().find(|(name, _)| *name == unit).ok_or_else(wrong)?;
        number.checked_mul(factor).map(Self).ok_or_else(wrong)
    }
}

impl fmt::Display for Octets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UNITS: [&str; 5] = ["B", "kB", "MB", "GB", "TB"];
        let mut value = self.0 as f64;
        let mut unit = 0;
        while value >= 1000.0 && unit + 1 < UNITS.len() {
            value /= 1000.0;
            unit += 1;
        }
        match unit {
            0 => write!(f, "{} B", self.0),
            _ => write!(f, "{value:.1} {}", UNITS[unit]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_sizes_parse_and_print() {
        for (text, octets) in [("0", 0), ("1GB", 1_000_000_000), ("20GiB", 20 << 30), ("5 mb", 5_000_000)] {
            assert_eq!(text.parse(), Ok(Octets(octets)), "{text}");
        }
        for bad in ["", "GB", "-1", "1.5GB", "1PB", "99999999999999999999", "18446744073709551615kb"] {
            assert!(bad.parse::<Octets>().is_err(), "{bad}");
        }
        assert_eq!(Octets(999).to_string(), "999 B");
        assert_eq!(Octets(1_500_000).to_string(), "1.5 MB");
    }
}
