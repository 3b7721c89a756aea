//! Generates the reference page for the command line from the `--help` texts.

use clap::{Arg, Command, CommandFactory as _};
use sterna_node::cli::Cli;

use super::page::{code, compare, row};

#[test]
fn reference_page_of_commands_is_current() {
    let mut cli = Cli::command();
    cli.build();
    let mut page =
        "# Commands\n\nThe same as `sterna help`, and `sterna help COMMAND` for one of them.\n".to_owned();
    page += "\nAll commands accept:\n\n";
    page += &arguments(cli.get_arguments().filter(|argument| argument.is_global_set()));
    for command in visible(&cli) {
        describe(command, "sterna", 2, &mut page);
    }
    compare("commands.md", &page);
}

fn visible(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|command| !command.is_hide_set() && command.get_name() != "help")
}

/// Adds a command with its arguments, then its subcommands.
fn describe(command: &Command, above: &str, level: usize, page: &mut String) {
    let name = format!("{above} {}", command.get_name());
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default();
    assert!(!about.is_empty(), "{name} has no description");
    *page += &format!("\n{} {name}\n\n{}.\n", "#".repeat(level), about.trim_end_matches('.'));
    let own = command.get_arguments().filter(|argument| {
        !argument.is_global_set()
            && !argument.is_hide_set()
            && !["help", "version"].contains(&argument.get_id().as_str())
    });
    let own = arguments(own);
    if !own.is_empty() {
        *page += &format!("\n{own}");
    }
    for inner in visible(command) {
        describe(inner, &name, level + 1, page);
    }
}

/// Returns a table of arguments, or nothing if there are none.
fn arguments<'a>(all: impl Iterator<Item = &'a Arg>) -> String {
    let rows: Vec<String> = all.map(argument).collect();
    if rows.is_empty() { String::new() } else { row(&["argument", ""]) + &row(&["---"; 2]) + &rows.concat() }
}

fn argument(argument: &Arg) -> String {
    let takes_values = argument.get_action().takes_values();
    let names = argument.get_value_names().filter(|_| takes_values).unwrap_or_default();
    let values = names.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(" ");
    let name = match argument.get_long() {
        Some(long) if values.is_empty() => format!("--{long}"),
        Some(long) => format!("--{long} {values}"),
        None if argument.is_required_set() => values,
        None => format!("[{values}]"),
    };
    let mut text =
        argument.get_long_help().or(argument.get_help()).map(ToString::to_string).unwrap_or_default();
    let choices = argument.get_possible_values();
    if !choices.is_empty() && takes_values {
        let choices =
            choices.iter().filter(|choice| !choice.is_hide_set()).map(|choice| code(choice.get_name()));
        text += &format!(": {}", choices.collect::<Vec<_>>().join(", "));
    }
    if let Some(default) =
        argument.get_default_values().first().filter(|value| takes_values && !value.is_empty())
    {
        text += &format!(". Default: {}", code(&default.to_string_lossy()));
    }
    if let Some(variable) = argument.get_env() {
        text += &format!(". Variable: {}", code(&variable.to_string_lossy()));
    }
    row(&[&code(&name), &text])
}
