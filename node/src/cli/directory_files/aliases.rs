//! Files with aliases: a JSON object on each line, a table, or a Postfix map such as `/etc/postfix/virtual`.

use std::collections::BTreeMap;
use std::io::Read;

use sterna_node_api::{AliasView, TypedAddress};

use super::account_line::addresses;
use super::address_column;
use super::state::{StateField, is_enabled};
use super::table::{Heading, Table};
use super::utf8::read_text;
use super::words::{fold, value};

/// Names of the column with the aliases.
const ADDRESS_COLUMNS: [&str; 4] = ["address", "alias", "source", "email"];

/// Names of columns with targets.
const TARGET_COLUMNS: [&str; 6] = ["targets", "target", "goto", "destination", "forwarding", "destinations"];

/// An alias in an import file, with the number of its first line.
pub(in crate::cli) struct AliasLine {
    pub(in crate::cli) number: u64,
    /// The alias, or why its line is invalid.
    pub(in crate::cli) alias: Result<AliasView, String>,
}

/// An unchecked entry: line number, alias and targets.
type Entry = (u64, String, String);

/// Reads a file in any of the supported formats. Several lines with the same alias are merged.
pub(in crate::cli) fn read(input: impl Read) -> anyhow::Result<Vec<AliasLine>> {
    let text = read_text(input)?;
    let first = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    // An empty file is valid. It may be the output of a database query that found no aliases, and such output
    // does not even have a header.
    if text.trim().is_empty() || first.trim_start().starts_with('{') {
        return Ok(json(&text));
    }
    // A table begins with a header, which contains no address. A Postfix map begins with an address or a
    // comment.
    let is_table = !first.contains('@') && !first.starts_with('#');
    if is_table { table(&text) } else { Ok(merge(postfix_map(&text))) }
}

fn json(text: &str) -> Vec<AliasLine> {
    let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
    let line = |(number, line): (u64, &str)| {
        let alias = serde_json::from_str(line).map_err(|error| error.to_string());
        AliasLine { number, alias }
    };
    lines.map(line).collect()
}

/// Reads the active aliases of a table.
fn table(text: &str) -> anyhow::Result<Vec<AliasLine>> {
    let heading = |name: &str| match fold(name).as_str() {
        name if ADDRESS_COLUMNS.contains(&name) => Heading::Address,
        name if TARGET_COLUMNS.contains(&name) => Heading::Known,
        _ => Heading::Unknown,
    };
    let table = Table::open(text.as_bytes(), heading, "address,targets,active")?;
    let header = table.header.clone();
    let columns =
        |wanted: Heading| (0..header.len()).filter(|at| heading(&header[*at]) == wanted).collect::<Vec<_>>();
    let address =
        address_column::choose(&header, &columns(Heading::Address), &table.sample(), "rename or remove one")?;
    let targets = columns(Heading::Known);
    let states: Vec<_> =
        (0..header.len()).filter_map(|at| Some((at, StateField::named(&header[at])?))).collect();
    let mut entries = Vec::new();
    let mut invalid = Vec::new();
    for row in table {
        let row = row?;
        let states = states.iter().map(|(at, field)| (*field, header[*at].as_str(), row.get(*at)));
        match row
            .check_length(&header)
            .and_then(|()| is_enabled(states.filter(|(_, _, text)| !text.is_empty())))
        {
            Ok(true) => {
                let targets: Vec<&str> = targets.iter().map(|at| value(row.get(*at))).collect();
                entries.push((row.line, row.get(address).to_owned(), targets.join(" ")));
            }
            Ok(false) => {}
            Err(error) => invalid.push(AliasLine { number: row.line, alias: Err(error) }),
        }
    }
    let mut lines = merge(entries);
    lines.extend(invalid);
    lines.sort_by_key(|line| line.number);
    Ok(lines)
}

/// Reads lines of the form `alias targets`. A line that begins with white space continues the previous line.
fn postfix_map(text: &str) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let is_continued = line.starts_with([' ', '\t']);
        let line = line.trim();
        match entries.last_mut() {
            _ if line.is_empty() || line.starts_with('#') => {}
            Some((_, _, targets)) if is_continued => *targets += &format!(" {line}"),
            _ => {
                let (alias, targets) = line.split_once([' ', '\t', ',', ';']).unwrap_or((line, ""));
                entries.push((number, alias.to_owned(), targets.to_owned()));
            }
        }
    }
    entries
}

/// Checks the entries, and merges those that have the same alias.
fn merge(entries: Vec<Entry>) -> Vec<AliasLine> {
    let (mut lines, mut places): (Vec<AliasLine>, BTreeMap<String, usize>) = (Vec::new(), BTreeMap::new());
    for (number, alias, targets) in entries {
        let (programs, targets): (Vec<&str>, Vec<&str>) = targets
            .split([',', ';', ' ', '\t'])
            .filter(|one| !one.is_empty())
            .partition(|one| is_program(&alias, one));
        for program in &programs {
            let error = format!(
                "{alias}: {program} is left out: it leads to an absence note or filter of the old server"
            );
            lines.push(AliasLine { number, alias: Err(error) });
        }
        if targets.is_empty() && !programs.is_empty() {
            continue;
        }
        let alias = check(&alias, &targets.join(" "));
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
    lines
}

/// Returns whether the old server passes mail for this target to a program. PostfixAdmin uses targets such as
/// `ann#example.org@…` for automatic replies. mailcow uses special addresses to discard mail and to train
/// its spam filter.
fn is_program(alias: &str, target: &str) -> bool {
    let target = target.to_lowercase();
    target.starts_with(&format!("{}@", alias.to_lowercase().replace('@', "#"))) && alias.contains('@')
        || ["null@localhost", "spam@localhost", "ham@localhost"].contains(&target.as_str())
}

fn check(alias: &str, targets: &str) -> Result<AliasView, String> {
    if let Some(domain) = alias.strip_prefix('@') {
        return Err(format!("a catch-all: use `sterna domain set {domain} --catch-all {targets}`"));
    }
    let address: TypedAddress = alias.parse()?;
    let targets = addresses(targets)?;
    if targets.is_empty() {
        return Err(format!("{alias} has no targets"));
    }
    Ok(AliasView { address, targets })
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
        read(text.as_bytes()).expect("reads").into_iter().map(fact).collect()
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
