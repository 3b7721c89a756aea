//! A Sieve script that has been parsed and validated.

use std::sync::Arc;

use super::compiler::{self, Author};
use super::error::ScriptError;
use super::program::Block;
use super::regex::key::{KEPT_REGEXES_OCTETS, RegexKey};

/// Maximum length of a Sieve script, in octets, so that it fits into a record of the directory. Scripts that
/// mail programs generate are a few kilobytes long.
pub const SIEVE_SCRIPT_OCTETS: usize = 60 * 1024;

/// A script that can run. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Script {
    pub(super) commands: Arc<Block>,
    octets: usize,
}

impl Script {
    /// Parses and checks a script.
    pub fn parse(text: &str) -> Result<Self, ScriptError> {
        Self::compile(text, Author::Owner)
    }

    /// Parses and checks a script that a domain administrator wrote for the domain's accounts. Such a script
    /// cannot send a message or its text elsewhere, because domain administrators must not read other users'
    /// mail.
    pub fn parse_for_domain(text: &str) -> Result<Self, ScriptError> {
        Self::parse(text)?;
        Self::compile(text, Author::DomainAdmin)
    }

    /// Parses a stored script. Earlier releases accepted some invalid addresses, which must not stop the other rules.
    pub fn parse_stored(text: &str) -> Result<Self, ScriptError> {
        Self::compile(text, Author::Stored)
    }

    fn compile(text: &str, author: Author) -> Result<Self, ScriptError> {
        if text.len() > SIEVE_SCRIPT_OCTETS {
            return Err(ScriptError::new(
                1,
                format!("the script is longer than {SIEVE_SCRIPT_OCTETS} octets"),
            ));
        }
        let (commands, octets) = compiler::compile(text, author)?;
        Ok(Self { commands: Arc::new(commands), octets: 256 + octets })
    }

    /// Returns the most memory that parsing this text takes, in octets, including the result.
    pub fn parse_octets(text: &str) -> usize {
        let has_regex = text.as_bytes().windows(6).any(|word| word.eq_ignore_ascii_case(b":regex"));
        let regexes = if has_regex { KEPT_REGEXES_OCTETS + RegexKey::compile_octets(text.len()) } else { 0 };
        16 * 1024 + 160 * text.len().min(SIEVE_SCRIPT_OCTETS) + regexes
    }

    /// Returns the memory that the script takes, in octets.
    pub fn octets(&self) -> usize {
        self.octets
    }

    /// Returns the names of all extensions that scripts may require (RFC 5804 §1.7).
    pub fn capabilities() -> &'static [&'static str] {
        &compiler::CAPABILITIES
    }
}
