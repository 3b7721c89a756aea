//! Lists the commands under headings in `sterna help`, and prints the version and the scripts for shell completion.

use std::io;

use clap::{Command, CommandFactory as _};
use clap_complete::Shell;
use serde_json::json;

use super::command_line::Cli;
use super::output::Output;

/// The headings with their commands, those of every day first.
const HEADINGS: [(&str, &[&str]); 6] = [
    (
        "Every day",
        &[
            "account",
            "alias",
            "group",
            "calendar",
            "trace",
            "quarantine",
            "queue",
            "recall",
            "spam",
            "doctor",
        ],
    ),
    (
        "Getting started",
        &[
            "setup", "demo", "serve", "check", "config", "domain", "settings", "import", "move", "apply",
            "sync",
        ],
    ),
    (
        "Mail and reports",
        &["resolve", "sieve", "export", "search", "statistics", "report", "audit", "webhook"],
    ),
    ("Backups and storage", &["backup", "restored", "salvage", "bodies", "metadata", "damage", "migrate"]),
    ("Clusters and regions", &["cluster", "region", "witness", "probe"]),
    ("This program", &["login", "logout", "version", "completion"]),
];

/// Replaces the list of commands in the help by one with headings.
pub(super) fn with_headings(cli: Command) -> Command {
    let mut lists = String::new();
    for (heading, names) in HEADINGS {
        let known = names.iter().filter_map(|name| Some((*name, cli.find_subcommand(name)?.get_about()?)));
        let mut list = Command::new("sterna")
            .subcommands(known.map(|(name, about)| Command::new(name).about(about.clone())))
            .subcommand_help_heading(heading)
            .disable_help_subcommand(true)
            .disable_help_flag(true)
            .help_template("{all-args}");
        lists += &format!("{}\n", list.render_help().ansi());
    }
    let style = *cli.get_styles().get_header();
    let options = format!("{style}Options:{style:#}");
    cli.help_template(format!("{{about}}\n\n{{usage-heading}} {{usage}}\n\n{lists}{options}\n{{options}}"))
}

/// `sterna version`
pub(super) fn version(output: &Output) -> io::Result<()> {
    let version = env!("CARGO_PKG_VERSION");
    match output.json {
        true => output.value(&json!({ "version": version })),
        false => output.say(format!("sterna {version}")),
    }
}

/// `sterna completion`
pub(super) fn completion(shell: Shell, output: &Output) -> io::Result<()> {
    // The generator panics if it cannot write, for example to a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "sterna", &mut script);
    let script = String::from_utf8_lossy(&script);
    if output.json { output.value(&json!({ "script": script })) } else { output.file(&script) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_has_one_heading() {
        let cli = Cli::command();
        let visible = cli.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<&str> = visible.map(Command::get_name).collect();
        let mut listed: Vec<&str> = HEADINGS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        visible.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, visible);
    }
}
