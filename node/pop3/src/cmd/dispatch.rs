//! Dispatches commands by state; a command in the wrong state is an error (RFC 1939 §3).

use bytes::BytesMut;

use super::{auth, capa, dele, list, noop, pass, quit, retr, rset, stat, stls, user};
use crate::codec::{Command, Line, err};
use crate::maildrop::NoMessage;
use crate::session::{ListingKind, Session, State, Step};

impl Session {
    /// Processes one line. If this returns [`Step::LogIn`] or [`Step::Update`], the driver must report the
    /// result of that step before it passes another line.
    pub fn handle(&mut self, line: &Line, output: &mut BytesMut) -> Step {
        let Line::Complete(line) = line else {
            self.cancel_auth();
            return self.error("line too long", output);
        };
        if matches!(self.state, State::Authenticating(_)) {
            return auth::respond(self, line, output);
        }
        match Command::parse(line) {
            Ok(command) => run(self, command, output),
            Err(error) => self.error(error, output),
        }
    }

    /// Cancels a SASL exchange, if one is in progress.
    fn cancel_auth(&mut self) {
        if matches!(self.state, State::Authenticating(_)) {
            self.state = State::Authorization { user: None };
        }
    }
}

/// Runs one command.
fn run(session: &mut Session, command: Command<'_>, output: &mut BytesMut) -> Step {
    match (command, &session.state) {
        (Command::Capa, _) => capa::capa(session, output),
        (Command::Quit, _) => quit::quit(session, output),
        (_, State::Authorization { .. }) => authorize(session, command, output),
        _ => transact(session, command, output).unwrap_or_else(|error| {
            err(output, None, error);
            Step::Continue
        }),
    }
}

/// Runs a command in the AUTHORIZATION state.
fn authorize(session: &mut Session, command: Command<'_>, output: &mut BytesMut) -> Step {
    match command {
        Command::Mechanisms => auth::mechanisms(session, output),
        Command::Auth { mechanism, initial_response } => {
            auth::auth(session, mechanism, initial_response, output)
        }
        Command::Stls => stls::stls(session, output),
        Command::User(name) => user::user(session, name, output),
        Command::Pass(password) => pass::pass(session, password, output),
        _ => session.error("log in first", output),
    }
}

/// Runs a command in the TRANSACTION state.
fn transact(session: &mut Session, command: Command<'_>, output: &mut BytesMut) -> Result<Step, NoMessage> {
    let State::Transaction(maildrop) = &mut session.state else {
        return Ok(session.error("command not possible now", output));
    };
    match command {
        Command::Dele(message) => dele::dele(maildrop, message, output),
        Command::List(message) => list::list(maildrop, ListingKind::Sizes, message, output),
        Command::Uidl(message) => list::list(maildrop, ListingKind::UniqueIds, message, output),
        Command::Retr(message) => retr::retr(maildrop, message, None),
        Command::Top { message, lines } => retr::retr(maildrop, message, Some(lines)),
        Command::Stat => Ok(stat::stat(maildrop, output)),
        Command::Rset => Ok(rset::rset(maildrop, output)),
        Command::Noop => Ok(noop::noop(output)),
        _ => Ok(session.error("you are logged in already", output)),
    }
}
