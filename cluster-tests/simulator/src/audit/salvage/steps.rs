//! What the manual asks of an operator after a salvage, and the mail that is sent before and after it.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::census::{Census, read_addresses, text};
use super::list::List;
use crate::audit::damage::is_leak;
use crate::installation::PASSWORD;
use crate::load::{ACCOUNTS, Company};

const QUEUE_TIMEOUT: Duration = Duration::from_secs(120);
const DOMAINS: [&str; 2] = ["one.example", "two.example"];
/// An account that is created after the salvage.
pub(super) const SUCCESSOR: &str = "successor@one.example";

async fn call(company: &Company, request: &str, body: Value) -> Result<Value> {
    company.it.call(&company.it.nodes[0], request, body).await.context(request.to_owned())
}

/// Enables the listed domains and accounts, and gives them their addresses back, and the `readers` their passwords. The
/// list then has the former names.
pub(super) async fn follow_list(
    company: &Company,
    list: &mut List,
    before: &Census,
    readers: &[String],
) -> Result<()> {
    let domains = company.it.list(&company.it.nodes[0], "/domains").await?;
    // Each name in the new folder, with its former one.
    let mut names = Vec::new();
    for name in DOMAINS.into_iter().filter(|name| domains.iter().all(|row| row["name"] != *name)) {
        call(company, "POST /domains", json!({"name": name})).await?;
        // Nothing shows which of the domains without a name it was.
        let nameless = domains.iter().map(|row| text(row, "name")).filter(|it| it.ends_with(".invalid"));
        names.extend(nameless.map(|it| (it, name.to_owned())));
    }
    for loss in list.losses.iter().filter(|loss| loss.kind == "domain_rebuilt") {
        let name = loss.account.as_deref().context("no domain")?;
        call(company, &format!("PATCH /domains/{name}"), json!({"enabled": true})).await?;
    }
    for (id, address) in read_addresses(company).await? {
        let Some(former) = before.addresses.get(&id) else { continue };
        let is_listed = |kind: &str| {
            list.losses.iter().any(|it| it.kind == kind && it.account.as_ref() == Some(&address))
        };
        if is_listed("account_rebuilt") || is_listed("account_locked") {
            // Leavers are enabled too, since a suspension would hide a password or an app password that has returned.
            let change = match readers.contains(former) {
                true => json!({"password": PASSWORD, "enabled": true}),
                false => json!({"enabled": true}),
            };
            call(company, &format!("PATCH /accounts/{address}"), change).await?;
        }
        if address != *former {
            ensure!(
                is_listed("account_rebuilt") || address.ends_with(".invalid"),
                "{former} is now {address}"
            );
            call(company, &format!("POST /accounts/{address}/rename"), json!({"address": former})).await?;
            names.push((address, former.clone()));
        }
    }
    names.iter().for_each(|(name, former)| list.add_former_name(name, former));
    Ok(())
}

/// Creates an account, which must get a new id.
pub(super) async fn add_successor(company: &Company, before: &Census) -> Result<()> {
    let created = company.create_again(&company.it.nodes[0], SUCCESSOR).await.context(SUCCESSOR)?;
    let id = created["id"].as_u64().context("no id")?;
    ensure!(!before.addresses.contains_key(&id), "a new account gets the id of {}", before.addresses[&id]);
    Ok(())
}

pub(super) async fn verify_bodies(company: &Company) -> Result<()> {
    let result = call(company, "POST /bodies/verify?read=true", Value::Null).await?;
    let mut problems = result["problems"].as_array().into_iter().flatten().filter_map(Value::as_str);
    problems.find(|problem| !is_leak(problem)).map_or(Ok(()), |problem| Err(anyhow::anyhow!("{problem}")))
}

pub(super) fn compose(from: &str, subject: &str, body: &str) -> String {
    format!(
        "From: <{from}>\r\nTo: <all@one.example>\r\nSubject: {subject}\r\nMessage-ID: <{subject}@remote.example>\r\n\
         Date: Fri, 01 Jan 2027 12:00:00 +0000\r\n\r\n{body}"
    )
}

/// Sends a message from outside.
pub(super) async fn send(company: &Company, recipients: &[String], subject: &str, body: &str) -> Result<()> {
    let smtp = company.it.smtp(&company.it.nodes[0], 25).await?;
    smtp.command("MAIL FROM:<sam@remote.example>").await?;
    for recipient in recipients {
        smtp.command(&format!("RCPT TO:<{recipient}>")).await.context(recipient.clone())?;
    }
    smtp.data(&compose("sam@remote.example", subject, body)).await.map(drop)
}

/// Submits a message that stays in the queue for the whole run. Returns its id.
pub(super) async fn schedule(company: &Company) -> Result<String> {
    let ann = ACCOUNTS[0];
    let smtp = company.it.smtp(&company.it.nodes[0], 587).await?;
    smtp.log_in(ann, PASSWORD).await?;
    smtp.command(&format!("MAIL FROM:<{ann}> HOLDFOR=86400")).await?;
    smtp.command("RCPT TO:<eve@remote.example>").await?;
    let reply = smtp.data(&compose(ann, "tomorrow", "Later.\r\n")).await?;
    Ok(reply.rsplit(' ').next().unwrap_or_default().into())
}

/// Waits until the queue has only the scheduled messages, and mail on hold.
pub(super) async fn drain_queue(company: &Company, scheduled: &[String]) -> Result<()> {
    let it = &company.it;
    let is_drained = async || {
        let queue = it.list(&it.nodes[0], "/queue").await?;
        let left =
            queue.iter().find(|entry| entry["state"] != "held" && !scheduled.contains(&text(entry, "id")));
        left.map_or(Ok(()), |entry| Err(anyhow::anyhow!("the queue has {entry}")))
    };
    it.retry(QUEUE_TIMEOUT, is_drained).await
}
