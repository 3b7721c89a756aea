//! `sterna probe`: sends a message through running servers and reads it on each of them.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use sterna_storage_types::Address;

use super::client::Endpoint;
use super::environment::Person;
use super::mail;
use super::terminal::{Screen, duration};

/// Environment variable with the password. The password is not a command-line argument, because all local
/// users can see arguments.
const PASSWORD: &str = "STERNA_PROBE_PASSWORD";

/// Interval between two checks of INBOX.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `sterna probe`.
#[derive(Debug, clap::Args)]
pub struct ProbeArguments {
    /// Account that sends a message to itself. The variable STERNA_PROBE_PASSWORD contains its password
    pub account: Address,
    /// Server to which the message is submitted over TLS
    #[arg(long, value_name = "HOST:PORT")]
    pub submissions: String,
    /// Server from which the message is read by IMAP over TLS. Can be repeated
    #[arg(long, value_name = "HOST:PORT", required = true)]
    pub imaps: Vec<String>,
    /// Timeout for the whole probe
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    pub timeout: u64,
}

/// Sends a message, reads it on each server, and deletes it. Accepts any certificate, since a new server has
/// a self-signed one.
pub async fn probe(arguments: ProbeArguments) -> anyhow::Result<()> {
    let limit = Duration::from_secs(arguments.timeout);
    let result = tokio::time::timeout(limit, send_and_read(&arguments)).await;
    result.with_context(|| format!("timed out after {} seconds", arguments.timeout))?
}

async fn send_and_read(arguments: &ProbeArguments) -> anyhow::Result<()> {
    let password = std::env::var(PASSWORD).with_context(|| format!("the variable {PASSWORD} is not set"))?;
    let account = Person { name: "Probe", address: arguments.account.to_string(), password };
    let subject = format!("Probe {:016x}", rand::random::<u64>());
    let endpoint = |address: &String| Endpoint { address: address.clone(), authority: None };
    let screen = Screen::new();
    screen.title(format_args!("Sending to {}", arguments.submissions))?;
    mail::submit(&endpoint(&arguments.submissions), [&account, &account], &subject, screen).await?;
    for address in &arguments.imaps {
        screen.title(format_args!("Reading on {address}"))?;
        let begin = Instant::now();
        while let Err(error) = mail::fetch(&endpoint(address), &account, &subject, None).await {
            screen.line(format_args!("  {error:#}"))?;
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
        screen.line(format_args!("  read after {}", duration(begin.elapsed())))?;
    }
    mail::delete(&endpoint(&arguments.imaps[0]), &account, &subject).await
}
