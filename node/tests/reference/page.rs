//! A page in `docs/reference`.

use std::path::{Path, PathBuf};
use std::{env, fs};

/// Compares the page with its file, or writes the file if `STERNA_WRITE_REFERENCE` is set.
#[track_caller]
pub(super) fn compare(name: &str, text: &str) {
    let path = workspace().join("docs/reference").join(name);
    let note =
        "<!-- Generated from the code: STERNA_WRITE_REFERENCE=1 cargo test --workspace reference_page -->";
    let page = format!("{note}\n\n{}\n", text.trim());
    if env::var_os("STERNA_WRITE_REFERENCE").is_some() {
        return fs::write(&path, page).expect("docs/reference is writable");
    }
    let found = fs::read_to_string(&path).unwrap_or_default();
    let lines = page.lines().map(Some).chain([None]).zip(found.lines().map(Some).chain([None]));
    if let Some((expected, line)) = lines.into_iter().find(|(expected, line)| expected != line) {
        panic!(
            "docs/reference/{name} is out of date: run STERNA_WRITE_REFERENCE=1 cargo test --workspace \
             reference_page\nfound:    {line:?}\nexpected: {expected:?}"
        );
    }
}

/// Returns the folder of the whole project.
pub(super) fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package is in the workspace").to_owned()
}

/// Returns a row of a table.
pub(super) fn row(cells: &[&str]) -> String {
    let cells = cells.iter().map(|cell| cell.replace('|', "\\|").replace('\n', " "));
    format!("| {} |\n", cells.collect::<Vec<_>>().join(" | "))
}

/// Returns the text as a Markdown code span, or an empty string if the text is empty.
pub(super) fn code(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("`{text}`") }
}
