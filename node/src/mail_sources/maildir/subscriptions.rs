//! Subscriptions of a Maildir: `subscriptions` of Dovecot, `courierimapsubscribed` of Courier.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context as _;

use super::folders::decode_level;

/// Returns the subscribed names, each split into its levels, or `None` if there is no subscriptions file.
pub(super) fn read(root: &Path) -> anyhow::Result<Option<Vec<Vec<String>>>> {
    for name in ["subscriptions", "courierimapsubscribed"] {
        match fs::read(root.join(name)) {
            Ok(file) => return Ok(Some(parse(&String::from_utf8_lossy(&file)))),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error).with_context(|| root.join(name).display().to_string()),
        }
    }
    Ok(None)
}

/// Parses the file. Since Dovecot 2.2 it begins with `V 2`, and tabs separate the levels; older versions use
/// the separator of the namespace.
fn parse(file: &str) -> Vec<Vec<String>> {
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
