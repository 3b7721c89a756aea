//! Generates the reference page for settings from the example configuration file. A test of the configuration
//! compares the example's values with the defaults; the test here looks for settings that the example lacks.

use std::collections::BTreeSet;

use regex::Regex;
use sterna_node_config::Config;
use sterna_node_config::catalogue::{self, Line, Scope, Section, Setting};

use super::page::{compare, row};

/// Returns the setting names that a section accepts. Takes them from the error message for an unknown name.
fn accepted(heading: &str) -> BTreeSet<String> {
    let errors =
        Config::parse(&format!("{heading}\nno_such_setting = 1\n")).expect_err("an unknown setting").errors;
    let message =
        errors.into_iter().map(|error| error.message).find(|message| message.contains("no_such_setting"));
    let message = message.unwrap_or_else(|| panic!("the error for {heading} lists no settings"));
    message.split('`').skip(3).step_by(2).map(str::to_owned).collect()
}

/// Says where the settings of a row can be set, and when a change applies.
fn changes(settings: &[Setting], section: &Section, line: &Line) -> &'static str {
    let key = format!("{}.{}", section.name(), line.name);
    let setting = settings.iter().find(|one| one.key == key || one.key == section.name()).expect("listed");
    match setting.scope {
        Scope::Machine => "file",
        Scope::Cluster if line.value.starts_with("\"/") => "file, at once",
        Scope::Cluster if setting.needs_restart => "restart",
        Scope::Cluster if setting.needs_token => "at once, token",
        Scope::Cluster => "at once",
    }
}

#[test]
fn reference_page_of_settings_is_current() {
    let sections = catalogue::sections();
    let settings = catalogue::settings();
    let headings: BTreeSet<&str> = sections.iter().map(Section::name).collect();
    let mut page = "# Settings\n\nA node takes each setting from its file `/etc/sterna/sterna.toml`, else from \
                    [the cluster](../operate/cluster.md#configuration), else its default. An unknown setting is an error, which \
                    `sterna check` finds. [`sterna.example.toml`](../../node/sterna.example.toml) has the same settings in \
                    the form of a file.\n\nThe column `changes` says `at once` if a change applies to running nodes, \
                    `restart` if it needs a restart, and `token` if only the admin token may make it in the cluster. \
                    `file` marks what only a node's file can have; without `at once`, that needs a restart too.\n"
        .to_owned();
    for section in &sections {
        let Section { header, introduction, entries } = section;
        let listed: BTreeSet<&str> = section.lines().filter_map(|line| line.name.split('.').next()).collect();
        let is_missing = |setting: &String| {
            !listed.contains(setting.as_str())
                && !headings.contains(&*format!("{}.{setting}", section.name()))
        };
        let missing: Vec<String> = accepted(header).into_iter().filter(is_missing).collect();
        assert!(missing.is_empty(), "sterna.example.toml does not describe {missing:?} in {header}");
        page += &format!("\n## `{header}`\n\n");
        if !introduction.is_empty() {
            page += &format!("{introduction}\n\n");
        }
        page += &(row(&["setting", "default", "changes", ""]) + &row(&["---"; 4]));
        for (description, lines) in entries {
            let names: Vec<_> = lines.iter().map(|line| format!("`{}`", line.name)).collect();
            let value =
                |line: &Line| format!("{}`{}`", if line.is_default { "" } else { "such as " }, line.value);
            let values: Vec<_> = lines.iter().map(value).collect();
            let mut kinds: Vec<_> = lines.iter().map(|line| changes(settings, section, line)).collect();
            if kinds.iter().all(|kind| *kind == kinds[0]) {
                kinds.truncate(1);
            }
            let description = description.replace('\n', "<br>");
            page += &row(&[&names.join(", "), &values.join(", "), &kinds.join("; "), &description]);
        }
    }
    let links = Regex::new(r"docs/([a-z]+)/([a-z-]+\.md)(#[a-z0-9-]+)?").expect("a valid pattern");
    compare("settings.md", &links.replace_all(&page, "[$2](../$1/$2$3)"));
}
