//! A Sieve script that has been parsed and validated.

use super::compiler::{self, Author};
use super::error::ScriptError;
use super::program::Block;
use crate::limits::SIEVE_SCRIPT_OCTETS;

/// A script that can run.
#[derive(Debug, Clone)]
pub struct Script {
    pub(super) commands: Block,
}

impl Script {
    /// Parses and checks a script.
    pub fn parse(text: &str) -> Result<Self, ScriptError> {
        if text.len() > SIEVE_SCRIPT_OCTETS {
            return Err(ScriptError::new(
                1,
                format!("the script is longer than {SIEVE_SCRIPT_OCTETS} octets"),
            ));
        }
        compiler::compile(text, Author::Owner).map(|commands| Self { commands })
    }

    /// Parses and checks a script that a domain administrator wrote for the domain's accounts. Such a script
    /// cannot send a message or its text elsewhere, because domain administrators must not read other users'
    /// mail.
    pub fn parse_for_domain(text: &str) -> Result<Self, ScriptError> {
        Self::parse(text)?;
        compiler::compile(text, Author::DomainAdmin).map(|commands| Self { commands })
    }

    /// Returns the names of all extensions that scripts may require (RFC 5804 §1.7).
    pub fn capabilities() -> &'static [&'static str] {
        &compiler::CAPABILITIES
    }
}
