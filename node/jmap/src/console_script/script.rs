//! Reads and writes the script. Its first line contains the settings as JSON.
//!
//! The script has only forms that Roundcube writes back as they are: no nested tests, no `elsif`, and no command
//! outside a block, before which Roundcube would insert `stop`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use sterna_gateway_sieve::string_literal::quote;
use sterna_gateway_sieve::{CONSOLE_HEAD as HEAD, SIEVE_SCRIPT_OCTETS};
use sterna_storage_directory::{ScriptSet, StoredScript};

use super::edits::{Edits, Search};
use super::escaping::{DEFINITION, escaped, is_escaped};
use super::note::Note;
use super::rejections::{self, UNLESS_STOPPED};
use super::rule::{ActionKind, FilterRule, SimpleRule};

/// Name of the Sieve script.
pub const CONSOLE_SCRIPT: &str = "Sterna console";
const EXTENSIONS: [&str; 10] = [
    "fileinto",
    "mailbox",
    "vacation",
    "date",
    "relational",
    "include",
    "body",
    "copy",
    "imap4flags",
    "reject",
];
/// Octets of the script that are kept free for the name of an included script, which it has twice.
const INCLUDE_OCTETS: usize = 1100;

/// The forwarding that a user has set for all its mail.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Forwarding {
    /// Addresses that get the mail; empty if it is not forwarded.
    pub to: Vec<String>,
    /// Whether INBOX gets the mail too.
    pub keep_copy: bool,
}

/// The settings from which the script is written.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ConsoleScript {
    /// The out-of-office reply.
    pub note: Note,
    /// The forwarding, which precedes the rules.
    pub forwarding: Forwarding,
    /// The rules, in the order in which they apply.
    pub rules: Vec<FilterRule>,
    /// Name of another script that runs after the rules.
    pub include: Option<String>,
    /// What other programs have changed in the script.
    pub edits: Edits,
}

/// The first line.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Head {
    note: Note,
    /// The rules, if all are simple. Twice as many fit into a script in this form.
    rules: Vec<SimpleRule>,
    include: Option<String>,
    /// The rules otherwise.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    filters: Vec<FilterRule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    forwarding: Option<Forwarding>,
}

impl Head {
    /// Returns the first line of a script, and the rest. Returns `None` if another program has written the script.
    fn read(script: &str) -> Option<(Self, &str)> {
        let script = script.strip_prefix(HEAD)?;
        let (line, rest) = script.split_once('\n').unwrap_or((script, ""));
        Some((serde_json::from_str(line).ok()?, rest))
    }
}

impl ConsoleScript {
    /// Reads a script. A setting whose statements another program has changed is off, and they are among the edits.
    fn read(text: &str) -> Self {
        let (head, rest) = Head::read(text).unwrap_or_else(|| (Head::default(), text));
        let Head { mut note, rules, include, filters, forwarding } = head;
        let period = rest.lines().find(|line| line.starts_with("if allof (true, ")).unwrap_or_default();
        note.read_zones(period);
        let rules = rules.into_iter().map(FilterRule::from).chain(filters).collect();
        let forwarding = forwarding.unwrap_or_default();
        let mut script = Self { note, forwarding, rules, include, edits: Edits::default() };
        if script.write() != text {
            script.compare(Search::new(rest), period);
        }
        script
    }

    /// Keeps the settings whose statements the search finds. `period` is the line that may test the note's period.
    fn compare(&mut self, mut search: Search, period: &str) {
        let rules = self.enabled_rules();
        let rejects = search.finds(&rejections::statements(&rules), &[rejections::former_text(&rules)]);
        let note = &self.note;
        self.note.active = note.active && search.finds(&[note.statement()], &note.former_statements(period));
        let keep_copy = self.forwarding.keep_copy;
        self.forwarding.to.retain(|to| {
            let command = redirect(to, keep_copy);
            search.finds(&[always(&command)], &[command])
        });
        for rule in self.rules.iter_mut().filter(|rule| rule.enabled) {
            rule.enabled = if rule.rejects() { rejects } else { search.finds(&[rule.statement()], &[]) };
        }
        self.include = self.include.take().filter(|name| {
            let former = [include(name), format!("include :personal {};", quote(name))];
            search.finds(&[always(&include(name))], &former)
        });
        self.edits = search.finish();
    }

    /// Returns whether the account has the script, and whether the server has written it.
    pub(crate) fn is_stored(set: &ScriptSet) -> bool {
        set.scripts.get(CONSOLE_SCRIPT).is_some_and(|script| Head::read(&script.text).is_some())
    }

    /// Returns the settings in the account's script, or the defaults.
    pub(crate) fn stored(set: &ScriptSet) -> Self {
        set.scripts.get(CONSOLE_SCRIPT).map(|script| Self::read(&script.text)).unwrap_or_default()
    }

    /// Returns the settings as they apply now. When they are saved, the active filter goes on working. If the script
    /// is not active, the note, the forwarding and the rules that forward, discard or reject stay off. All
    /// rules do if the script is paused.
    pub fn current(set: &ScriptSet) -> Self {
        Self::stored(set).within(set)
    }

    /// Turns [`Self::stored`] into [`Self::current`].
    pub(crate) fn within(mut self, set: &ScriptSet) -> Self {
        if set.active.as_deref() != Some(CONSOLE_SCRIPT) {
            let is_paused = set.paused.contains_key(CONSOLE_SCRIPT);
            self.note.active = false;
            self.forwarding = Forwarding::default();
            for rule in &mut self.rules {
                let kinds = [ActionKind::Forward, ActionKind::Discard, ActionKind::Reject];
                rule.enabled &= !is_paused && kinds.into_iter().all(|kind| rule.action(kind).is_none());
            }
            self.edits.switch_off(is_paused);
            self.include.clone_from(&set.active);
        }
        self.include = self.include.filter(|name| name != CONSOLE_SCRIPT && set.scripts.contains_key(name));
        self
    }

    /// Writes the script into the set, and makes it the active one.
    pub fn activate(&self, set: &mut ScriptSet) {
        let id = set.scripts.get(CONSOLE_SCRIPT).map_or_else(rand::random, |script| script.id);
        set.scripts.insert(CONSOLE_SCRIPT.to_owned(), StoredScript { id, text: self.write() });
        set.active = Some(CONSOLE_SCRIPT.to_owned());
    }

    /// Returns whether the script does nothing besides including another one.
    pub(crate) fn is_idle(&self) -> bool {
        !self.note.active
            && self.rules.is_empty()
            && self.forwarding.to.is_empty()
            && self.edits.other_rules() == 0
    }

    /// Returns whether these settings forward to a further address than the `earlier` ones, or by other conditions,
    /// or without a rule that stopped before the forward.
    pub fn forwards_more_than(&self, earlier: &Self) -> bool {
        let known = earlier.enabled_rules();
        let rules = self.enabled_rules();
        let is_new = |(position, rule): (usize, &&FilterRule)| {
            let mut forwards = rule.actions.iter().filter(|action| action.kind == ActionKind::Forward);
            forwards.any(|action| {
                let old = known.iter().position(|one| tests_same(one, rule) && one.actions.contains(action));
                old.is_none_or(|place| lacks_stop(&rules[..position], &known[..place]))
            })
        };
        self.forwarding.to.iter().any(|to| !earlier.forwarding.to.contains(to))
            || rules.iter().enumerate().any(is_new)
    }

    /// Returns the text of the script, or `None` if it is too long.
    pub fn write_within_limit(&self) -> Option<String> {
        Some(self.write()).filter(|text| text.len() + INCLUDE_OCTETS <= SIEVE_SCRIPT_OCTETS)
    }

    fn write(&self) -> String {
        let simple: Option<Vec<SimpleRule>> = self.rules.iter().map(FilterRule::as_simple).collect();
        let head = Head {
            note: self.note.clone(),
            filters: if simple.is_some() { Vec::new() } else { self.rules.clone() },
            rules: simple.unwrap_or_default(),
            include: self.include.clone(),
            forwarding: Some(self.forwarding.clone()).filter(|forwarding| !forwarding.to.is_empty()),
        };
        let head = serde_json::to_string(&head).expect("strings, numbers and booleans always serialize");
        let rules = self.enabled_rules();
        let mut own = rejections::statements(&rules);
        own.extend(self.note.active.then(|| self.note.statement()));
        own.extend(self.forwarding.to.iter().map(|to| always(&redirect(to, self.forwarding.keep_copy))));
        own.extend(rules.iter().filter(|rule| !rule.rejects()).map(|rule| rule.statement()));
        let included = self.include.as_deref().map(|name| always(&include(name)));
        own.extend(included.clone());

        let mut further: BTreeSet<&str> =
            self.edits.required().filter(|name| !EXTENSIONS.contains(name)).collect();
        further.extend(rejections::needs_variables(&rules).then_some("variables"));
        let has_variables = further.contains("variables");
        // The name of an included script is never expanded (RFC 6609 §3.2).
        let write = |statement: &str| match statement.strip_prefix(UNLESS_STOPPED) {
            Some(rest) => format!("{UNLESS_STOPPED}{}", escaped(rest)),
            None if has_variables && included.as_deref() != Some(statement) => escaped(statement),
            None => statement.to_owned(),
        };
        let statements = self.edits.merged(&own, self.note.active, write);
        let extensions: Vec<String> = EXTENSIONS.into_iter().chain(further).map(quote).collect();
        let mut lines = vec![format!("{HEAD}{head}"), format!("require [{}];", extensions.join(", "))];
        if has_variables && statements.iter().any(|statement| is_escaped(statement)) {
            lines.push(DEFINITION.to_owned());
        }
        lines.extend(statements);
        lines.join("\r\n") + "\r\n"
    }

    fn enabled_rules(&self) -> Vec<&FilterRule> {
        self.rules.iter().filter(|rule| rule.enabled).collect()
    }
}

fn tests_same(one: &FilterRule, other: &FilterRule) -> bool {
    one.any == other.any && one.conditions == other.conditions
}

/// Returns whether one of the `earlier` rules stops by conditions by which none of the `rules` does.
fn lacks_stop(rules: &[&FilterRule], earlier: &[&FilterRule]) -> bool {
    let stops = |rule: &FilterRule| rule.action(ActionKind::Stop).is_some();
    earlier.iter().any(|old| stops(old) && !rules.iter().any(|rule| tests_same(rule, old) && stops(rule)))
}

fn always(command: &str) -> String {
    format!("if true {{ {command} }}")
}

fn redirect(to: &str, keep_copy: bool) -> String {
    format!("redirect {}{};", if keep_copy { ":copy " } else { "" }, quote(to))
}

/// Returns the command that runs another script. Without `:optional`, deleting that script would make this one fail.
fn include(name: &str) -> String {
    format!("include :personal :optional {};", quote(name))
}

#[cfg(test)]
mod tests {
    use sterna_gateway_sieve::Script;

    use super::*;
    use crate::protocol::dates;

    const LINE: &str = r#"{"note":{"active":true,"from":"2026-07-01","until":"2026-07-14","subject":"Away","text":"Back \"${soon}\""},"rules":[{"field":"from","contains":"a","folder":"b"}],"include":"other"}"#;

    /// Returns the settings of [`LINE`], as an earlier release has stored them.
    fn earlier() -> ConsoleScript {
        let head: Head = serde_json::from_str(LINE).expect("parses");
        let rule = r#"if address :contains "from" "a" { fileinto :create "b"; stop; }"#;
        let note = head.note.former_statements("").remove(0);
        ConsoleScript::read(&format!(
            "{HEAD}{LINE}\r\nrequire [];\r\n{note}{rule}include :personal \"other\";"
        ))
    }

    #[test]
    fn note_of_console_is_read_and_written() {
        let stored = earlier();
        assert_eq!((stored.note.active, &stored.edits), (true, &Edits::default()));
        assert_eq!(stored.note.begins(), dates::parse("2026-07-01T00:00:00Z"));
        assert_eq!(stored.note.ends(), dates::parse("2026-07-15T00:00:00Z"));
        let written = stored.write();
        Script::parse(&written).expect("valid");
        assert!(written.contains(r#""rules":[{"field":"from","contains":"a","folder":"b"}]"#), "{written}");
        assert_eq!(ConsoleScript::read(&written), stored);
    }

    #[test]
    fn other_statements_keep_their_place_and_extensions() {
        let added = "# mine\r\nset \"a\" \"b\";\r\nif address";
        let edited = earlier().write().replace("if address", added).replace("\"copy\"", "\"variables\"");
        let read = ConsoleScript::read(&edited);
        assert_eq!((read.edits.other_rules(), read.edits.has_overridden), (1, false));
        let written = read.write();
        Script::parse(&written).expect("valid");
        assert!(written.contains(added) && written.contains("${dollar}{soon}"), "{written}");
        assert_eq!(ConsoleScript::read(&written).write(), written);
    }

    #[test]
    fn script_without_first_line_is_kept() {
        let written = ConsoleScript::read("require \"envelope\"; if envelope \"to\" \"a\" { stop; }").write();
        Script::parse(&written).expect("valid");
        assert!(written.contains("if envelope \"to\" \"a\" { stop; }"), "{written}");
    }
}
