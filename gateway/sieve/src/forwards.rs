//! Finds the addresses to which a script can send mail, without running it.

use super::syntax::{self, Argument, Node};
use super::targets::Mailto;

/// What the commands of a script name.
#[derive(Debug, Default)]
pub struct Forwards {
    /// The addresses of `redirect` and `notify`, as they are written. They may contain variables.
    pub targets: Vec<String>,
    /// The scripts that it includes: whether each is global, and its name.
    pub includes: Vec<(bool, String)>,
}

impl Forwards {
    /// Reads a script. One with a syntax error cannot run, and so names nothing.
    pub fn of(script: &str) -> Self {
        let mut forwards = Self::default();
        forwards.add(&syntax::parse(script).unwrap_or_default());
        forwards
    }

    /// Adds a block. The parser limits the depth.
    fn add(&mut self, commands: &[Node]) {
        for command in commands {
            // Editors switch a rule off with `if false`.
            if command.tests.iter().all(|test| test.name != "false") {
                self.add(command.block.as_deref().unwrap_or_default());
            }
            let last = command.arguments.iter().rev().find_map(|argument| match argument {
                Argument::Strings(texts) => texts.first(),
                Argument::Tag(_) | Argument::Number(_) => None,
            });
            let Some(text) = last else { continue };
            match command.name.as_str() {
                "redirect" => self.targets.push(text.clone()),
                "notify" => match Mailto::parse(text) {
                    Ok(mailto) => self.targets.extend(mailto.to.into_iter().chain(mailto.cc)),
                    Err(_) => self.targets.push(text.clone()),
                },
                "include" => {
                    let is_global = command.arguments.contains(&Argument::Tag("global".to_owned()));
                    self.includes.push((is_global, text.clone()));
                }
                _ => {}
            }
        }
    }
}
