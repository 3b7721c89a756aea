//! Sends whole messages to the MX, and reads folders other than INBOX.

use serde_json::Value;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Options, TestServer};

use super::mail::{self, command};
use super::many_accounts::QUICK_LOGINS;

/// Settings with which the server believes what this machine sends to port 25.
pub(crate) const OWN_MACHINE: &str = "[policy]\nunchecked_networks = [\"127.0.0.0/8\"]\n";

/// Returns the default options, with [`OWN_MACHINE`].
pub(crate) fn own_machine() -> Options {
    Options { settings: OWN_MACHINE.to_owned(), ..Options::default() }
}

/// Starts a server that checks mail from this machine too. `policy` continues the section `[policy]`. Unless it says
/// otherwise, the senders' domains need not exist in `names`.
pub(crate) fn checking_server(names: &NameServer, accounts: &[&str], policy: &str) -> TestServer {
    names.add_host_name([127, 0, 0, 1].into(), "client.example");
    names.add_address("client.example", [127, 0, 0, 1].into());
    let senders = if policy.contains("unknown_sender_score") { "" } else { "unknown_sender_score = 0\n" };
    let settings = format!("{QUICK_LOGINS}[policy]\nunchecked_networks = []\n{senders}{policy}");
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    TestServer::start_with(accounts, &options)
}

/// Sends a message whose lines end in CRLF, and returns its queue id.
pub(crate) fn send(server: &TestServer, sender: &str, recipients: &[&str], message: &str) -> String {
    let mut wire = mail::greet(server);
    wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
    for recipient in recipients {
        wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
    }
    wire.ask("DATA", "354");
    wire.send(message.as_bytes());
    let reply = wire.ask(".", "250").remove(0);
    reply.rsplit(' ').next().expect("an id").to_owned()
}

/// Returns the flags of each message in a folder, as FETCH shows them.
pub(crate) fn flags(server: &TestServer, account: &str, folder: &str) -> Vec<String> {
    let mut wire = mail::log_in(server, account);
    command(&mut wire, &format!("EXAMINE {folder}"));
    command(&mut wire, "UID FETCH 1:* FLAGS")
}

/// Runs a command with `--json`, and returns what it prints.
pub(crate) fn json(server: &TestServer, arguments: &[&str]) -> Value {
    serde_json::from_str(&server.cli(&[arguments, &["--json"]].concat()).stdout).expect("JSON")
}

/// Waits until the trace of a message has a step, and returns the whole trace as text.
pub(crate) fn trace_with(server: &TestServer, id: &str, step: &str) -> String {
    wait_for(&format!("{step} in the trace"), || {
        let output = server.command(&["trace", id]).output().expect("runs");
        let trace = String::from_utf8_lossy(&output.stdout).into_owned();
        trace.lines().any(|line| line.ends_with(&format!("  {step}"))).then_some(trace)
    })
}
