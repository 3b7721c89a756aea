//! Shows the state after the set-up: the doctor's findings, the DNS records to publish, and the way to the console.

use std::io;
use std::time::Duration;

use serde_json::json;
use sterna_node_api::client::requests;
use sterna_node_config::{Config, cluster_key};
use sterna_node_operations::doctor::{State, order_check};
use sterna_storage_types::DomainName;
use tokio::time::Instant;

use super::report::Report;
use super::service::{Supervisor, foreground_command};
use crate::cli::api_commands::ApiCommands;
use crate::cli::commands::dns_records::dns_warning;

/// How long `sterna setup` waits for the first certificate. An order usually takes a few seconds.
///
/// Past the limit: the command warns, and goes on.
const SETUP_CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(45);
const SETUP_CERTIFICATE_INTERVAL: Duration = Duration::from_secs(1);

/// The state of the server's own certificate.
enum Certificate {
    Issued,
    Awaited,
    /// The authority's error, the fix, and the time of the next try.
    Failed(String),
}

async fn certificate(server: &ApiCommands, config: &Config) -> anyhow::Result<Certificate> {
    let findings = server.client.send(&requests::check_server(false)).await?;
    if findings.iter().any(|one| one.check.starts_with("certificate") && one.state == State::Ok) {
        return Ok(Certificate::Issued);
    }
    let names = config.acme.certificates(&config.public_names()).into_iter().next().unwrap_or_default();
    let check = order_check(&names).english;
    Ok(match findings.iter().find(|one| one.check == check && one.state == State::Problem) {
        Some(order) => Certificate::Failed(format!("The {check} has {}. To do: {}", order.text, order.cure)),
        None => Certificate::Awaited,
    })
}

/// Waits until the server has a certificate from the authority, so that the links work and the doctor sees it, or
/// until the order fails. A server that `was_running` is asked to repeat a failed order.
pub(super) async fn await_certificate(
    server: &ApiCommands,
    config: &Config,
    supervisor: Supervisor,
    was_running: bool,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut state = certificate(server, config).await?;
    let mut outdated = None;
    match &state {
        Certificate::Issued => return Ok(()),
        Certificate::Failed(failure) if was_running && supervisor.reload() => {
            outdated = Some(failure.clone())
        }
        _ => {}
    }
    report.output.say("Waiting for the certificate.")?;
    let deadline = Instant::now() + SETUP_CERTIFICATE_TIMEOUT;
    let cause = loop {
        let is_late = Instant::now() >= deadline;
        match state {
            Certificate::Issued => return Ok(()),
            Certificate::Failed(failure) if is_late || outdated.as_ref() != Some(&failure) => break failure,
            _ if is_late => {
                break format!(
                    "The order is under way: `sudo sterna doctor` and `{}` show its result",
                    supervisor.log_command()
                );
            }
            _ => {}
        }
        tokio::time::sleep(SETUP_CERTIFICATE_INTERVAL).await;
        state = certificate(server, config).await?;
    };
    Ok(report.warn(format!("the server has no certificate yet, so browsers warn at its links. {cause}"))?)
}

/// Runs the doctor, and prints the domain's records. Problems are no failure: the records cannot be published yet.
pub(super) async fn show_state(
    server: &ApiCommands,
    config: &Config,
    domain: &DomainName,
    report: &mut Report,
) -> anyhow::Result<()> {
    match Box::pin(server.check_now(config, std::slice::from_ref(domain))).await {
        Ok(findings) => {
            report.document["findings"] = json!(findings);
            report.output.say("\n`sterna doctor` finds:")?;
            if let Err(count) = server.say_findings(&findings) {
                report.output.say(format!("{count}."))?;
            }
        }
        Err(error) => report.warn(format!("the doctor cannot run: {error:#}"))?,
    }
    let records = server.advised_records(domain, false, None).await?;
    report.document["records"] =
        records.iter().filter(|record| !record.is_held()).map(|record| json!(record)).collect();
    report.document["dns_warning"] = json!(dns_warning(&records));
    if report.output.json {
        return Ok(());
    }
    report.output.say(format!("\nThe DNS records of {domain}:"))?;
    report.output.say("")?;
    server.say_records(&records, false)
}

/// Prints what the user does next. `login` says how the administrator logs in.
pub(super) fn show_next(
    server: &ApiCommands,
    config: &Config,
    login: Option<&str>,
    report: &mut Report,
) -> io::Result<()> {
    let console = match config.public.console && !config.public.https.is_empty() {
        true => config.public.mail_servers(&config.public_names()).url("/"),
        false => format!("{}/", server.client.base()),
    };
    report.document["console"] = json!(console);
    let webmail = config.public.webmail_link(&config.public_names());
    report.document["webmail"] = json!(webmail);
    let output = &report.output;
    output.say("\nThe server runs. Next:")?;
    output.say(match report.document["dns_warning"].as_str() {
        Some(warning) => format!("  1. Change no MX record yet: {warning}."),
        None => "  1. Publish the DNS records above. `sudo sterna doctor` checks them.".to_owned(),
    })?;
    output.say(format!("  2. Open the console: {console}"))?;
    if let Some(login) = login {
        output.say(format!("     {login}"))?;
    }
    output.say(
        "     An administrator's first login sets up a second factor: have an authenticator app ready.",
    )?;
    if let Some(webmail) = webmail {
        output.say(format!("     Users read their mail at {webmail}"))?;
    }
    output.say("  3. Give the backups a second place: see docs/operate/backup.md.")
}

/// Prints the recovery code of a new installation, as the last of the next steps.
pub(super) fn show_recovery_code(config: &Config, report: &mut Report) -> anyhow::Result<()> {
    let key = cluster_key::load(&config.server.data.join("cluster.key"))?;
    let code = cluster_key::encode(&key);
    report.document["recovery_code"] = json!(code.as_str());
    let output = &report.output;
    output.say(
        "  4. Store this recovery code away from this machine. Without it, no mail or backup can be read:",
    )?;
    output.say(format!("       {}", code.as_str()))?;
    Ok(output.say(format!(
        "     Then confirm that: sudo sterna config set backup.saved_key {}",
        key.fingerprint()
    ))?)
}

/// Says how the server is stopped and started without systemd. `process` is known if this run has started it.
pub(super) fn show_restart(process: Option<u32>, report: &mut Report) -> io::Result<()> {
    let command = foreground_command();
    report.document["process"] = json!(process);
    report.document["start_command"] = json!(command);
    let output = &report.output;
    output.say("\nsystemd does not run here, so nothing restarts the server.")?;
    if let Some(id) = process {
        let log = Supervisor::Absent.log_command();
        output.say(format!("It runs in the background: `{log}` shows its log, and `kill {id}` stops it."))?;
    }
    output.say("To start it next time, repeat this command. Or run it in the foreground, as root:")?;
    output.say(format!("  {command}"))
}
