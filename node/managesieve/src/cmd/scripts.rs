//! The commands on scripts (RFC 5804 §2.5 to §2.12), and their replies.

use bytes::BytesMut;
use sterna_gateway_sieve::SIEVE_SCRIPT_OCTETS;

use crate::codec::{ResponseCode, literal, no, ok, quoted};
use crate::session::{ScriptRequest, ScriptResult, Session, State};

impl Session {
    /// Reports the result of `Step::Scripts`, and writes the reply.
    pub fn answer(&mut self, result: ScriptResult, output: &mut BytesMut) {
        if let State::Working(request) = std::mem::replace(&mut self.state, State::Authenticated) {
            answer(&request, result, output);
        }
    }
}

/// Returns the request for HAVESPACE. If a script of that size would be too long, writes the error and
/// returns `None`.
pub(super) fn have_space(name: String, octets: u64, output: &mut BytesMut) -> Option<ScriptRequest> {
    if octets > SIEVE_SCRIPT_OCTETS as u64 {
        too_long(output);
        return None;
    }
    Some(ScriptRequest::CheckSpace(name))
}

/// Returns the text of a script for PUTSCRIPT or CHECKSCRIPT. If it is too long or not UTF-8, writes the
/// error and returns `None`.
pub(super) fn text(script: Option<Vec<u8>>, output: &mut BytesMut) -> Option<String> {
    let Some(script) = script else {
        too_long(output);
        return None;
    };
    let Ok(text) = String::from_utf8(script) else {
        no(None, "the script is not encoded in UTF-8", output);
        return None;
    };
    Some(text)
}

fn too_long(output: &mut BytesMut) {
    let text = format!("a script has at most {SIEVE_SCRIPT_OCTETS} octets");
    no(Some(ResponseCode::MaxSize), &text, output);
}

/// Writes the reply to a request.
fn answer(request: &ScriptRequest, result: ScriptResult, output: &mut BytesMut) {
    match result {
        ScriptResult::Done if matches!(request, ScriptRequest::Check(_)) => ok("the script is valid", output),
        ScriptResult::Done => ok("done", output),
        ScriptResult::Listed(scripts) => {
            for script in scripts {
                quoted(&script.name, output);
                output.extend_from_slice(if script.is_active { b" ACTIVE\r\n" } else { b"\r\n" });
            }
            ok("done", output);
        }
        ScriptResult::Text(text) => {
            literal(&text, output);
            output.extend_from_slice(b"\r\n");
            ok("done", output);
        }
        ScriptResult::Missing => no(Some(ResponseCode::NonExistent), "there is no such script", output),
        ScriptResult::Exists => {
            no(Some(ResponseCode::AlreadyExists), "there is such a script already", output)
        }
        ScriptResult::Active => no(Some(ResponseCode::Active), "the script is active", output),
        ScriptResult::TooMany => no(Some(ResponseCode::MaxScripts), "there are too many scripts", output),
        ScriptResult::Invalid(reason) => no(None, &reason, output),
        ScriptResult::Unavailable => {
            tracing::debug!(?request, "managesieve request failed");
            no(Some(ResponseCode::TryLater), "scripts are not available, try again later", output);
        }
    }
}
