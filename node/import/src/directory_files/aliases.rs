//! Files with aliases: JSON, a table, a Postfix map such as `/etc/postfix/virtual`, or `/etc/aliases`.

use std::collections::BTreeMap;
use std::io::{BufReader, Read};

use encoding_rs::Encoding;
use sterna_node_api::AliasView;
use sterna_storage_types::DomainName;

use super::account_line::{complete, split_name};
use super::alias_map::{self, ADDRESS_TEXT_OCTETS, Entry, TOO_LONG};
use super::alias_table::{self, Rows, heading};
use super::limits::{Exceeded, Limits};
use super::table::{Table, has_header};
use super::utf8::{BUFFER_OCTETS, NOT_UTF8, read_all};
use super::{json_table, text_file};

/// An alias in an import file, with the number of its first line.
pub struct AliasLine {
    /// Counts from 1.
    pub number: u64,
    /// The alias, or why its line is invalid.
    pub alias: Result<AliasView, String>,
}

/// The aliases in an import file.
pub struct AliasFile {
    /// In the order of the file.
    pub lines: Vec<AliasLine>,
    /// Warnings about the whole file.
    pub warnings: Vec<String>,
}

/// Reads a file in any of the supported formats. Several lines with the same alias are merged. `domain` is added
/// to names that have no domain.
pub fn read(
    input: impl Read,
    domain: Option<&DomainName>,
    encoding: Option<&'static Encoding>,
    limits: Limits,
) -> anyhow::Result<AliasFile> {
    let (input, start) = text_file::open(input, encoding)?;
    let text = read_all(input, NOT_UTF8)?;
    let first = text
        .lines()
        .map(str::trim)
        .find(|line| !line.is_empty() && !line.starts_with('#'))
        .unwrap_or_default();
    let mut warnings = Vec::new();
    if json_table::is_own_line(first) {
        return Ok(AliasFile { lines: json(&text, limits)?, warnings });
    }
    let Rows { entries, invalid, inactive } = if first.starts_with(['[', '{']) {
        match json_table::objects(&text, &mut warnings)? {
            objects if objects.is_empty() => Rows::default(),
            objects => alias_table::read(json_table::table(objects)?, limits)?,
        }
    } else if has_header(&start, heading) || !is_map(first) {
        // The search for the header examines all that is buffered.
        let input = BufReader::with_capacity(BUFFER_OCTETS, text.as_bytes());
        alias_table::read(Table::open(input, heading, "address,targets,active")?, limits)?
    } else {
        Rows { entries: alias_map::read(&text, domain, limits)?, ..Rows::default() }
    };
    if inactive > 0 {
        warnings.push(format!("Inactive in the file, and so skipped: {inactive}."));
    }
    let mut lines = merge(entries, domain, limits)?;
    lines.extend(invalid.into_iter().map(|(number, error)| AliasLine { number, alias: Err(error) }));
    limits.check_entries(lines.len())?;
    lines.sort_by_key(|line| line.number);
    Ok(AliasFile { lines, warnings })
}

/// Returns whether a map can begin with this line. A query that found no aliases prints not even a header.
fn is_map(first: &str) -> bool {
    let key = first.split([' ', '\t']).next().unwrap_or_default();
    let is_pair =
        !first.contains([',', ';', '|', '"']) && !first.contains(char::is_uppercase) && key != first;
    first.is_empty()
        || first.contains(['@', ':'])
        || key.contains('.') && !key.contains([',', ';'])
        || is_pair
}

fn json(text: &str, limits: Limits) -> Result<Vec<AliasLine>, Exceeded> {
    let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
    let line = |(number, line): (u64, &str)| {
        let alias = serde_json::from_str(line).map_err(|error| super::json::cause(&error));
        AliasLine { number, alias }
    };
    let lines: Vec<AliasLine> = lines.take(limits.entries_to_read()).map(line).collect();
    limits.check_entries(lines.len()).map(|()| lines)
}

/// Splits a list of targets. A command, and an address with a name, may contain spaces.
fn split_targets(text: &str) -> Vec<&str> {
    let mut targets = Vec::new();
    let mut in_command = false;
    for part in text.split([',', ';', '\n']).map(str::trim) {
        let bare = split_name(part).1.trim_matches('"');
        if in_command {
            in_command = !part.ends_with('"');
        } else if bare.starts_with(['|', ':']) {
            in_command = part.matches('"').count() % 2 == 1;
            targets.push(bare);
        } else if part.contains("\"@") {
            targets.extend(part.split_whitespace());
        } else {
            // In `/etc/aliases`, a backslash stops further expansion.
            targets.extend(bare.split_whitespace().map(|word| word.trim_start_matches('\\')));
        }
    }
    targets
}

/// The first characters of commands, files and `:include:`.
const PROGRAM_MARKS: [char; 3] = ['|', '/', ':'];

/// Checks the entries, and merges those that have the same alias.
fn merge(
    entries: Vec<Entry>,
    domain: Option<&DomainName>,
    limits: Limits,
) -> Result<Vec<AliasLine>, Exceeded> {
    let (mut lines, mut places): (Vec<AliasLine>, BTreeMap<String, usize>) = (Vec::new(), BTreeMap::new());
    for Entry { number, alias, targets } in entries {
        if alias.len() > ADDRESS_TEXT_OCTETS {
            lines.push(AliasLine { number, alias: Err(TOO_LONG.to_owned()) });
            continue;
        }
        let (programs, targets): (Vec<&str>, Vec<&str>) =
            split_targets(&targets).into_iter().partition(|one| is_program(&alias, one));
        limits.check_entries(lines.len() + programs.len())?;
        for program in &programs {
            // What looks like a command or a path may be a password in the wrong file.
            let error = match program.starts_with(PROGRAM_MARKS) {
                true => "a target is left out: it leads to a program, file, out-of-office reply or filter of the old server".to_owned(),
                false => format!("{program} is left out: it leads to a program, file, out-of-office reply or filter of the old server"),
            };
            lines.push(AliasLine { number, alias: Err(error) });
        }
        if targets.is_empty() && !programs.is_empty() {
            continue;
        }
        let alias = check(&alias, &targets, domain);
        let Ok(alias) = alias else {
            lines.push(AliasLine { number, alias });
            continue;
        };
        let place = *places.entry(alias.address.to_string().to_lowercase()).or_insert(lines.len());
        match lines.get_mut(place).map(|line| &mut line.alias) {
            Some(Ok(known)) => known.targets.extend(alias.targets),
            _ => lines.push(AliasLine { number, alias: Ok(alias) }),
        }
    }
    Ok(lines)
}

/// Returns whether the old server passes mail for this target to a program. PostfixAdmin uses targets such as
/// `ann#example.org@…` for automatic replies. mailcow uses special addresses to discard mail and to train
/// its spam filter.
fn is_program(alias: &str, target: &str) -> bool {
    let target = target.to_lowercase();
    target.starts_with(&format!("{}@", alias.to_lowercase().replace('@', "#"))) && alias.contains('@')
        || target.starts_with(PROGRAM_MARKS)
        || ["null@localhost", "spam@localhost", "ham@localhost"].contains(&target.as_str())
}

fn check(alias: &str, targets: &[&str], domain: Option<&DomainName>) -> Result<AliasView, String> {
    let whole_domain = alias.trim_start_matches('*').strip_prefix('@');
    let own = domain.map(ToString::to_string).filter(|own| alias == "*" || alias == own);
    if let Some(name) = whole_domain.or(own.as_deref()) {
        let targets = targets.join(" ");
        return Err(match targets.strip_prefix('@') {
            Some(other) => format!("a domain alias: use `sterna domain add-name {name} {other}`"),
            None => format!("a catch-all: use `sterna domain set {name} --catch-all {targets}`"),
        });
    }
    if alias.starts_with('/') {
        return Err("the alias is a regular expression: write one for each address".to_owned());
    }
    let address = complete(alias, domain)?;
    let targets = targets.iter().map(|target| complete(target, domain)).collect::<Result<Vec<_>, _>>()?;
    if targets.is_empty() {
        return Err(format!("{alias} has no targets"));
    }
    Ok(AliasView { address, targets, send_as: Vec::new() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(text: &str) -> Vec<String> {
        let fact = |line: AliasLine| match line.alias {
            Ok(alias) => {
                let targets: Vec<_> = alias.targets.iter().map(ToString::to_string).collect();
                format!("{} {}", alias.address, targets.join(" "))
            }
            Err(error) => format!("{}: {error}", line.number),
        };
        read(text.as_bytes(), None, None, Limits::NONE).expect("reads").lines.into_iter().map(fact).collect()
    }

    #[test]
    fn aliases_of_all_forms_read_alike() {
        let wanted = ["sales@a.example ann@a.example bob@b.example"];
        for text in [
            "# Postfix\nsales@a.example  ann@a.example,\n\tbob@b.example\n",
            "sales@a.example,ann@a.example,bob@b.example\r\n",
            "\u{feff}alias;goto;active\r\nsales@a.example;ann@a.example;1\r\nSales@a.example;bob@b.example;1\r\nx@a.example;a@b.c;0",
            "{\"address\":\"sales@a.example\",\"targets\":[\"ann@a.example\",\"bob@b.example\"]}\n",
        ] {
            assert_eq!(facts(text), wanted, "{text}");
        }
        let catch_all = facts("@a.example ann@a.example\nx@a.example\n");
        assert!(catch_all[0].contains("domain set a.example --catch-all ann@a.example"), "{catch_all:?}");
        assert!(catch_all[1].starts_with("2: x@a.example has no targets"));
    }
}
