//! Every file that states Sterna's version agrees with `Cargo.toml`.

use std::fs;

use super::source_rules::root;

#[test]
fn chart_compose_file_and_changelog_have_this_version() {
    let version = env!("CARGO_PKG_VERSION");
    for (path, start, expected) in [
        ("helm/sterna/Chart.yaml", "version: ", version.to_owned()),
        ("helm/sterna/Chart.yaml", "appVersion: ", format!("{version:?}")),
        ("helm/compose.yaml", "image: sterna:", version.to_owned()),
        ("CHANGELOG.md", "## ", version.to_owned()),
    ] {
        let text = fs::read_to_string(root().join(path)).expect("a file of the repository");
        let mut lines = text.lines().filter(|line| *line != "## Unreleased");
        let stated = lines.find_map(|line| line.trim_start().strip_prefix(start));
        assert_eq!(stated, Some(expected.as_str()), "{path}: {start}");
    }
}
