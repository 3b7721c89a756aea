//! The source files from whose comments the pages of limits and of log lines are generated.

use std::fs;
use std::path::Path;

use super::page::workspace;

/// A Rust file.
pub(super) struct Source {
    /// The path below the workspace.
    pub(super) path: String,
    pub(super) text: String,
}

/// Returns the Rust files below a folder of the workspace, in the order of their paths.
pub(super) fn files(folder: &str) -> Vec<Source> {
    let entries = fs::read_dir(workspace().join(folder)).expect("a folder");
    let mut names: Vec<_> = entries.map(|entry| entry.expect("an entry").file_name()).collect();
    names.sort();
    let mut found = Vec::new();
    for name in names.iter().map(|name| name.to_string_lossy()) {
        let path = format!("{folder}/{name}");
        if Path::new(&path).extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(workspace().join(&path)).expect("a source file");
            found.push(Source { path, text });
        } else if workspace().join(&path).is_dir() && !["node_modules", "target"].contains(&&*name) {
            found.extend(files(&path));
        }
    }
    found
}

/// Returns the files of the server, without their tests.
pub(super) fn product() -> Vec<Source> {
    let is_product = |Source { path, .. }: &Source| {
        path.contains("/src/") && !path.contains("/tests/") && !path.ends_with("tests.rs")
    };
    let mut found: Vec<Source> =
        ["storage", "gateway", "node"].into_iter().flat_map(files).filter(is_product).collect();
    for Source { text, .. } in &mut found {
        text.truncate(text.find("#[cfg(test)]\nmod tests {").unwrap_or(text.len()));
    }
    found
}

/// Returns the comment directly above the line that contains `position`, as one line without the slashes.
pub(super) fn comment_above(text: &str, position: usize) -> String {
    let start = text[..position].rfind('\n').map_or(0, |end| end + 1);
    let above = text[..start].lines().rev().map(str::trim).skip_while(|line| line.starts_with("#["));
    let comment = above.take_while(|line| line.starts_with("//"));
    let mut lines: Vec<&str> = comment.map(|line| line.trim_start_matches('/').trim()).collect();
    lines.retain(|line| !line.is_empty());
    lines.reverse();
    lines.join(" ")
}

/// Returns a part of a comment as a page shows it: with links that are relative to the page, without rustdoc's
/// links, and without the last full stop.
pub(super) fn cell(comment: &str) -> String {
    let mut text = comment.trim().trim_end_matches('.').replace("](docs/reference/", "](");
    text = text.replace("](docs/", "](../");
    let mut from = 0;
    while let Some(start) = text[from..].find("[`").map(|start| from + start) {
        from = start + 1;
        let end = text[start..].find("`]").map(|end| start + end + 1);
        if let Some(end) = end.filter(|end| !text[end + 1..].starts_with('(')) {
            text.remove(end);
            text.remove(start);
        }
    }
    text
}

#[test]
fn comments_become_cells() {
    let text =
        "let a = 1;\n    /// See [`A`] and\n    ///\n    /// [`b`](docs/admin/NAME.md).\n    #[c]\n    d();";
    let comment = comment_above(text, text.len() - 1);
    assert_eq!(cell(&comment), "See `A` and [`b`](../admin/NAME.md)");
    assert_eq!(comment_above(text, 0), "");
}
