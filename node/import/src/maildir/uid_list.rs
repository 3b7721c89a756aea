//! `dovecot-uidlist`: UIDs of the files, which give the messages their order.

use std::collections::HashMap;

use super::file_name;

/// Parses the file. Returns the UID of each unique name. The result is empty if the file's format is unknown.
pub(super) fn parse(file: &str) -> HashMap<&str, u32> {
    let mut lines = file.lines();
    let version = lines.next().and_then(|head| head.split(' ').next());
    let entry = |line: &'_ str| -> Option<(usize, u32)> {
        let (uid, rest) = line.split_once(' ')?;
        // Version 3 has further fields before the name, version 1 has none.
        let name = if version == Some("3") { line.find(" :")? + 2 } else { line.len() - rest.len() };
        Some((name, uid.parse().ok()?))
    };
    if !matches!(version, Some("1" | "3")) {
        return HashMap::new();
    }
    lines.filter_map(|line| entry(line).map(|(name, uid)| (file_name::split(&line[name..]).0, uid))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uid_lists_of_both_versions_parse() {
        let third = "3 V1275660208 N25022 G3085f01b7f11094c501100008c4a11c1\n25006 :1276528487.M364837P9451.host,S=1355:2,\n25017 W2481 :1276533073.M242911P3632.host:2,F\n";
        assert_eq!(parse(third)["1276528487.M364837P9451.host,S=1355"], 25006);
        assert_eq!(parse(third)["1276533073.M242911P3632.host"], 25017);
        assert_eq!(parse("1 1173189136 20221\n12331 1105642355.M3.host:2,S\n")["1105642355.M3.host"], 12331);
        assert!(parse("9 x\n1 :a\n").is_empty() && parse("").is_empty());
    }
}
