//! Client side of AUTH (RFC 4954 §4) with the mechanisms PLAIN (RFC 4616) and LOGIN.

use sterna_gateway_login::sasl::encode_line;
use sterna_storage_types::Secret;

use super::Extensions;

/// Maximum length of an AUTH command to another server, in octets with CRLF (RFC 5321 §4.5.3.1.4). If the
/// command would be longer, the initial response is sent in a line of its own.
const OUTBOUND_COMMAND_OCTETS: usize = 512;

/// Credentials for a login at another server.
#[derive(Debug, Clone)]
pub struct ClientCredentials {
    /// Login name.
    pub login: String,
    /// Password.
    pub password: Secret<String>,
}

/// A login in progress: the responses that are still to be sent.
#[derive(Clone)]
pub(super) struct ClientLogin {
    responses: std::vec::IntoIter<String>,
}

impl std::fmt::Debug for ClientLogin {
    /// Never shows the responses, because they contain the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClientLogin").field("responses", &self.responses.len()).finish()
    }
}

impl ClientLogin {
    /// Starts a login, and returns it with its first command. Returns `None` if the server offers neither
    /// PLAIN nor LOGIN.
    pub(super) fn start(credentials: &ClientCredentials, offers: &Extensions) -> Option<(Self, String)> {
        let login = &credentials.login;
        let password = credentials.password.expose();
        let line = |octets: &[u8]| format!("{}\r\n", encode_line(octets));
        let (command, responses) = if offers.auth_plain {
            let response = line(format!("\0{login}\0{password}").as_bytes());
            let command = format!("AUTH PLAIN {response}");
            match command.len() <= OUTBOUND_COMMAND_OCTETS {
                true => (command, vec![]),
                false => ("AUTH PLAIN\r\n".to_owned(), vec![response]),
            }
        } else if offers.auth_login {
            ("AUTH LOGIN\r\n".to_owned(), vec![line(login.as_bytes()), line(password.as_bytes())])
        } else {
            return None;
        };
        Some((Self { responses: responses.into_iter() }, command))
    }

    /// Returns the response to a challenge, or `None` if the mechanism has no further response.
    pub(super) fn respond(&mut self) -> Option<String> {
        self.responses.next()
    }
}
