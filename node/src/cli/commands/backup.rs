//! `sterna backup`

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use parking_lot::Mutex;
use sterna_node_api::client::requests;
use sterna_node_api::{
    BackupQuery, FailedBackupView, RestoreQuery, RestoredMailboxView, StoredBackupView, VerifyBackupsQuery,
    moment,
};
use sterna_node_config::{Config, cluster_key, data_folder, trial};
use sterna_node_server::migrate::{
    CaughtUp, LostMail, RestoreOptions, RestoredInstallation, assist_restore, begin_trial,
    restore_all as restore_all_mail,
};
use sterna_storage_types::{ClusterKey, Timestamp};

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{self, Column, Output, columns};
use crate::cli::password;
use crate::cli::progress_bar::Bar;

/// `sterna backup`
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Make a backup now
    Run(BackupQuery),
    /// List the backups and restore points
    List,
    /// Read all backups and compare them with their checksums
    Verify(VerifyBackupsQuery),
    /// Restore what is missing from an account, a mailbox or a whole installation. Existing data is not
    /// changed
    Restore(BackupRestoreArgs),
}

/// `sterna backup restore`
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("what").required(true).args(["account", "all"])))]
pub struct BackupRestoreArgs {
    /// What to restore of one account; absent with `--all`.
    #[command(flatten)]
    pub query: Option<RestoreQuery>,
    /// Restore everything into an empty installation, while its server is stopped
    #[arg(long, conflicts_with_all = ["to", "folder", "message_id", "into"])]
    pub all: bool,
    /// With --all: make a copy that can run beside the original. It sends no mail, is no node of a cluster, makes
    /// no backups, and keeps the bodies in its data folder
    #[arg(long, conflicts_with = "account")]
    pub trial: bool,
    /// With --all: restore even if a running server uses the bucket or the backup target. If both keep running,
    /// they delete each other's mail and backups
    #[arg(long, conflicts_with_all = ["account", "trial"])]
    pub ignore_running: bool,
    /// With --all: go on despite read errors of bodies, many lost objects, or damaged metadata of single messages.
    /// A few missing or altered objects with bodies are always left out
    #[arg(long, conflicts_with = "account")]
    pub skip_unreadable: bool,
    /// With --all: end as soon as the metadata is back. The running nodes then copy the bodies, and read them in
    /// the backup until they have
    #[arg(long, conflicts_with_all = ["account", "trial"])]
    pub serve_early: bool,
    /// With --all, on FoundationDB: copy parts of the metadata for the restore that runs on another machine
    #[arg(long, conflicts_with_all = ["account", "trial", "skip_unreadable"])]
    pub assist: bool,
    /// Also restore the accounts that were erased by a purge, to undo a mistake
    #[arg(long)]
    pub skip_erasures: bool,
    /// File with the recovery code, for --all; `-` reads it from standard input. Default: the key on this machine
    #[arg(long, value_name = "FILE", requires = "all")]
    pub cluster_key: Option<PathBuf>,
    /// The key from the `--cluster-key` file, if it was read before the command dropped root privileges.
    #[arg(skip)]
    pub loaded_key: Option<ClusterKey>,
    /// Use the last backup or restore point up to this time: 2027-01-31T14:00 (UTC), or an age such as 3d.
    /// Default: the newest backup; with --all, the newest backup or restore point
    #[arg(long, value_name = "TIME", value_parser = moment::parse)]
    pub at: Option<Timestamp>,
}

impl BackupRestoreArgs {
    /// Returns the key from the file that `--cluster-key` names; `None` without that option.
    pub(in crate::cli) fn given_key(&self) -> anyhow::Result<Option<ClusterKey>> {
        match (&self.loaded_key, &self.cluster_key) {
            (None, Some(file)) if file == Path::new("-") => {
                let code = password::line("recovery code", std::io::stdin().lock())?;
                cluster_key::decode(code.expose().as_bytes()).map(Some).context("this is not a recovery code")
            }
            (None, Some(file)) => {
                cluster_key::load(file).map(Some).with_context(|| format!("reading {}", file.display()))
            }
            (loaded, _) => Ok(loaded.clone()),
        }
    }
}

const COLUMNS: &[Column<StoredBackupView>] = columns![
    "TIME": at,
    "STATE": state,
    "ACCOUNTS": accounts,
    "MESSAGES": messages,
    "SIZE": octets,
    "ADDED": written_octets,
    "SECONDS": seconds,
];

const RESTORED_COLUMNS: &[Column<RestoredMailboxView>] = columns![
    "MAILBOX": name,
    "RESTORED": restored,
    "PRESENT": present,
    "UNREADABLE": unreadable,
    "RECALLED": recalled,
];

const USED_SPARE: &str =
    "Some metadata of the backup is damaged, and was read from its spare. Run `sterna backup verify`.";

/// Warns of an inexact backup, which `name` names.
fn warn_of_inexact(output: &Output, name: &str) -> std::io::Result<()> {
    output.warn(format!(
        "Mail that was moved or delivered during {name} may be missing in it: see \"Inexact backups\" in \
         docs/operate/backup.md."
    ))
}

/// Formats milliseconds since 1970.
fn time(millis: i64) -> String {
    output::time(Timestamp::from_millis(millis))
}

/// Names the backup or restore point of a time.
fn source_name(at: i64, is_point: bool) -> String {
    format!("the {} of {}", if is_point { "restore point" } else { "backup" }, time(at))
}

/// Warns if the restored moment is before the second that `--at` has asked for.
fn warn_if_earlier(output: &Output, at: i64, asked: Option<i64>) -> std::io::Result<()> {
    let Some(asked) = asked.filter(|asked| at / 1000 < asked / 1000) else { return Ok(()) };
    output.warn(format!(
        "The restored state is that of {}, earlier than the {} that --at asked for. Changes in between are not restored.",
        time(at),
        time(asked)
    ))
}

/// Prints one line for the restore points that follow each backup.
fn show_points(output: &Output, points: &[i64], backups: &[i64]) -> std::io::Result<()> {
    let backups_before = |point: &i64| backups.iter().filter(|backup| *backup < point).count();
    for series in points.chunk_by(|one, next| one < next && backups_before(one) == backups_before(next)) {
        let (first, last) = (time(series[0]), time(series[series.len() - 1]));
        output.say(format!("Restore points from {first} to {last}: {}", series.len()))?;
    }
    Ok(())
}

/// Restores everything into an empty installation.
pub(in crate::cli) async fn restore_all(
    config: &Config,
    wanted: &BackupRestoreArgs,
    output: &Output,
) -> anyhow::Result<()> {
    let config = &match (wanted.trial, config.is_trial) {
        (true, false) => begin_trial(config)?,
        (false, true) => anyhow::bail!(
            "{} is the data folder of a trial copy: add --trial, or move the folder aside",
            config.server.data.display()
        ),
        _ => config.clone(),
    };
    let data = &config.server.data;
    let at = wanted.at;
    // An init container repeats the command at each start of its pod.
    let (note, text) = (data.join("restored"), at.map_or("latest".into(), |at| at.as_millis().to_string()));
    let has_metadata = ["metadata", "groups"].iter().any(|name| data.join(name).exists());
    if has_metadata && std::fs::read_to_string(&note).is_ok_and(|noted| noted == text) {
        if data.join(LostMail::FILE).exists() {
            output.warn(format!(
                "{} lists messages that are lost. The running server fetches their objects if they turn up in the \
                 backups.",
                data.join(LostMail::FILE).display()
            ))?;
        }
        return Ok(output.say("This backup is already restored here: start the server.")?);
    }
    place_key(config, wanted.given_key()?.as_ref())?;
    let bar = Mutex::new(Bar::new());
    let progress = |done| drop(bar.lock().draw("restored", None, &format!("{done} objects and keys")));
    if wanted.assist {
        let (keys, has_used_spare) = Box::pin(assist_restore(config, at, &progress)).await?;
        bar.lock().finish()?;
        output.value(&serde_json::json!({ "keys": keys, "used_spare": has_used_spare }))?;
        if has_used_spare {
            output.warn(USED_SPARE)?;
        }
        let text =
            format!("{keys} keys copied. Start the server once the command without --assist has ended.");
        return Ok(output.say(text)?);
    }
    let options = RestoreOptions {
        at,
        ignores_running: wanted.ignore_running,
        skips_unreadable: wanted.skip_unreadable,
        serves_early: wanted.serve_early,
        skips_erasures: wanted.skip_erasures,
    };
    let restored = Box::pin(restore_all_mail(config, options, &progress)).await?;
    std::fs::write(note, text)?;
    bar.lock().finish()?;
    report_restore(output, &restored, at.map(|at| at.as_millis()), config.is_trial)
}

/// Saves the `given` key for a complete restore. On a machine that `sterna setup` has prepared, the key stays outside
/// the data folder.
fn place_key(config: &Config, given: Option<&ClusterKey>) -> std::io::Result<()> {
    let data = &config.server.data;
    let file = data.join("cluster.key");
    let is_of_service = *data == Config::default().server.data && !config.is_trial;
    if is_of_service && file.symlink_metadata().is_err() && cluster_key::fits_outside(given) {
        data_folder::make_folder(data)?;
        cluster_key::link_outside(&file)?;
    }
    let Some(key) = given else { return Ok(()) };
    data_folder::make_folder(data)?;
    cluster_key::save(&file, key)
}

/// Prints the result of a complete restore, for which the operator has asked with the time `wanted_ms`.
fn report_restore(
    output: &Output,
    restored: &RestoredInstallation,
    wanted_ms: Option<i64>,
    is_trial: bool,
) -> anyhow::Result<()> {
    let mut value = serde_json::json!({
        "at": restored.summary.at.as_millis(),
        "restore_point": restored.is_point,
        "accounts": restored.summary.accounts,
        "messages": restored.summary.messages,
        "objects": restored.summary.objects,
        "used_spare": restored.has_used_spare,
        "lost_messages": restored.lost.messages,
        "lost_pieces": restored.lost.gaps,
        "held_outgoing": restored.caught_up.held_outgoing,
    });
    if let Some(objects) = restored.deferred_objects {
        value["remaining_objects"] = objects.into();
    }
    output.value(&value)?;
    let moment = restored.summary.at.as_millis();
    output.say(format!("Restored from {}", source_name(moment, restored.is_point)))?;
    report_catching_up(output, &restored.caught_up)?;
    warn_if_earlier(output, moment, wanted_ms)?;
    if !restored.summary.is_exact {
        warn_of_inexact(output, &source_name(moment, restored.is_point))?;
    }
    if restored.has_used_spare {
        output.warn(USED_SPARE)?;
    }
    if is_trial {
        output.warn(format!("Note: {}.", trial::NOTICE))?;
    }
    if let Some(error) = &restored.probe_failure {
        output.warn(format!(
            "Cannot find out whether a server still uses the backup target: {error}. Make sure that the old \
             installation is stopped before you start this one."
        ))?;
    }
    if !restored.is_counted {
        output.warn(
            "The backup target has not recorded this restore. Before you restore from it again, read \"Repeated \
             restores\" in docs/operate/backup.md.",
        )?;
    }
    if restored.uses_standby_bodies {
        output.warn(
            "The bodies are in standby.bodies, as they were at the time of the backup. Before a standby joins, move the \
             content of the bucket or folder of [bodies] elsewhere: it may have newer mail.",
        )?;
    }
    match restored.deferred_objects {
        Some(objects) => Ok(output.say(format!(
            "The metadata is restored: start the server. It copies the {objects} objects with bodies, and every node \
             needs the backup until `sterna backup list` shows the end."
        ))?),
        None => conclude(output, &restored.lost),
    }
}

/// Names the holds and erasures that a complete restore has applied, and the outgoing mail that waits.
fn report_catching_up(output: &Output, caught_up: &CaughtUp) -> std::io::Result<()> {
    caught_up.holds_and_erasures.iter().try_for_each(|line| output.warn(line))?;
    match caught_up.held_outgoing {
        0 => Ok(()),
        count => output.warn(format!(
            "{count} outgoing messages are on hold, because they may have been sent since. Check them, and send them \
             with `sterna queue release --error restored`."
        )),
    }
}

/// Says what a complete restore has left out. Fails if damage in the backup has cost mail, so that scripts notice.
fn conclude(output: &Output, lost: &LostMail) -> anyhow::Result<()> {
    if lost.first.is_empty() {
        return Ok(output.say("Everything is restored: start the server.")?);
    }
    lost.first.iter().try_for_each(|line| output.warn(line))?;
    let text = format!(
        "{} messages and {} pieces of metadata cannot be read in the backup: see {} and \
         docs/operate/backup.md. All else is restored: start the server.",
        lost.messages,
        lost.gaps,
        lost.file.display()
    );
    anyhow::ensure!(lost.objects == 0 && lost.gaps == 0, "{text}");
    Ok(output.warn(text)?)
}

/// Fails if the restore of an account has left out damaged messages, so that scripts notice.
fn ensure_all_read(unreadable: u64) -> anyhow::Result<()> {
    anyhow::ensure!(
        unreadable == 0,
        "{unreadable} messages cannot be read in the backup. All else is restored. Try another backup with --at, and \
         see docs/operate/backup.md."
    );
    Ok(())
}

impl ApiCommands {
    pub(in crate::cli) async fn backup(&self, command: BackupCommand) -> anyhow::Result<()> {
        match command {
            BackupCommand::Run(query) => {
                let made = self.follow(&requests::make_backup(&query), "items").await?;
                self.output.value(&made)?;
                let state = &made.state;
                if state != "good" {
                    self.output.warn(format!("This backup is {state}: see docs/operate/backup.md."))?;
                }
                if !made.exact {
                    warn_of_inexact(&self.output, "this backup")?;
                }
                Ok(self.output.warn(
                    "No backup can be read without the recovery code. Keep it in another place: `sterna cluster key` prints it.",
                )?)
            }
            BackupCommand::List => {
                let backups = self.client.send(&requests::backups()).await?;
                if self.output.json {
                    return Ok(self.output.value(&backups)?);
                }
                self.output.table(&backups.items, COLUMNS)?;
                let times: Vec<i64> = backups.items.iter().map(|item| item.at).collect();
                show_points(&self.output, &backups.restore_points, &times)?;
                for item in &backups.items {
                    // An unreadable backup is not listed as exact either.
                    if item.state != "damaged" && !item.exact {
                        warn_of_inexact(&self.output, &source_name(item.at, false))?;
                    }
                }
                if let Some(restore) = backups.restore {
                    let at = time(restore.at);
                    let left = restore.remaining_objects;
                    let all = restore.objects;
                    self.output.say(match restore.complete {
                        true => {
                            format!("The restore from {at} has ended. `sterna damage list` shows any losses.")
                        }
                        false => format!(
                            "The restore from {at} has {left} of {all} objects left. Backups wait for it."
                        ),
                    })?;
                }
                if let Some(FailedBackupView { at, reason }) = backups.failure {
                    self.output.warn(format!("The last attempt failed at {}: {reason}", time(at)))?;
                }
                Ok(())
            }
            BackupCommand::Verify(query) => self.verify_backups(&query).await,
            BackupCommand::Restore(wanted) => self.restore(wanted).await,
        }
    }

    async fn verify_backups(&self, query: &VerifyBackupsQuery) -> anyhow::Result<()> {
        let report = self.follow(&requests::verify_backups(query), "objects").await?;
        self.output.value(&report)?;
        if report.objects == 0 {
            self.output.warn(
                "No mail was checked: these backups have no copies of bodies. Run `sterna bodies verify`.",
            )?;
        }
        let missing = report.missing_spares;
        if missing > 0 {
            self.output.warn(format!(
                "{missing} objects with metadata have no spare. The next backup writes those that it needs."
            ))?;
        }
        anyhow::ensure!(report.problem_count == 0, "verification found problems");
        Ok(())
    }

    async fn restore(&self, wanted: BackupRestoreArgs) -> anyhow::Result<()> {
        let mut query = wanted.query.context("name the account to restore")?;
        query.at = wanted.at.map(|at| at.as_millis());
        query.skip_erasures = wanted.skip_erasures;
        let report = self.follow(&requests::restore(&query), "messages").await?;
        let source = source_name(report.at, report.restore_point);
        warn_if_earlier(&self.output, report.at, query.at)?;
        if report.inexact {
            warn_of_inexact(&self.output, &source)?;
        }
        if let Some(newest) = report.later_point.map(time) {
            self.output
                .warn(format!("--at can choose a later restore point. The newest is that of {newest}."))?;
        }
        if report.used_spare {
            self.output.warn(USED_SPARE)?;
        }
        if let Some(error) = &report.check_failure {
            self.output.warn(format!("Messages that count as present may be damaged: {error}"))?;
        }
        report.holds_and_erasures.iter().try_for_each(|line| self.output.warn(line))?;
        let unreadable = report.mailboxes.iter().map(|mailbox| mailbox.unreadable).sum();
        if self.output.json {
            self.output.value(&report)?;
            return ensure_all_read(unreadable);
        }
        if report.account_created {
            self.output.say("The account was deleted, and has been created again.")?;
        }
        if report.account_suspended {
            self.output
                .say("It is suspended. Before you enable it, check that its user may still use it.")?;
        }
        if report.password_removed {
            self.output
                .say("It has no password, because the one in the backup was changed or removed since.")?;
            self.output.say("Set one with `sterna account password ADDRESS`.")?;
        }
        if report.script_inactive {
            self.output
                .say("Its mail filter is inactive, because it may have been withdrawn since the backup.")?;
        }
        for what in &report.left_out {
            self.output.say(format!("Not restored: {what}"))?;
        }
        self.output.table(&report.mailboxes, RESTORED_COLUMNS)?;
        let objects = report.objects_restored;
        if objects > 0 {
            self.output.say(format!("{objects} events, tasks and contacts restored"))?;
        }
        let failed = report.objects_failed;
        if failed > 0 {
            self.output
                .warn(format!("{failed} events, tasks and contacts are damaged or exceed a limit."))?;
        }
        let count = report.restored;
        self.output.say(format!("{count} messages restored from {source}"))?;
        ensure_all_read(unreadable)
    }
}
