//! Dispatches commands by state: commands on scripts need a login (RFC 5804 §2).

use bytes::BytesMut;

use super::{authenticate, capability, scripts};
use crate::codec::{Argument, Command, DecodeError, bye, ok};
use crate::session::{ScriptRequest, Session, State, Step};

impl Session {
    /// Processes one command.
    pub fn handle(&mut self, input: Result<Vec<Argument>, DecodeError>, output: &mut BytesMut) -> Step {
        let arguments = match input {
            Ok(arguments) => arguments,
            Err(DecodeError::LineTooLong) => {
                bye("line too long", output);
                return Step::Close;
            }
            Err(error @ DecodeError::Syntax) => return self.error(&error.to_string(), output),
        };
        if matches!(self.state, State::Authenticating(_)) {
            return authenticate::respond(self, &arguments, output);
        }
        match Command::parse(arguments) {
            Some(command) => run(self, command, output),
            None => self.error("unknown command or wrong arguments", output),
        }
    }
}

/// Runs one command.
fn run(session: &mut Session, command: Command, output: &mut BytesMut) -> Step {
    match command {
        Command::Capability => capability::capabilities(session, output),
        Command::Noop(tag) => noop(tag.as_deref(), output),
        Command::Logout => {
            ok("goodbye", output);
            return Step::Close;
        }
        command if matches!(session.state, State::Authenticated) => {
            return with_login(session, command, output);
        }
        Command::StartTls if session.may_start_tls() => {
            ok("begin TLS negotiation", output);
            return Step::StartTls;
        }
        Command::StartTls => return session.error("TLS is active or not available", output),
        Command::Authenticate { mechanism, initial_response } => {
            return authenticate::authenticate(session, &mechanism, initial_response.as_deref(), output);
        }
        _ => return session.error("log in first", output),
    }
    Step::Continue
}

/// `NOOP [text]` (RFC 5804 §2.13): returns the text as response code TAG.
fn noop(tag: Option<&str>, output: &mut BytesMut) {
    match tag {
        None => ok("done", output),
        Some(tag) => {
            output.extend_from_slice(b"OK (TAG ");
            crate::codec::quoted(tag, output);
            output.extend_from_slice(b") \"done\"\r\n");
        }
    }
}

fn with_login(session: &mut Session, command: Command, output: &mut BytesMut) -> Step {
    let request = match command {
        Command::Unauthenticate => {
            session.state = State::NotAuthenticated;
            ok("logged out", output);
            return Step::Unauthenticate;
        }
        Command::ListScripts => Some(ScriptRequest::List),
        Command::GetScript(name) => Some(ScriptRequest::Read(name)),
        Command::SetActive(name) => Some(ScriptRequest::Activate(Some(name).filter(|name| !name.is_empty()))),
        Command::DeleteScript(name) => Some(ScriptRequest::Delete(name)),
        Command::RenameScript(old, new) => Some(ScriptRequest::Rename(old, new)),
        Command::HaveSpace(name, octets) => scripts::have_space(name, octets, output),
        Command::PutScript(name, script) => {
            scripts::text(script, output).map(|text| ScriptRequest::Store(name, text))
        }
        Command::CheckScript(script) => scripts::text(script, output).map(ScriptRequest::Check),
        _ => return session.error("you are logged in already", output),
    };
    match request {
        None => Step::Continue,
        Some(request) => {
            session.state = State::Working(request.clone());
            Step::Scripts(request)
        }
    }
}
