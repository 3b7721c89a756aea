//! Subscriptions of a Maildir: `subscriptions` of Dovecot, `courierimapsubscribed` of Courier.

use super::folders::decode_level;

/// Possible names of the subscriptions file, which is in the Maildir's root. The first file that exists is
/// used.
pub(super) const FILE_NAMES: [&str; 2] = ["subscriptions", "courierimapsubscribed"];

/// Parses the file. Since Dovecot 2.2, the file begins with `V 2`, and tabs separate the levels. Older
/// versions use the separator of the namespace.
pub(super) fn parse(file: &str) -> Vec<Vec<String>> {
    let (separators, names) = match file.strip_prefix("V\t2\n") {
        Some(names) => (&['\t'][..], names),
        None => (&['.', '/'][..], file),
    };
    let levels = |line: &str| {
        let mut levels: Vec<String> = line.trim_end().split(separators).map(decode_level).collect();
        // Courier puts all folders below INBOX.
        if levels.len() > 1 && levels[0].eq_ignore_ascii_case("INBOX") {
            levels.remove(0);
        }
        levels
    };
    names.lines().filter(|line| !line.trim().is_empty()).map(levels).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscriptions_of_all_versions_parse() {
        let wanted = [vec!["INBOX"], vec!["Entw\u{fc}rfe"], vec!["a", "b"]];
        assert_eq!(parse("V\t2\n\nINBOX\nEntw&APw-rfe\na\tb\n"), wanted);
        assert_eq!(parse("INBOX\nEntw&APw-rfe\na.b\n"), wanted);
        assert_eq!(parse("INBOX\r\nINBOX.Entw&APw-rfe\r\nINBOX.a.b\r\n"), wanted);
    }
}
