//! The table of the paths of delivery is complete.

use std::fs;

use super::source_rules::{offenders, sources};

/// Calls that make an envelope or a recipient.
const MAKERS: [&str; 4] = ["Envelope::new(", "Recipient::new(", "expand::expand(", "AutomaticMail {"];

/// Files that make recipients whose route another file sets, and that file.
const ROUTED_ELSEWHERE: [(&str, &str); 4] = [
    ("deliver/expand.rs", "each caller"),
    ("deliver/automatic.rs", "each caller, in `AutomaticMail::route`"),
    ("deliver/redirect.rs", "deliver/routes.rs"),
    ("queue/members.rs", "queue/group_access.rs"),
];

/// Returns the code of the server, without its tests.
fn product_code() -> Vec<(String, String)> {
    let files = sources(&["gateway", "node"]).into_iter();
    let files = files
        .filter(|(path, _)| path.contains("/src/") && !path.contains("tests") && !path.contains("fuzzing"));
    files
        .map(|(path, text)| {
            (path, text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_owned())
        })
        .collect()
}

#[test]
fn code_that_adds_recipients_names_their_path() {
    let is_unrouted = |(path, text): &(String, String)| {
        let names_path = text.contains("DeliveryPath::") || text.contains(".set_route(");
        MAKERS.iter().any(|maker| text.contains(maker))
            && !names_path
            && !ROUTED_ELSEWHERE.iter().any(|(file, _)| path.ends_with(file))
    };
    offenders(product_code().into_iter().filter(is_unrouted).map(|(path, _)| path));
}

#[test]
fn every_delivery_path_is_used_and_documented() {
    let page = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/verdicts.md"))
        .expect("the page");
    let code = product_code();
    let (_, table) = code.iter().find(|(path, _)| path.ends_with("deliver/paths.rs")).expect("the table");
    let rows = table.split_once("\npaths! {").expect("the table").1.lines();
    let rows: Vec<_> = rows.filter_map(|line| line.trim().strip_suffix(';')?.split_once(": ")).collect();
    let listed = page.split("\n\n").find(|part| part.starts_with("| path |")).expect("the page's table");
    assert_eq!(rows.len(), listed.lines().count() - 2, "rows in the code and on the page");
    let wrong = rows.into_iter().filter_map(|(path, rule)| {
        let (name, rule) = (format!("| `{path}` |"), format!("| `{}` |", rule.replace(", ", "` | `")));
        if !page.lines().any(|line| line.starts_with(&name) && line.ends_with(&rule)) {
            return Some(format!("docs/reference/verdicts.md lacks {name} … {rule}"));
        }
        let is_used = code.iter().any(|(_, text)| text.contains(&format!("DeliveryPath::{path}")));
        (!is_used).then(|| format!("no code uses {path}"))
    });
    offenders(wrong);
}
