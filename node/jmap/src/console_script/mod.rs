//! The Sieve script that the server writes for JMAP and the console: an absence note, forwarding and rules.
//!
//! In reading order: `note`, `rule`, `script`, `limits`.

mod limits;
mod note;
mod rule;
mod script;

pub use note::Note;
pub use rule::{ActionKind, Comparison, FilterRule, RuleAction, RuleCondition, RuleField};
pub use script::{CONSOLE_SCRIPT, ConsoleScript, Forwarding};
