//! The commands of RFC 5804 §2.

use std::fmt;

use super::decoder::Argument;

/// A command with its arguments.
#[derive(Clone, PartialEq, Eq)]
pub enum Command {
    /// `AUTHENTICATE mechanism [initial response]`
    Authenticate {
        /// SASL mechanism.
        mechanism: String,
        /// The client's initial response, in base64.
        initial_response: Option<Vec<u8>>,
    },
    /// `STARTTLS`
    StartTls,
    /// `LOGOUT`
    Logout,
    /// `CAPABILITY`
    Capability,
    /// `NOOP [text]`
    Noop(Option<String>),
    /// `UNAUTHENTICATE`
    Unauthenticate,
    /// `HAVESPACE name octets`
    HaveSpace(String, u64),
    /// `PUTSCRIPT name script`; the script is `None` if it was too long.
    PutScript(String, Option<Vec<u8>>),
    /// `LISTSCRIPTS`
    ListScripts,
    /// `SETACTIVE name`; an empty name deactivates the active script.
    SetActive(String),
    /// `GETSCRIPT name`
    GetScript(String),
    /// `DELETESCRIPT name`
    DeleteScript(String),
    /// `RENAMESCRIPT old new`
    RenameScript(String, String),
    /// `CHECKSCRIPT script`; the script is `None` if it was too long.
    CheckScript(Option<Vec<u8>>),
}

impl fmt::Debug for Command {
    /// Formats the command without its secrets and script contents.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Authenticate { .. } => "AUTHENTICATE",
            Self::StartTls => "STARTTLS",
            Self::Logout => "LOGOUT",
            Self::Capability => "CAPABILITY",
            Self::Noop(_) => "NOOP",
            Self::Unauthenticate => "UNAUTHENTICATE",
            Self::HaveSpace(..) => "HAVESPACE",
            Self::PutScript(..) => "PUTSCRIPT",
            Self::ListScripts => "LISTSCRIPTS",
            Self::SetActive(_) => "SETACTIVE",
            Self::GetScript(_) => "GETSCRIPT",
            Self::DeleteScript(_) => "DELETESCRIPT",
            Self::RenameScript(..) => "RENAMESCRIPT",
            Self::CheckScript(_) => "CHECKSCRIPT",
        })
    }
}

impl Command {
    /// Reads a command. Returns `None` if it is unknown or has wrong arguments.
    pub fn parse(arguments: Vec<Argument>) -> Option<Self> {
        let mut arguments = arguments.into_iter();
        let Argument::Word(name) = arguments.next()? else { return None };
        let rest: Vec<Argument> = arguments.collect();
        Some(match (name.to_ascii_uppercase().as_str(), &rest[..]) {
            ("AUTHENTICATE", [mechanism]) => {
                Self::Authenticate { mechanism: text(mechanism)?, initial_response: None }
            }
            ("AUTHENTICATE", [mechanism, initial]) => {
                Self::Authenticate { mechanism: text(mechanism)?, initial_response: Some(octets(initial)?) }
            }
            ("STARTTLS", []) => Self::StartTls,
            ("LOGOUT", []) => Self::Logout,
            ("CAPABILITY", []) => Self::Capability,
            ("NOOP", []) => Self::Noop(None),
            ("NOOP", [tag]) => Self::Noop(Some(text(tag)?)),
            ("UNAUTHENTICATE", []) => Self::Unauthenticate,
            ("HAVESPACE", [name, Argument::Word(number)]) => {
                Self::HaveSpace(text(name)?, number.parse().ok()?)
            }
            ("PUTSCRIPT", [name, script]) => Self::PutScript(text(name)?, octets(script)),
            ("LISTSCRIPTS", []) => Self::ListScripts,
            ("SETACTIVE", [name]) => Self::SetActive(text(name)?),
            ("GETSCRIPT", [name]) => Self::GetScript(text(name)?),
            ("DELETESCRIPT", [name]) => Self::DeleteScript(text(name)?),
            ("RENAMESCRIPT", [old, new]) => Self::RenameScript(text(old)?, text(new)?),
            ("CHECKSCRIPT", [script]) => Self::CheckScript(octets(script)),
            _ => return None,
        })
    }
}

fn octets(argument: &Argument) -> Option<Vec<u8>> {
    match argument {
        Argument::Text(text) => Some(text.clone()),
        Argument::Word(_) | Argument::TooLong => None,
    }
}

fn text(argument: &Argument) -> Option<String> {
    octets(argument).and_then(|octets| String::from_utf8(octets).ok())
}
