//! A voter with much metadata: its size on disk, a backup after one new message, and its copy to a new voter.

use std::fs;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use sterna_cluster_tests::cluster::{add, join_command, node};
use sterna_cluster_tests::host::wait_within;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer};

use super::load::{PATIENCE, checking, imap, record, send, smtp};
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::workers::run_workers;
use crate::scenarios::BenchContext;
use crate::server::{address, create_users};

const USERS: usize = 32;
/// Messages that are delivered to each user. Their log is so long that a new voter needs a snapshot.
const DELIVERED_EACH: usize = 1_000;
const DELIVERED: usize = USERS * DELIVERED_EACH;
/// Size of a message that fills the log, and the octets that it adds there after compression.
const FILLER_OCTETS: usize = 250_000;
const FILLER_LOG_OCTETS: usize = FILLER_OCTETS * 3 / 4;

pub(crate) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let scale = if context.options.is_quick { 16 } else { 1 };
    let folder = tempfile::tempdir_in(&context.options.folder)?;
    let (mut options, _names) = checking();
    options.log_filter = Some("warn,sterna_storage_transfer=info".into());
    options.settings += &format!(
        "[trace]\ndays = 0\n[search]\nindex = false\n[bodies]\nfolder = {:?}\nsegment_age_seconds = 1\n\
         [backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\noctets_per_second = 0\n",
        folder.path().join("bodies"),
        folder.path().join("backup")
    );
    let mut leader = node(&options);
    leader.cli(&["cluster", "init"]);
    leader.run();
    leader.cli(&["domain", "add", DOMAIN]);
    create_users(&leader, USERS)?;
    send(context, 0..USERS, DELIVERED_EACH, |_| smtp(&leader))?;
    context.settle_processes(&[leader.pid()]);
    record(context, "metadata-plain", back_up(&leader, "octets")? / DELIVERED as f64);

    // The tables of a new voter hold nothing that compaction has yet to remove.
    let voter = join(&leader, &options);
    add(&leader, 2);
    record(context, "metadata-disk", received_octets(&voter) as f64 / DELIVERED as f64);
    leader.cli(&["cluster", "remove", "--yes", "2"]);
    drop(voter);

    let for_million = 1_000_000 / scale / DELIVERED + 1;
    copy_inboxes(&leader, 1..for_million)?;
    context.settle_processes(&[leader.pid()]);
    let million_octets = back_up(&leader, "octets")?;
    send(context, 0..1, 1, |_| smtp(&leader))?;
    record(context, "backup-read", 100.0 * back_up(&leader, "read_octets")? / million_octets);

    let octets_each = million_octets / for_million as f64;
    let copies = (5e9 / scale as f64 / octets_each).ceil();
    copy_inboxes(&leader, for_million..copies as usize)?;
    context.settle_processes(&[leader.pid()]);
    let seconds = rebuild(context, &leader, join(&leader, &options), scale)?;
    record(context, "rebuild", copies * octets_each / 1e6 / seconds);
    Ok(())
}

/// Makes `voter` a voter, but kills it during the copy, and writes 3 GB of log before its restart. Returns the
/// seconds of the copy.
fn rebuild(
    context: &BenchContext<'_>,
    leader: &TestServer,
    mut voter: TestServer,
    scale: usize,
) -> Result<f64> {
    let began = Instant::now();
    let mut adding = leader.command(&["cluster", "add", "3"]);
    // The command ends before the copy does, and is repeated below.
    std::thread::spawn(move || run(&mut adding));
    wait_within(PATIENCE, "a part of the copy", || {
        (received_octets(&voter) > 400_000_000 / scale as u64).then_some(())
    });
    voter.kill();
    let before_kill = began.elapsed();
    let progress = voter.data().join("groups/mail/tree-1/receiving");
    // The id of the transfer follows a checksum and a version.
    let transfer = || fs::read(&progress).ok().and_then(|file| file.get(5..13).map(<[u8]>::to_vec));
    let interrupted = transfer().context("no transfer has begun")?;
    fill_log(context, leader, 3_000_000_000 / scale)?;

    let restarted = Instant::now();
    voter.launch();
    wait_within(PATIENCE, "the copy", || (!voter.data().join("groups/mail/tree-0").exists()).then_some(()));
    let copied = Instant::now();
    add(leader, 3);
    record(context, "rebuild-log", copied.elapsed().as_secs_f64());
    ensure!(transfer() == Some(interrupted), "the copy has started over");
    Ok((before_kill + (copied - restarted)).as_secs_f64())
}

fn join(leader: &TestServer, options: &Options) -> TestServer {
    let mut voter = node(options);
    voter.cli(&join_command(leader, 1).iter().map(String::as_str).collect::<Vec<_>>());
    voter.run();
    voter
}

/// Returns the size of the tables that a node has received in its first snapshot.
fn received_octets(node: &TestServer) -> u64 {
    let tables = fs::read_dir(node.data().join("groups/mail/tree-1/tables")).into_iter().flatten().flatten();
    tables.filter_map(|table| table.metadata().ok()).map(|table| table.len()).sum()
}

/// Makes a backup, and returns a field of the line that the node logs about the metadata.
fn back_up(node: &TestServer, field: &str) -> Result<f64> {
    ensure!(node.command(&["backup", "run"]).output()?.status.success(), "the backup has failed");
    let log = node.log();
    let line = log.lines().rfind(|line| line.contains("metadata copied")).context("no backup in the log")?;
    let value = line.split(' ').find_map(|word| word.strip_prefix(field)?.strip_prefix('='));
    Ok(value.context("a field is missing")?.parse()?)
}

/// Copies each user's INBOX into a new mailbox for each of these numbers.
fn copy_inboxes(node: &TestServer, numbers: std::ops::Range<usize>) -> Result<()> {
    const CLIENTS: usize = 2;
    let copy = |user| -> Result<()> {
        let mut session = imap(node, user)?;
        session.select("INBOX")?;
        numbers.clone().try_for_each(|number| {
            session.command(&format!("CREATE Copy{number}"))?;
            session.command(&format!("COPY 1:{DELIVERED_EACH} Copy{number}"))
        })
    };
    run_workers(vec![(); CLIENTS], |first, ()| (first..USERS).step_by(CLIENTS).try_for_each(copy)).map(drop)
}

fn fill_log(context: &BenchContext<'_>, node: &TestServer, octets: usize) -> Result<()> {
    const CLIENTS: usize = 8;
    let library = context.library;
    let fill = |user, ()| {
        let to = address(user);
        let mut message = Vec::new();
        let spec = MessageSpec { kind: Kind::Attachment, octets: FILLER_OCTETS, to: &to, number: 0 };
        library.write(&spec, &mut random(0), &mut message);
        let mut sender = smtp(node)?;
        (0..octets / FILLER_LOG_OCTETS / CLIENTS)
            .try_for_each(|_| sender.send(std::slice::from_ref(&to), &message))
    };
    run_workers(vec![(); CLIENTS], fill).map(drop)
}
