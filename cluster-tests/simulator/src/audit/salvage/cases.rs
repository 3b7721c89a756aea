//! A run with salvages: one load, and then several cases of damage, each in a copy of the same data folder.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rand::SeedableRng;
use rand::rngs::StdRng;

use super::causes::{may_cost_commits, read_files};
use super::census::{Census, read_addresses, read_folders, readers};
use super::comparison::{Breach, Differences, NEW_MAIL, compare};
use super::list::{Cover, List};
use super::refusal::check_refusal;
use super::steps::{self, SUCCESSOR};
use crate::audit::verdict::step;
use crate::audit::{calendars, copies, operator, stores};
use crate::faults::{Harm, damage_store, halt_server};
use crate::installation::{DATA, PASSWORD};
use crate::load::{ACCOUNTS, Company};
use crate::plan::{Fault, Plan};

/// Below the machine's folder: the data folder before any damage, and the result of a salvage.
const SOUND: &str = "sound";
const SALVAGED: &str = "var/lib/sterna.new";
const START_TIMEOUT: Duration = Duration::from_secs(60);
const STEP_TIMEOUT: Duration = Duration::from_secs(400);
const STATUS_FAILED: i32 = 1;
const STATUS_LOSSES: i32 = 3;

/// The server before any damage.
struct Original {
    census: Census,
    /// The ids of the messages that wait in the queue.
    scheduled: Vec<String>,
    /// A power loss can tear the log's last record. Without `log.end`, nothing shows that it was never confirmed.
    has_torn_file: bool,
}

/// Lets the load act, and then carries out each fault of the plan as a case. The cases are independent, so all of them
/// run, and the first breach is the finding.
pub(crate) async fn audit_salvages(company: &Company, plan: &Plan) {
    let original = step(company, "I1: a sound server cannot be read", prepare(company, plan.length)).await;
    let it = &company.it;
    let mut first = None;
    for fault in &plan.faults {
        it.world.count(format!("fault: {}", fault.kind.name()));
        if let Err((rule, evidence)) = run_case(company, fault, &original).await {
            it.world.count(format!("breach: {rule}"));
            it.tell("auditor", format!("{rule}: {evidence}"));
            first.get_or_insert((rule, format!("after fault {}: {evidence}", fault.number)));
        }
    }
    if let Some((rule, evidence)) = first {
        it.world.fail(rule, "", evidence);
    }
}

/// Ends the load, checks the server against the ledger, and halts it right after a last confirmation.
async fn prepare(company: &Company, length: Duration) -> Result<Original> {
    let it = &company.it;
    let node = &it.nodes[0];
    let mut scheduled = vec![steps::schedule(company).await?];
    it.world.sleep(length).await;
    company.close().await;
    scheduled.push(steps::schedule(company).await?);
    calendars::check_objects(company, node).await?;
    steps::drain_queue(company, &scheduled).await?;
    operator::empty_quarantine(company, node).await?;
    steps::send(company, &[ACCOUNTS[0].into()], "suspect", "For the quarantine.\r\n").await?;
    steps::drain_queue(company, &scheduled).await?;
    stores::check_features(company, node).await?;
    stores::check_revocations(company).await;
    let mut census = Census::take(company, &readers(company), &Census::default()).await?;
    copies::check(company, &census.mail());

    let probe = ACCOUNTS[4];
    let imap = it.imap(node, probe, PASSWORD).await?;
    imap.append("INBOX", &steps::compose(probe, "last", "The last commit.\r\n")).await?;
    census.folders.insert(probe.into(), read_folders(&imap, &[]).await?);
    let has_torn_file = halt_server(it, &mut it.world.random()).await?;
    fs::rename(it.path(node, DATA), it.path(node, SOUND))?;
    Ok(Original { census, scheduled, has_torn_file })
}

async fn run_case(company: &Company, fault: &Fault, original: &Original) -> Result<(), Breach> {
    let it = &company.it;
    let node = &it.nodes[0];
    let refused = async {
        put_back_sound_folder(company)?;
        check_refusal(it, &mut StdRng::seed_from_u64(!fault.seed)).await
    };
    refused.await.map_err(|error| ("I14: a damaged manifest is not refused", format!("{error:#}")))?;
    let salvaged = it.within(STEP_TIMEOUT, damage_and_salvage(company, fault, original)).await;
    let (harm, list) = salvaged.map_err(|error| ("I14: a salvage fails", format!("{error:#}")))?;
    let Some(mut list) = list else {
        it.world.count("salvage: refused, as no account is left");
        return Ok(());
    };
    list.losses.iter().for_each(|loss| it.tell("salvage", format!("{}: {}", loss.kind, loss.text)));
    it.release(node);
    let after = it.within(STEP_TIMEOUT, resume(company, &mut list, original)).await;
    it.hold(node);
    it.world.kill(node.machine);
    let after = after.map_err(|error| ("I14: a salvaged server does not work", format!("{error:#}")))?;
    let differences = compare(&original.census, &after, &company.ledger())?;
    let letters = original.census.folders.values().flatten().flat_map(|folder| &folder.letters);
    letters.for_each(|_| it.world.count("audit: messages before a salvage"));
    judge(company, &harm, &list, &differences)
}

fn put_back_sound_folder(company: &Company) -> Result<()> {
    let it = &company.it;
    let node = &it.nodes[0];
    it.wipe(node);
    let copy = Command::new("cp").arg("-a").arg(it.path(node, SOUND)).arg(it.path(node, DATA)).status();
    ensure!(copy?.success(), "cannot copy the data folder");
    Ok(())
}

/// Leaves the salvaged folder in the place of the data folder. Returns no list if the command has refused to write one.
async fn damage_and_salvage(
    company: &Company,
    fault: &Fault,
    original: &Original,
) -> Result<(Harm, Option<List>)> {
    let it = &company.it;
    let node = &it.nodes[0];
    put_back_sound_folder(company)?;
    let data = it.path(node, DATA);
    let harm = damage_store(it, fault)?;
    let damaged = read_files(&data)?;
    let salvage = async |flags: &str| {
        it.world.wait_for(it.start(node, &format!("sterna salvage --to /{SALVAGED}{flags}"))).await
    };
    let (mut status, mut line) = salvage("").await;
    let has_asked = status == STATUS_FAILED && line.contains("--keep-access");
    if has_asked {
        ensure!(harm.has_hit_records || harm.has_hit_bounds, "it asks about access without a cause");
        it.world.count("salvage: asks about access");
        (status, line) = salvage(" --lock-accounts").await;
    }
    ensure!(read_files(&data)? == damaged, "the original has changed");
    if status == STATUS_FAILED
        && harm.has_hit_records
        && harm.has_more_than_flips
        && line.contains("no domain")
    {
        it.tell("salvage", line);
        return Ok((harm, None));
    }
    ensure!(status == 0 || status == STATUS_LOSSES, "status {status}: {line}");
    let list: List = serde_json::from_slice(&fs::read(it.path(node, SALVAGED).join("salvage.json"))?)?;
    ensure!((status == 0) == list.losses.is_empty(), "status {status} with {} losses", list.losses.len());
    let has = |kind: &str| list.losses.iter().any(|loss| loss.kind == kind);
    let may_look_lost = original.has_torn_file && harm.has_lost_log_end;
    let has_cause = (harm.has_hit_records || may_look_lost)
        && may_cost_commits(&read_files(&it.path(node, SOUND))?, &damaged);
    ensure!(has_cause || !has("commits"), "it lists `commits` without a cause");
    ensure!(harm.has_hit_bounds || !has("unverified"), "it lists `unverified` without a cause");
    fs::remove_dir_all(&data)?;
    fs::rename(it.path(node, SALVAGED), &data)?;
    Ok((harm, Some(list)))
}

/// Follows the list, sends new mail, and reads the server. New mail comes first, since it must overwrite nothing.
async fn resume(company: &Company, list: &mut List, original: &Original) -> Result<Census> {
    let it = &company.it;
    let started = it.retry(START_TIMEOUT, async || it.check_health().await).await;
    started.with_context(|| format!("start: {:?}", it.nodes[0].failure.borrow()))?;
    let mut readers = readers(company);
    steps::follow_list(company, list, &original.census, &readers).await?;
    steps::add_successor(company, &original.census).await?;
    readers.push(SUCCESSOR.into());
    let addresses = read_addresses(company).await?;
    readers.retain(|reader| addresses.values().any(|address| address == reader));
    steps::send(company, &readers, "new", NEW_MAIL).await?;
    steps::drain_queue(company, &original.scheduled).await?;
    let mut census = Census::take(company, &readers, &original.census).await?;
    ensure!(census.folders.contains_key(SUCCESSOR), "a new account cannot log in");
    census.facts.retain(|_, (subject, _)| subject.owner != SUCCESSOR);
    steps::verify_bodies(company).await?;
    Ok(census)
}

/// Checks that the list covers each difference, and that the damage explains them. Counts how exact the list is.
fn judge(company: &Company, harm: &Harm, list: &List, differences: &Differences) -> Result<(), Breach> {
    let world = &company.it.world;
    let mut needed = None;
    let mut unlisted = None;
    for (subject, description) in differences {
        let Some(cover) = list.cover(subject) else {
            company.it.tell("auditor", format!("not listed: {description}"));
            unlisted.get_or_insert(description);
            continue;
        };
        let how = match cover {
            Cover::Narrow => "named by the list",
            Cover::Table => "covered only by `records` of all accounts",
            Cover::Everything => "covered only by `commits` or `unverified`",
        };
        company.it.tell("auditor", format!("{how}: {description}"));
        world.count(format!("difference {how}: {}", subject.class));
        needed = needed.max(Some(cover));
    }
    if let Some(description) = unlisted {
        return Err(("I14: a salvage does not list a loss", description.clone()));
    }
    let lost = differences.iter().find(|(subject, _)| !(harm.has_hit_bounds && list.withdraws(subject)));
    if let Some((_, description)) = lost.filter(|_| !harm.has_hit_records) {
        return Err(("I14: a salvage loses what is not damaged", description.clone()));
    }
    let kinds: BTreeSet<_> = list.losses.iter().map(|loss| loss.kind.as_str()).collect();
    let broadest = list.losses.iter().map(|loss| loss.breadth()).max();
    kinds.into_iter().for_each(|kind| world.count(format!("salvage with an entry: {kind}")));
    let breadth = match broadest {
        None => "complete",
        Some(Cover::Narrow) => "narrow list",
        Some(Cover::Table) => "`records` of all accounts",
        Some(Cover::Everything) => "`commits` or `unverified`",
    };
    let need = match needed {
        None => "nothing differs",
        _ if needed < broadest => "the narrower entries cover all",
        _ => "needed",
    };
    world.count(format!("salvage: {breadth}; {need}"));
    if !harm.has_more_than_flips && broadest.is_some() {
        world.count("salvage with losses after flipped bits alone");
    }
    Ok(())
}
