//! Reads the arguments of a command or test: first its tags in any order, then its positional arguments.

use super::error::ScriptError;
use super::syntax::{Argument, Node};

pub(super) struct Arguments<'n> {
    pub(super) line: u32,
    name: &'n str,
    rest: Vec<&'n Argument>,
}

impl<'n> Arguments<'n> {
    pub(super) fn new(node: &'n Node) -> Self {
        Self { line: node.line, name: &node.name, rest: node.arguments.iter().collect() }
    }

    pub(super) fn error(&self, reason: impl std::fmt::Display) -> ScriptError {
        ScriptError::new(self.line, format!("{}: {reason}", self.name))
    }

    /// Removes a tag, and returns whether it was there.
    pub(super) fn tag(&mut self, name: &str) -> bool {
        let position = self.rest.iter().position(|one| matches!(one, Argument::Tag(tag) if tag == name));
        position.map(|position| self.rest.remove(position)).is_some()
    }

    /// Removes whichever of these mutually exclusive tags is present. Fails if there are several.
    pub(super) fn one_tag<T: Copy>(&mut self, choices: &[(&str, T)]) -> Result<Option<T>, ScriptError> {
        let mut found = None;
        for (name, value) in choices {
            if self.tag(name) && found.replace(*value).is_some() {
                let names: Vec<String> = choices.iter().map(|(name, _)| format!(":{name}")).collect();
                return Err(self.error(format!("only one of {} is allowed", names.join(", "))));
            }
        }
        Ok(found)
    }

    /// Removes a tag and the argument after it.
    fn tagged(&mut self, name: &str) -> Result<Option<&'n Argument>, ScriptError> {
        let position = self.rest.iter().position(|one| matches!(one, Argument::Tag(tag) if tag == name));
        let Some(position) = position else { return Ok(None) };
        self.rest.remove(position);
        match self.rest.get(position) {
            None | Some(Argument::Tag(_)) => Err(self.error(format!(":{name} needs a value"))),
            Some(_) => Ok(Some(self.rest.remove(position))),
        }
    }

    pub(super) fn tagged_number(&mut self, name: &str) -> Result<Option<u64>, ScriptError> {
        match self.tagged(name)? {
            None => Ok(None),
            Some(Argument::Number(number)) => Ok(Some(*number)),
            Some(_) => Err(self.error(format!(":{name} needs a number"))),
        }
    }

    pub(super) fn tagged_strings(&mut self, name: &str) -> Result<Option<&'n [String]>, ScriptError> {
        match self.tagged(name)? {
            None => Ok(None),
            Some(Argument::Strings(list)) => Ok(Some(list)),
            Some(_) => Err(self.error(format!(":{name} needs a string"))),
        }
    }

    pub(super) fn tagged_string(&mut self, name: &str) -> Result<Option<&'n str>, ScriptError> {
        match self.tagged_strings(name)? {
            None => Ok(None),
            Some([text]) => Ok(Some(text)),
            Some(_) => Err(self.error(format!(":{name} needs a single string"))),
        }
    }

    /// Returns how many arguments are left.
    pub(super) fn count(&self) -> usize {
        self.rest.len()
    }

    /// Removes the next positional argument. All tags must have been removed.
    fn positional(&mut self, wanted: &str) -> Result<&'n Argument, ScriptError> {
        if let Some(Argument::Tag(tag)) = self.rest.iter().find(|one| matches!(one, Argument::Tag(_))) {
            return Err(self.error(format!("unknown or repeated tag :{tag}")));
        }
        match self.rest.is_empty() {
            true => Err(self.error(format!("{wanted} is missing"))),
            false => Ok(self.rest.remove(0)),
        }
    }

    pub(super) fn strings(&mut self, wanted: &str) -> Result<&'n [String], ScriptError> {
        match self.positional(wanted)? {
            Argument::Strings(list) => Ok(list),
            _ => Err(self.error(format!("{wanted} must be a string"))),
        }
    }

    pub(super) fn string(&mut self, wanted: &str) -> Result<&'n str, ScriptError> {
        match self.strings(wanted)? {
            [text] => Ok(text),
            _ => Err(self.error(format!("{wanted} must be a single string"))),
        }
    }

    pub(super) fn number(&mut self, wanted: &str) -> Result<u64, ScriptError> {
        match self.positional(wanted)? {
            Argument::Number(number) => Ok(*number),
            _ => Err(self.error(format!("{wanted} must be a number"))),
        }
    }

    /// Fails if an argument is left.
    pub(super) fn finish(self) -> Result<(), ScriptError> {
        match self.rest.first() {
            None => Ok(()),
            Some(Argument::Tag(tag)) => Err(self.error(format!("unknown or repeated tag :{tag}"))),
            Some(_) => Err(self.error("too many arguments")),
        }
    }
}
