//! Checks that each link, anchor and source path in the manual exists, and each page that the code, the chart
//! or another page names.

use std::fs;
use std::path::{Path, PathBuf};

use super::source_rules::{offenders, root};

/// Folders at the top of the repository, beside the manual. A code span that begins with one is a path.
const SOURCE_FOLDERS: [&str; 7] = ["storage", "gateway", "node", "cluster-tests", "helm", ".ci", ".cargo"];
/// Folders whose content is built, installed or recorded.
const SKIPPED_FOLDERS: [&str; 4] = ["target", "node_modules", "corpus", "released"];
/// Words that stand for a name of the reader's choice, as in `cmd/NAME.rs`.
const PLACEHOLDERS: [&str; 3] = ["NAME", "TYPE", "RESOURCE"];

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn collect_files(folder: &Path, found: &mut Vec<PathBuf>) {
    for path in entries(folder) {
        if !path.is_dir() {
            found.push(path);
        } else if !SKIPPED_FOLDERS.iter().any(|name| path.ends_with(name)) {
            collect_files(&path, found);
        }
    }
}

/// Returns path and text of the text files at the top of the repository and below the folders.
pub(super) fn text_files(folders: &[&str]) -> Vec<(String, String)> {
    let mut found: Vec<PathBuf> = entries(&root()).filter(|path| path.is_file()).collect();
    for folder in folders {
        collect_files(&root().join(folder), &mut found);
    }
    found.sort();
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).ok()?;
        Some((path.strip_prefix(root()).expect("below the root").display().to_string(), text))
    };
    found.into_iter().filter_map(read).collect()
}

/// Returns path and text, without code blocks, of the manual's pages and those at the top of the repository.
fn pages() -> Vec<(String, String)> {
    let is_page = |path: &str| Path::new(path).extension().is_some_and(|extension| extension == "md");
    let pages = text_files(&["docs"]).into_iter().filter(|(path, _)| is_page(path));
    let pages: Vec<_> = pages.map(|(path, text)| (path, without_code_blocks(&text))).collect();
    assert!(pages.iter().any(|(path, _)| path.starts_with("docs")), "the manual has no pages");
    pages
}

fn without_code_blocks(page: &str) -> String {
    let mut is_in_block = false;
    let mut prose = Vec::new();
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            is_in_block = !is_in_block;
        } else if !is_in_block {
            prose.push(line);
        }
    }
    prose.join("\n")
}

/// Returns the anchors that GitHub gives to the headings of a page. A repeated heading gets a number.
fn anchors(page: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    for line in without_code_blocks(page).lines().filter(|line| line.starts_with('#')) {
        let mut base = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        base.retain(|one| one.is_alphanumeric() || matches!(one, '-' | '_'));
        let mut anchor = base.clone();
        let mut number = 0;
        while anchors.contains(&anchor) {
            number += 1;
            anchor = format!("{base}-{number}");
        }
        anchors.push(anchor);
    }
    anchors
}

/// Returns the targets of the links and images that are not URLs.
fn links(prose: &str) -> Vec<&str> {
    let outside_code_spans = prose.split('`').step_by(2);
    outside_code_spans
        .flat_map(|text| text.split("](").skip(1))
        .filter_map(|rest| Some(rest.split_once(')')?.0))
        .filter(|target| !target.contains(':'))
        .collect()
}

fn is_path_character(one: char) -> bool {
    one.is_ascii_alphanumeric() || matches!(one, '/' | '.' | '-' | '_')
}

/// Returns the code spans that are paths from the top of the repository.
fn source_paths(prose: &str) -> Vec<&str> {
    let code_spans = prose.split('`').skip(1).step_by(2);
    code_spans
        .filter(|span| span.split_once('/').is_some_and(|(top, _)| SOURCE_FOLDERS.contains(&top)))
        .filter(|span| span.chars().all(is_path_character))
        .filter(|span| !PLACEHOLDERS.iter().any(|word| span.contains(word)))
        .collect()
}

/// Returns the paths into the manual that occur anywhere in a text, each with its anchor if it has one.
fn named_pages(text: &str) -> Vec<&str> {
    text.split(|one| !is_path_character(one) && one != '#')
        .map(|word| word.trim_start_matches(['.', '/']).trim_end_matches('.'))
        .filter(|word| word.starts_with("docs/") && !PLACEHOLDERS.iter().any(|name| word.contains(name)))
        .collect()
}

/// Returns whether the file or folder exists, and has the anchor unless that is empty.
fn exists(path: &Path, anchor: &str) -> bool {
    if anchor.is_empty() {
        return path.exists();
    }
    fs::read_to_string(path).is_ok_and(|page| anchors(&page).iter().any(|known| known == anchor))
}

#[test]
fn links_and_anchors_in_pages_exist() {
    let mut wrong = Vec::new();
    for (page, prose) in pages() {
        let file = root().join(&page);
        for link in links(&prose) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let folder = file.parent().expect("a page is in a folder");
            let target = if path.is_empty() { file.clone() } else { folder.join(path) };
            if !exists(&target, anchor) {
                wrong.push(format!("{page}: {link} does not exist"));
            }
        }
    }
    offenders(wrong.into_iter());
}

#[test]
fn source_paths_in_pages_exist() {
    let mut wrong = Vec::new();
    for (page, prose) in pages() {
        let missing = source_paths(&prose).into_iter().filter(|path| !root().join(path).exists());
        wrong.extend(missing.map(|path| format!("{page}: {path} does not exist")));
    }
    offenders(wrong.into_iter());
}

#[test]
fn pages_named_in_code_and_chart_exist() {
    let mut wrong = Vec::new();
    for (file, text) in text_files(&[SOURCE_FOLDERS.as_slice(), &["docs"]].concat()) {
        for name in named_pages(&text) {
            let (path, anchor) = name.split_once('#').unwrap_or((name, ""));
            if !exists(&root().join(path), anchor) {
                wrong.push(format!("{file}: {name} does not exist"));
            }
        }
    }
    offenders(wrong.into_iter());
}

#[test]
fn links_paths_and_anchors_are_recognized() {
    let page = "# A `b`, c\n\n## A b c\n\n```sh\n# comment [x](no.md)\n```\n\n\
                [`one`](one.md#two) [web](https://example.org) `a[0](no)` `node/src` `node/NAME.rs`";
    let prose = without_code_blocks(page);
    assert_eq!(anchors(page), ["a-b-c", "a-b-c-1"]);
    assert_eq!(links(&prose), ["one.md#two"]);
    assert_eq!(source_paths(&prose), ["node/src"]);
    assert_eq!(
        named_pages("See docs/operate/cluster.md#status. Not mydocs/x."),
        ["docs/operate/cluster.md#status"]
    );
    assert!(!exists(&root().join("docs/operate/cluster.md"), "no-such-heading"));
    assert!(exists(&root().join("docs/develop/decisions.md"), "raft"));
}
