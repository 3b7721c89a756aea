//! The statements for the rules that reject. They come first, because a script fails if it rejects a message that it
//! also files, forwards or answers (RFC 5429 §2.4). An earlier rule that stops still takes precedence.

use super::rule::{ActionKind, FilterRule};

/// Notes that an earlier rule stops. Roundcube would turn `elsif` into `if`, and reject the mail of that rule.
const MARK_STOPPED: &str = r#"set "stopped" "yes";"#;
/// The start of a statement that depends on [`MARK_STOPPED`].
pub(super) const UNLESS_STOPPED: &str = r#"if allof (not string :is "${stopped}" "yes""#;

/// Returns the rules that stop or reject, up to the last one that rejects.
fn deciding<'r>(rules: &[&'r FilterRule]) -> Vec<&'r FilterRule> {
    let count = rules.iter().rposition(|rule| rule.rejects()).map_or(0, |last| last + 1);
    let decides = |rule: &&FilterRule| rule.rejects() || rule.action(ActionKind::Stop).is_some();
    rules[..count].iter().copied().filter(decides).collect()
}

/// Returns whether the statements need the extension `variables`.
pub(super) fn needs_variables(rules: &[&FilterRule]) -> bool {
    deciding(rules).iter().any(|rule| !rule.rejects())
}

/// Returns the statements for these enabled rules.
pub(super) fn statements(rules: &[&FilterRule]) -> Vec<String> {
    let mut statements = Vec::new();
    let mut may_be_stopped = false;
    for rule in deciding(rules) {
        match rule.action(ActionKind::Reject).map(|reject| reject.command()) {
            None => {
                statements.push(format!("if {} {{ {MARK_STOPPED} }}", rule.test()));
                may_be_stopped = true;
            }
            Some(reject) if may_be_stopped => {
                let tests = rule.tests();
                let each: Vec<String> = tests.iter().map(|test| format!(", {test}")).collect();
                let alternatives = if rule.any && !each.is_empty() { each } else { vec![each.concat()] };
                statements.extend(
                    alternatives
                        .iter()
                        .map(|tests| format!("{UNLESS_STOPPED}{tests}) {{ {reject}; stop; }}")),
                );
            }
            Some(reject) => statements.push(format!("if {} {{ {reject}; stop; }}", rule.test())),
        }
    }
    statements
}

/// Returns the text that earlier releases wrote in place of [`statements`].
pub(super) fn former_text(rules: &[&FilterRule]) -> String {
    let branch = |rule: &FilterRule| {
        let commands = rule.action(ActionKind::Reject).map(|reject| format!("{}; stop;", reject.command()));
        format!("if {} {{ {} }}", rule.test(), commands.unwrap_or_default())
    };
    deciding(rules).into_iter().map(branch).collect::<Vec<_>>().join(" els")
}
