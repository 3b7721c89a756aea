//! Reads a password from a file that an administrator has written.

use std::io;
use std::path::Path;

use sterna_storage_types::{Secret, boxed};
use tokio::io::AsyncReadExt;

use crate::password::PASSWORD_OCTETS;

/// Returns the password in the file. The file must contain only the password and an optional line ending.
#[boxed]
pub async fn read(path: &Path) -> io::Result<Secret<String>> {
    let file = tokio::fs::File::open(path).await?;
    let mut text = String::new();
    let max = PASSWORD_OCTETS;
    file.take(max as u64 + 3).read_to_string(&mut text).await?;
    let text = Secret::new(text);
    let password = text.expose().strip_suffix('\n').unwrap_or(text.expose());
    let password = password.strip_suffix('\r').unwrap_or(password);
    let problem = match password {
        "" => "the file is empty".to_owned(),
        text if text.len() > max => format!("the password is longer than {max} octets"),
        text if text.contains(['\n', '\0']) => "the file must contain the password only".to_owned(),
        text => return Ok(Secret::new(text.to_owned())),
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, problem))
}
