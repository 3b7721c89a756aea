//! No message and no page for operators advises emptying a data folder, which may be the last copy of some mail.

use super::links::text_files;
use super::source_rules::offenders;

const PHRASES: [&str; 8] = [
    "use an empty data folder",
    "again with an empty",
    "join with an empty",
    "with empty data folders. ",
    "start with an empty folder",
    "this node with an empty",
    "empty its data folder",
    "delete its data folder",
];

#[test]
fn no_text_advises_emptying_data_folder() {
    let folders = ["docs/operate", "docs/start", "node/cluster", "node/server", "node/src", "storage"];
    let files = text_files(&folders);
    let mut found = Vec::new();
    for (path, text) in files.iter().filter(|(path, _)| path.contains('/')) {
        for line in text.lines().filter(|line| !line.contains("/// ") && !line.contains("//! ")) {
            if PHRASES.iter().any(|phrase| line.contains(phrase)) {
                found.push(format!("{path}: {}", line.trim()));
            }
        }
    }
    offenders(found.into_iter());
}
