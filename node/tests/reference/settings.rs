//! Generates the reference page for settings from the example configuration file. A test of the configuration
//! compares the example's values with the defaults; the test here looks for settings that the example lacks.

use std::collections::BTreeSet;
use std::fs;

use regex::Regex;
use sterna_node_config::Config;

use super::page::{compare, row, workspace};

/// One or more settings that share a description.
#[derive(Default)]
struct Entry {
    description: String,
    names: Vec<String>,
    values: Vec<String>,
}

/// A section of the file.
#[derive(Default)]
struct Section {
    /// The heading, such as `[smtp]`, or `[[outbound.route]]` for an array of tables.
    heading: String,
    introduction: String,
    entries: Vec<Entry>,
}

/// Parses the example file. A setting that is commented out has no default; its value is only an example.
fn sections(example: &str) -> Vec<Section> {
    let setting = Regex::new(r"^(# )?([a-z_0-9.]+) = (.+)$").expect("a valid pattern");
    let heading = Regex::new(r"^(?:# )?(\[\[?[a-z0-9_.]+\]\]?)$").expect("a valid pattern");
    let mut sections = Vec::<Section>::new();
    let mut comment = String::new();
    let mut current = 0;
    for line in example.lines() {
        if let Some(found) = heading.captures(line) {
            let introduction = std::mem::take(&mut comment);
            // Some tables have several examples.
            current = sections.iter().position(|one| one.heading == found[1]).unwrap_or(sections.len());
            if current == sections.len() {
                sections.push(Section { heading: found[1].to_owned(), introduction, entries: vec![] });
            }
        } else if let (Some(found), Some(section)) = (setting.captures(line), sections.get_mut(current)) {
            let name = format!("`{}`", &found[2]);
            let value = format!("`{}`", &found[3]);
            if section.entries.iter().any(|entry| entry.names.contains(&name)) {
                comment.clear();
                continue;
            }
            if !comment.is_empty() || section.entries.is_empty() {
                let description = std::mem::take(&mut comment);
                section.entries.push(Entry { description, ..Entry::default() });
            }
            let entry = section.entries.last_mut().expect("just added");
            entry.names.push(name);
            entry.values.push(if found.get(1).is_some() { format!("such as {value}") } else { value });
        } else if let Some(text) = line.strip_prefix('#').filter(|_| !sections.is_empty()) {
            let text = text.trim();
            comment += &match text.strip_prefix("- ") {
                Some(item) => format!("<br>{item}"),
                None => format!(" {text}"),
            };
        }
    }
    sections
}

/// Returns the setting names that a section accepts. Takes them from the error message for an unknown name.
fn accepted(heading: &str) -> BTreeSet<String> {
    let errors =
        Config::parse(&format!("{heading}\nno_such_setting = 1\n")).expect_err("an unknown setting").errors;
    let message =
        errors.into_iter().map(|error| error.message).find(|message| message.contains("no_such_setting"));
    let message = message.unwrap_or_else(|| panic!("the error for {heading} lists no settings"));
    message.split('`').skip(3).step_by(2).map(str::to_owned).collect()
}

#[test]
fn reference_page_of_settings_is_current() {
    let example = fs::read_to_string(workspace().join("node/sterna.example.toml")).expect("the example");
    let sections = sections(&example);
    let headings: BTreeSet<&str> =
        sections.iter().map(|section| section.heading.trim_matches(['[', ']'])).collect();
    let mut page = "# Settings\n\nThe file `/etc/sterna/sterna.toml`, in TOML. An omitted setting has its default, and an unknown \
                    one is an error; `sterna check` finds both. [`sterna.example.toml`](../../node/sterna.example.toml) has the \
                    same settings in the form of a file.\n"
        .to_owned();
    for Section { heading, introduction, entries } in &sections {
        let listed: BTreeSet<String> = entries
            .iter()
            .flat_map(|entry| &entry.names)
            .filter_map(|name| name.trim_matches('`').split('.').next().map(str::to_owned))
            .collect();
        let name = heading.trim_matches(['[', ']']);
        let missing = accepted(heading)
            .into_iter()
            .filter(|setting| !listed.contains(setting) && !headings.contains(&*format!("{name}.{setting}")));
        let missing: Vec<String> = missing.collect();
        assert!(missing.is_empty(), "sterna.example.toml does not describe {missing:?} in {heading}");
        page += &format!("\n## `{heading}`\n\n");
        if !introduction.is_empty() {
            page += &format!("{}\n\n", introduction.trim());
        }
        page += &(row(&["setting", "default", ""]) + &row(&["---"; 3]));
        for Entry { description, names, values } in entries {
            page +=
                &row(&[&names.join(", "), &values.join(", "), description.trim().trim_start_matches("<br>")]);
        }
    }
    let links = Regex::new(r"docs/([a-z]+)/([a-z-]+\.md)").expect("a valid pattern");
    compare("settings.md", &links.replace_all(&page, "[$2](../$1/$2)"));
}
