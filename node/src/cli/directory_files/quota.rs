//! Parses quotas in import files: numbers of octets as spreadsheets write them, and texts such as `5 GB`.

use crate::cli::byte_size::Octets;

/// Parses a size. An empty text, 0 and -1 mean no limit, as in other mail servers.
pub(super) fn parse(text: &str) -> Result<Option<u64>, String> {
    let text = text.trim();
    if text.is_empty() || text == "-1" {
        return Ok(None);
    }
    // `5E+09` and `1000000.0` are numbers that went through a spreadsheet.
    if let Some(number) = text.parse::<f64>().ok().filter(|_| text.contains(['e', 'E'])) {
        let is_exact = number.fract() == 0.0 && (0.0..9e15).contains(&number);
        return if is_exact {
            Ok(Some(number as u64).filter(|octets| *octets > 0))
        } else {
            Err(invalid(text))
        };
    }
    let whole = text.split_once('.').filter(|(_, zeros)| zeros.bytes().all(|digit| digit == b'0'));
    // `500.000` is rejected as ambiguous: the dot may be a decimal point or a thousands separator.
    if whole.is_some_and(|(whole, zeros)| zeros.len() == 3 && whole.len() <= 3 && whole != "0") {
        return Err(invalid(text));
    }
    let Octets(octets) = whole.map_or(text, |(whole, _)| whole).parse()?;
    Ok((octets > 0).then_some(octets))
}

fn invalid(text: &str) -> String {
    format!("{text:?} is not a size such as 1048576, 500MB or 20GiB")
}

/// Parses a size in Dovecot's format, in which units are powers of 1,024: `5G`, `500M`. A number without a
/// unit is multiplied by `plain_unit`. For example, `plain_unit` is 1,024 for a quota rule, where `100` means
/// 100 KiB.
pub(super) fn parse_dovecot(text: &str, plain_unit: u64) -> Result<Option<u64>, String> {
    let digits = text.trim_end_matches(|character: char| character.is_ascii_alphabetic());
    let number: u64 = digits.parse().map_err(|_| format!("{text:?} is not a size such as 5G"))?;
    let unit = match text[digits.len()..].to_ascii_uppercase().as_str() {
        "" => plain_unit,
        "B" => 1,
        "K" | "KB" => 1 << 10,
        "M" | "MB" => 1 << 20,
        "G" | "GB" => 1 << 30,
        "T" | "TB" => 1 << 40,
        other => return Err(format!("unknown unit {other} in {text:?}")),
    };
    let octets = number.checked_mul(unit).ok_or_else(|| format!("the size {text:?} is too large"))?;
    Ok((octets > 0).then_some(octets))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotas_of_files_parse() {
        for (text, octets) in [
            ("", None),
            ("0", None),
            ("-1", None),
            ("1000000.0", Some(1_000_000)),
            ("1000000.000", Some(1_000_000)),
            ("5 GB", Some(5_000_000_000)),
            ("5E+09", Some(5_000_000_000)),
        ] {
            assert_eq!(parse(text), Ok(octets), "{text}");
        }
        for ambiguous in ["1.234", "500.000", "1.000", "1,5 GB", "5.000.000", "much"] {
            assert!(parse(ambiguous).is_err(), "{ambiguous}");
        }
        assert_eq!(parse_dovecot("5G", 1), Ok(Some(5 << 30)));
        assert_eq!(parse_dovecot("100", 1024), Ok(Some(102_400)));
        assert!(parse_dovecot("5X", 1).is_err());
    }

    #[test]
    fn overflowing_dovecot_size_is_an_error() {
        assert!(parse_dovecot("16777216T", 1).is_err());
        assert_eq!(parse_dovecot("0", 1024), Ok(None));
    }
}
