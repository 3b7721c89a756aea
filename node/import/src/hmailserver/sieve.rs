//! Translates the rules of an account into a Sieve script. hMailServer decides where a message goes only
//! after the last rule has run. A translated rule that moves or deletes mail therefore only sets a variable.
//! At its end, the script stores or discards the message according to these variables.

use sterna_gateway_sieve::Script;
use sterna_gateway_sieve::string_literal::quote;
use sterna_node_api::TypedAddress;

use super::backup::{Account, Naming, decode_name};
use super::rule::{Action, Comparison, Criterion, Field, Rule};

const BEGINNING: &str = r#"require ["body", "comparator-i;ascii-numeric", "copy", "date", "editheader", "fileinto", "index",
    "mailbox", "regex", "relational", "vacation-seconds", "variables"];
set "dollar" "$";
"#;

const END: &str = r#"
if string :is "${delete}" "yes" {
    discard;
} elsif not string :is "${folder}" "" {
    fileinto :create "${folder}";
}
"#;

/// Placeholders that the name of a folder can contain, written like `%YEAR%`.
const DATE_PARTS: [&str; 3] = ["year", "month", "day"];

/// The script of an account.
#[derive(Debug)]
pub struct Translation {
    /// `None` if no rule can be translated.
    pub script: Option<String>,
    /// Each rule that is missing from the script, with the reason.
    pub left_out: Vec<String>,
    /// Whether the script may delete or forward mail that hMailServer would have left alone. This can happen
    /// if an untranslated rule has the action `Stop`, and a later rule deletes or forwards mail.
    pub needs_review: bool,
}

/// Maps the folder in a rule to a mailbox.
pub struct Folders<'a> {
    /// The account whose rules are translated.
    pub account: &'a Account,
    /// How the rules write the paths of folders.
    pub naming: &'a Naming,
    /// Takes the path of a folder, split into its levels, and returns the mailbox name.
    pub mailbox: &'a dyn Fn(Vec<String>) -> String,
}

/// Translates each rule as a whole or not at all, because a partly translated rule might do harm.
pub fn translate(folders: &Folders<'_>) -> Translation {
    let mut rules = String::new();
    let mut left_out = Vec::new();
    let mut may_have_stopped = false;
    let mut has_lost_stop = false;
    let mut needs_review = false;
    for rule in &folders.account.rules {
        let has = |is_meant: fn(&Action) -> bool| rule.actions.iter().any(is_meant);
        let stops = has(|action| matches!(action, Action::Stop));
        match translate_rule(rule, folders, may_have_stopped) {
            Ok(text) => {
                rules += &text;
                may_have_stopped |= stops;
                let sends_away = has(|action| matches!(action, Action::Delete | Action::Forward(_)));
                needs_review |= has_lost_stop && sends_away && rule.is_active;
            }
            Err(reason) => {
                left_out.push(format!("rule {:?}: {reason}", rule.name));
                has_lost_stop |= stops && rule.is_active;
            }
        }
    }
    let script = (!rules.is_empty())
        .then(|| [BEGINNING, &rules, END].concat().replace("\r\n", "\n").replace('\n', "\r\n"));
    Translation { script, left_out, needs_review }
}

fn translate_rule(rule: &Rule, folders: &Folders<'_>, may_have_stopped: bool) -> Result<String, String> {
    let tests = rule.criteria.iter().map(test).collect::<Result<Vec<_>, _>>()?;
    let mut all = Vec::new();
    if !rule.is_active || tests.is_empty() {
        all.push("false".to_owned());
    }
    if may_have_stopped {
        all.push(r#"string :is "${stopped}" """#.to_owned());
    }
    match rule.needs_all || tests.len() < 2 {
        true => all.extend(tests),
        false => all.push(format!("anyof({})", tests.join(", "))),
    }
    let name = rule.name.replace(char::is_control, " ");
    let mut text = format!("\n# {name}\nif allof({}) {{\n", all.join(", "));
    for action in &rule.actions {
        for command in commands(action, folders)? {
            text += &format!("    {command}\n");
        }
    }
    text += "}\n";
    // Parsing the script detects invalid header field names. It also detects regular expressions that work
    // only in Boost, the regex library that hMailServer uses.
    match Script::parse(&[BEGINNING, &text].concat()) {
        Ok(_) => Ok(text),
        Err(error) => Err(error.reason),
    }
}

/// Returns text as a Sieve string, escaped so that no variable in it is expanded.
fn string(text: &str) -> String {
    quote(&text.replace("${", "${dollar}{"))
}

fn test(criterion: &Criterion) -> Result<String, String> {
    let Criterion { field, comparison, value } = criterion;
    let number =
        || value.trim().parse::<u32>().map_err(|_| format!("it compares with {value:?}, not a whole number"));
    match (field, comparison) {
        (Field::Other(what), _) => Err(format!("it tests {what}")),
        (Field::Header(name), _) if name.to_lowercase().starts_with("x-hmailserver-") => {
            Err(format!("it tests {name:?}, which only hMailServer adds"))
        }
        (Field::Size, Comparison::Less) => Ok(format!("size :under {}", number()?)),
        (Field::Size, Comparison::Greater) => Ok(format!("size :over {}", number()?)),
        (Field::Size, _) => Err("it compares the size as text".into()),
        (Field::Header(name), Comparison::Less | Comparison::Greater) => {
            Ok(number_test(name, *comparison, number()?))
        }
        (Field::Header(name), _) => text_test(Some(name), *comparison, value),
        (Field::Body, _) => text_test(None, *comparison, value),
    }
}

/// Returns a test that compares a header field with `value`. If `header` is `None`, the test compares the
/// body instead.
fn text_test(header: Option<&str>, comparison: Comparison, value: &str) -> Result<String, String> {
    let (how, key, may_match_empty) = match comparison {
        Comparison::Equals | Comparison::NotEquals => (":is", string(value), value.is_empty()),
        Comparison::Contains | Comparison::NotContains => (":contains", string(value), value.is_empty()),
        Comparison::Wildcard => {
            (":matches", string(&value.replace('\\', "\\\\")), value.chars().all(|one| one == '*'))
        }
        Comparison::Regex => (":comparator \"i;octet\" :regex", string(&format!("^(?s:{value})$")), true),
        Comparison::Less | Comparison::Greater => return Err("it compares the body with a number".into()),
        Comparison::Unknown => return Err("it has an unknown comparison".into()),
    };
    let test = match header.map(string) {
        None => format!("body :text {how} {key}"),
        Some(name) if may_match_empty => format!(
            "anyof(header :index 1 {how} {name} {key}, allof(not exists {name}, string {how} \"\" {key}))"
        ),
        Some(name) => format!("header :index 1 {how} {name} {key}"),
    };
    let is_negated = matches!(comparison, Comparison::NotEquals | Comparison::NotContains);
    Ok(if is_negated { format!("not {test}") } else { test })
}

/// Returns a test that compares the number in a field, such as a spam score. hMailServer treats text that is
/// not a number as 0. Sieve's comparator `i;ascii-numeric` treats such text and negative numbers as infinite,
/// and ignores fractions (RFC 4790 §9.1.1). The test adds regular expressions to get hMailServer's result in
/// these cases.
fn number_test(header: &str, comparison: Comparison, number: u32) -> String {
    let name = string(header);
    let matches = |pattern: &str| format!("header :index 1 :regex {name} \"{pattern}\"");
    let whole_part = |relation: &str| {
        let value = format!(
            "header :index 1 :value \"{relation}\" :comparator \"i;ascii-numeric\" {name} \"{number}\""
        );
        format!("allof({}, {value})", matches("^[0-9]"))
    };
    match comparison {
        Comparison::Greater => {
            format!("anyof({}, {})", whole_part("gt"), matches(&format!("^0*{number}[.,]0*[1-9]")))
        }
        _ if number == 0 => matches("^-[0.,]*[1-9]"),
        _ => format!("not {}", whole_part("ge")),
    }
}

fn commands(action: &Action, folders: &Folders<'_>) -> Result<Vec<String>, String> {
    let set = |variable: &str| format!("set \"{variable}\" \"yes\";");
    Ok(match action {
        Action::Delete => vec![set("delete")],
        Action::Stop => vec![set("stopped")],
        Action::Forward(to) => {
            let to: TypedAddress =
                to.trim().parse().map_err(|error| format!("it forwards to {to:?}: {error}"))?;
            vec![format!("redirect :copy {};", string(&to.to_string()))]
        }
        Action::Reply { from, subject, body } => {
            let from = string(from);
            let subject = string(subject);
            let body = string(body);
            // Only one reply is sent, because a second reply to the same message would make the script fail.
            vec![
                r#"if string :is "${replied}" "" {"#.to_owned(),
                format!("    vacation :seconds 60 :from {from} :subject {subject} {body};"),
                format!("    {}", set("replied")),
                "}".to_owned(),
            ]
        }
        Action::Move(path) => folders.select(path)?,
        Action::SetHeader { value, .. } if value.contains("%MACRO_") => return Err("it uses a macro".into()),
        Action::SetHeader { name, value } => {
            let name = string(name);
            let value = string(value);
            vec![format!("deleteheader :index 1 {name};"), format!("addheader {name} {value};")]
        }
        Action::Other(what) => return Err(format!("it {what}")),
    })
}

impl Folders<'_> {
    /// Returns the Sieve commands that select the folder at `path` as the message's destination.
    fn select(&self, path: &str) -> Result<Vec<String>, String> {
        let path = decode_name(path.to_owned());
        let mut levels: Vec<String> =
            path.split(&self.naming.delimiter).filter(|level| !level.is_empty()).map(str::to_owned).collect();
        match levels.first() {
            None => return Err("it moves mail to a folder without a name".into()),
            Some(first) if first.eq_ignore_ascii_case(&self.naming.public) => {
                return Err(format!("it moves mail to the public folder {path:?}"));
            }
            Some(_) => {}
        }
        // hMailServer ignores the case of folder names.
        let is_above = |known: &&[String]| {
            let is_same = |(one, other): (&String, &String)| one.to_lowercase() == other.to_lowercase();
            known.len() <= levels.len() && known.iter().zip(&levels).all(is_same)
        };
        let known = self.account.folders.iter().map(|folder| &folder.levels[..]).filter(is_above);
        if let Some(known) = known.max_by_key(|known| known.len()) {
            levels[..known.len()].clone_from_slice(known);
        }
        let mut name = string(&(self.mailbox)(levels));
        let mut commands = Vec::new();
        for part in DATE_PARTS {
            let mark = format!("%{part}%");
            if name.to_ascii_lowercase().contains(&mark) {
                commands.push(format!(
                    "if currentdate :matches \"{part}\" \"*\" {{ set \"{part}\" \"${{1}}\"; }}"
                ));
            }
            while let Some(at) = name.to_ascii_lowercase().find(&mark) {
                name.replace_range(at..at + mark.len(), &format!("${{{part}}}"));
            }
        }
        commands.push(format!("set \"folder\" {name};"));
        Ok(commands)
    }
}
