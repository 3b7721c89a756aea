//! `sterna region`

use std::path::{Path, PathBuf, absolute};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use clap::Subcommand;
use serde_json::json;
use sterna_gateway_delivery::outbound::StrictSender;
use sterna_gateway_net::dns::Resolver;
use sterna_node_api::client::{Temporary, requests};
use sterna_node_api::{
    BackupView, BodyCopyView, DrillView, FailoverView, MergeView, MergedCountsView, MergedMailboxView,
    RegionView, SwitchRequest, Text, UnfinishedMergeView, UnfinishedMergesView, UnmergedView,
};
use sterna_node_config::Config;
use sterna_node_operations::doctor::{Finding, State, check_tls};
use sterna_storage_raft::cluster::{Fingerprint, NodeAddress};
use sterna_storage_types::QueueId;

use super::cluster::TokenSource;
use super::queue::QUEUE_COLUMNS;
use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns, time};

/// `sterna region`
#[derive(Debug, Subcommand)]
pub enum RegionCommand {
    /// Show the region of this node, and the mail that it holds for the primary region
    Status,
    /// Make the standby region the primary one while both work, and the primary region the standby. Loses nothing.
    /// All servers restart by themselves
    Switch {
        /// The region that is to be the primary one. Default: the one with standbys
        region: Option<String>,
    },
    /// Make this region the primary one after the old primary region is lost. Run this on a standby. If its server
    /// runs, all nodes of the region continue; if it is stopped, only this one. Without --accept-loss the command
    /// only shows what data the standby has
    Promote {
        /// Continue without the old primary region. Data that the standby has not copied yet is lost
        #[arg(long)]
        accept_loss: bool,
    },
    /// Join a stopped node of the former primary region to the promoted region. Once started, the node adds the mail
    /// that only it has, and is a standby. The arguments are those that `sterna cluster token` prints
    Rejoin {
        /// Address of a node of the promoted region
        #[arg(value_name = "HOST:PORT")]
        node: NodeAddress,
        /// Join token. `-` reads it from standard input
        token: TokenSource,
        /// Hash of the cluster's CA key
        #[arg(value_name = "CA-HASH")]
        authority: Fingerprint,
    },
    /// Rehearse the promotion of this standby without changing anything. Shows what would be lost now, how
    /// long a promotion would take, and what other mail servers would find. Fails if there are problems
    Drill {
        /// PEM file with a CA that is trusted in addition to the system's
        #[arg(long, value_name = "FILE")]
        authority: Option<PathBuf>,
    },
    /// After this region was promoted, add the mail and the revocations that exist only in the former primary
    /// region. Can be run repeatedly
    Merge {
        /// Data folder of a stopped node of the former primary region, copied to this machine
        #[arg(value_name = "FOLDER")]
        data: PathBuf,
        /// Show what would be added, and add nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Show the unfinished merges of nodes that have returned, and what they leave unmerged
    Merges,
    /// Confirm the report of a merge, so that its nodes delete their former state
    Confirm {
        /// Id of the report, from `sterna region merges`
        report: String,
        /// Also if the report names mail, which is then lost
        #[arg(long)]
        accept_loss: bool,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
    /// List the messages that this node holds for the primary region, oldest first
    Held,
    /// Retry the handover of a message that the primary region has refused
    Retry {
        /// Queue id
        id: QueueId,
    },
    /// Delete a held message without delivery and without a bounce to its sender
    Cancel {
        /// Queue id
        id: QueueId,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
}

impl ApiCommands {
    pub(in crate::cli) async fn region(&self, command: RegionCommand) -> anyhow::Result<()> {
        match command {
            RegionCommand::Status => {
                let status = self.client.send(&requests::region()).await?;
                self.output.document(&status)?;
                sentences(&status).into_iter().try_for_each(|line| Ok(self.output.say(line)?))
            }
            RegionCommand::Merge { data, dry_run } => self.region_merge(&data, dry_run).await,
            RegionCommand::Merges => self.region_merges().await,
            RegionCommand::Confirm { report, accept_loss, consent } => {
                if !accept_loss {
                    consent.require(&format!("the unmerged changes of the report {report}"))?;
                }
                self.change(
                    &requests::confirm_merge(&report, accept_loss),
                    &format!("Report {report} is confirmed. Its nodes delete their former state."),
                )
                .await
            }
            // Unreachable: these subcommands are dispatched elsewhere.
            RegionCommand::Promote { .. } | RegionCommand::Rejoin { .. } | RegionCommand::Drill { .. } => {
                Ok(())
            }
            RegionCommand::Switch { region } => self.region_switch(region).await,
            RegionCommand::Held => self.show_all(&requests::held(), QUEUE_COLUMNS).await,
            RegionCommand::Retry { id } => {
                self.change(&requests::retry_held(id), &format!("Message {id} is handed over again.")).await
            }
            RegionCommand::Cancel { id, consent } => {
                consent.require(&format!("the held message {id}"))?;
                self.change(&requests::cancel_held(id), &format!("Message {id} is deleted.")).await
            }
        }
    }
}

fn sentences(status: &RegionView) -> Vec<String> {
    let mut lines = role(status);
    lines.extend(status.switching_to.iter().map(|region| format!("A switch to {region} is under way.")));
    if status.is_changing {
        lines.push("This node is changing its role.".into());
    }
    if status.unfinished_merges > 0 {
        let count = status.unfinished_merges;
        lines.push(format!("Merge:           UNFINISHED on {count} nodes: see `sterna region merges`"));
    }
    if let Some(FailoverView { witness_problem, obstacle, lease_seconds }) = &status.failover {
        let state = match (witness_problem, obstacle) {
            (Some(problem), _) => format!("NOT POSSIBLE: the witness does not answer: {problem}"),
            (None, Some(obstacle)) => format!("NOT POSSIBLE: {obstacle}"),
            (None, None) => "automatic".into(),
        };
        lines.push(format!("Failover:        {state}"));
        lines.extend(lease_seconds.map(|seconds| format!("Lease:           {seconds} seconds left")));
    }
    lines
}

fn role(status: &RegionView) -> Vec<String> {
    let name = |region: &Option<String>| region.clone().unwrap_or_else(|| "without a name".into());
    let Some(backup) = &status.backup else {
        return vec![format!("Region {}, the primary one.", name(&status.region))];
    };
    let BackupView {
        primary_available,
        reached_by_leader,
        kept_messages,
        region_nodes,
        copies,
        orphaned_copies,
        directory_age_seconds,
        is_standby,
        copy_age_seconds,
        bodies,
        messages,
    } = backup;
    let primary = match (primary_available, reached_by_leader) {
        (false, _) => "UNAVAILABLE: mail is held here",
        (true, Some(false)) => {
            "DOES NOT REACH THIS NODE: nothing is copied. Check that it runs, and can connect to cluster.address"
        }
        (true, _) => "available",
    };
    let directory = match directory_age_seconds {
        Some(seconds) => format!("current {seconds} seconds ago"),
        None => "not compared with the primary region since the start".into(),
    };
    let oldest = match messages.oldest {
        Some(oldest) => format!(", the oldest since {}", time(oldest)),
        None => String::new(),
    };
    let mut lines = vec![
        format!("Region {}, backup of {}.", name(&status.region), name(&status.primary_region)),
        format!("Primary region:  {primary}"),
        format!("Held messages:   {}{oldest}", messages.entries),
        format!("Directory:       {directory}"),
    ];
    if *region_nodes > 1 || *copies > 0 {
        lines.push(format!("Nodes in region: {region_nodes}"));
        lines.push(format!("Copies for them: {copies}"));
    }
    if *orphaned_copies > 0 {
        lines.push(format!("Copies that this node will hand over for a lost node: {orphaned_copies}"));
    }
    if *is_standby {
        let copy = match copy_age_seconds {
            Some(seconds) => format!("complete {seconds} seconds ago"),
            None => "not compared with the primary region yet".into(),
        };
        lines.push(format!("Copy of metadata: {copy}"));
    }
    if let Some(bodies) = bodies {
        lines.push(format!("Copy of bodies:   {}", body_copy(bodies)));
    }
    if *kept_messages > 0 {
        lines.push(format!("Handed over, and kept until the standby has them for good: {kept_messages}"));
    }
    if messages.held > 0 {
        lines.push(format!("Refused by the primary region: {}. See `sterna region held`.", messages.held));
    }
    lines
}

fn body_copy(copy: &BodyCopyView) -> String {
    let BodyCopyView { age_seconds, waiting_objects, copied_objects, lost_objects, problem } = copy;
    let state = match age_seconds {
        Some(seconds) => format!("complete {seconds} seconds ago, {waiting_objects} objects waiting"),
        None => format!("not complete, {copied_objects} objects copied since the start"),
    };
    let state = match lost_objects {
        0 => state,
        lost => format!("{state}. {lost} objects are LOST in the primary region: run `sterna bodies verify`"),
    };
    match problem {
        Some(problem) => format!("{state}. FAILS: {problem}"),
        None => state,
    }
}

/// Interval at which `switch` and `promote` read the status, while the server restarts into its new role.
const CHANGE_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long the commands wait. The servers continue without them.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// A change has ended without success if the server has known none for this long.
const UNCHANGED_TIMEOUT: Duration = Duration::from_secs(10);

impl ApiCommands {
    async fn region_switch(&self, region: Option<String>) -> anyhow::Result<()> {
        let begun = self.client.send(&requests::switch_region(&SwitchRequest { region })).await?;
        let region = begun.region.context("the server names no region")?;
        self.await_primary(&region, "the switch was called off: the log of the nodes says why").await
    }

    /// Promotes the standby that has reported this status.
    pub(in crate::cli) async fn region_promote(
        &self,
        status: RegionView,
        is_accepted: bool,
    ) -> anyhow::Result<()> {
        let region =
            status.region.as_ref().context("cluster.region is not set: this node is in no region")?;
        if is_accepted {
            // The server may restart before its reply is sent.
            if let Err(error) = self.client.send(&requests::promote_region()).await
                && !is_unanswered(&error)
            {
                return Err(error);
            }
            return self.await_primary(region, "the promotion was interrupted: repeat the command").await;
        }
        if self.output.json {
            return Ok(self.output.value(&status)?);
        }
        sentences(&status).into_iter().try_for_each(|line| self.output.say(line))?;
        if status.backup.is_some() {
            self.output.say(format!(
                "With --accept-loss region {region} becomes the primary one. Data that its standbys have not \
                 copied yet is missing until the old primary region returns. `sterna region drill` checks the copies."
            ))?;
        }
        Ok(())
    }

    async fn await_primary(&self, region: &str, failure: &str) -> anyhow::Result<()> {
        let begun = Instant::now();
        let mut changing = begun;
        while begun.elapsed() < CHANGE_TIMEOUT {
            let status = self.client.send(&requests::region()).await.ok();
            match status.filter(|status| status.switching_to.is_none() && !status.is_changing) {
                Some(status) if status.primary_region.as_deref() != Some(region) => {
                    if changing.elapsed() > UNCHANGED_TIMEOUT {
                        bail!("{failure}");
                    }
                }
                Some(status) if serves(&status) && self.output.json => {
                    return Ok(self.output.value(&status)?);
                }
                Some(status) if serves(&status) => {
                    return Ok(self.output.say(format!("Region {region} is the primary one now."))?);
                }
                _ => changing = Instant::now(),
            }
            tokio::time::sleep(CHANGE_POLL_INTERVAL).await;
        }
        bail!("{region} is not the primary region yet, and the servers continue: see `sterna region status`")
    }
}

/// Returns whether the node works in the role that the status gives its region.
fn serves(status: &RegionView) -> bool {
    status
        .backup
        .as_ref()
        .is_none_or(|backup| backup.primary_available && status.region != status.primary_region)
}

/// Returns whether the connection has failed. An error that the server has sent has no cause.
fn is_unanswered(error: &anyhow::Error) -> bool {
    error.is::<Temporary>() && error.chain().count() > 1
}

const MERGED_COLUMNS: &[Column<MergedMailboxView>] = columns![
    "ACCOUNT": account,
    "MAILBOX": mailbox,
    "NEW": messages.new,
    "KNOWN": messages.known,
    "FAILED": messages.failed,
];

impl ApiCommands {
    fn say_unmerged(&self, lines: &[UnmergedView]) -> std::io::Result<()> {
        lines.iter().try_for_each(|line| self.output.say(format!("  {}: {}", line.object, line.change)))
    }

    /// Shows the unfinished merges, and each report once.
    async fn region_merges(&self) -> anyhow::Result<()> {
        let reply = self.client.send(&requests::merges()).await?;
        if self.output.json {
            return Ok(self.output.value(&reply)?);
        }
        let UnfinishedMergesView { items } = reply;
        if items.is_empty() {
            self.output.say("No merge is unfinished.")?;
        }
        for (position, merge) in items.iter().enumerate() {
            let UnfinishedMergeView { node, report, problem, loses_mail, is_confirmed, unmerged } = merge;
            let is_shown = items[..position].iter().any(|earlier| earlier.report == *report);
            match (report, problem) {
                (_, Some(problem)) => {
                    self.output.say(format!("Node {node} FAILS, and retries: {problem}"))?
                }
                (None, None) => self.output.say(format!("Node {node} is merging."))?,
                (Some(id), None) if *is_confirmed => {
                    self.output.say(format!("Node {node}: report {id} is confirmed."))?
                }
                (Some(id), None) if is_shown => {
                    self.output.say(format!("Node {node} has report {id} too."))?
                }
                (Some(id), None) => {
                    self.output.say(format!("Node {node} keeps its former state. Not merged:"))?;
                    self.say_unmerged(unmerged)?;
                    self.output.say(match *loses_mail {
                        true => {
                            format!("MAIL WAITS. To give it up: sterna region confirm {id} --accept-loss")
                        }
                        false => {
                            format!("Repeat the changes that you need, then: sterna region confirm {id}")
                        }
                    })?;
                }
            }
        }
        Ok(())
    }

    /// Merges the mail of a former primary region. Fails if some messages could not be added.
    async fn region_merge(&self, data: &Path, is_dry_run: bool) -> anyhow::Result<()> {
        let data = absolute(data).context("reading the current folder")?;
        let data = data.to_str().context("the path is not UTF-8")?;
        let result = self.follow(&requests::merge_region(data, is_dry_run), "messages").await?;
        if self.output.json {
            self.output.value(&result)?;
        } else {
            self.output.table(&result.mailboxes, MERGED_COLUMNS)?;
        }
        let MergeView { messages, queued, missing_accounts, unmerged, unmerged_total, .. } = result;
        let verb = if is_dry_run { "would be added" } else { "added" };
        let counts = |counts: MergedCountsView| {
            let MergedCountsView { new, known, failed } = counts;
            format!("{new} {verb}, {known} known here, {failed} failed")
        };
        self.output.say(format!("Messages: {}.", counts(messages)))?;
        self.output.say(format!("Queue:    {}.", counts(queued)))?;
        for missing in &missing_accounts {
            self.output.warn(format!(
                "{} does not exist here: {} messages stay in the folder. To add them, create the account and merge again",
                missing.account, missing.messages
            ))?;
        }
        if !unmerged.is_empty() {
            self.output.say(match is_dry_run {
                true => "Only in the former region. A merge applies what took access away, and most changes of users:",
                false => "Not merged:",
            })?;
            self.say_unmerged(&unmerged)?;
        }
        if unmerged_total > unmerged.len() as u64 {
            self.output.say(format!("  and {} more", unmerged_total - unmerged.len() as u64))?;
        }
        match messages.failed + queued.failed {
            0 if is_dry_run => Ok(()),
            0 if missing_accounts.is_empty() => match unmerged.iter().find(|line| line.is_mail) {
                Some(line) => bail!("{}: {}", line.object, line.change),
                None => Ok(()),
            },
            0 => bail!("the mail of some accounts was not added"),
            failed => bail!("{failed} messages could not be added: the server's log says why"),
        }
    }
}

/// If a standby's copy of the metadata or of the bodies lags by this much, `sterna region drill` reports a
/// problem. The alerts use the same threshold.
const STANDBY_COPY_AGE_ALARM: Duration = Duration::from_secs(300);

/// Subject of the findings about the standby itself.
const STANDBY: &str = "standby";

impl ApiCommands {
    /// Rehearses a promotion, and connects to the mail servers of all regions. Fails if there are problems.
    pub(in crate::cli) async fn region_drill(
        &self,
        config: &Config,
        authority: Option<PathBuf>,
    ) -> anyhow::Result<()> {
        let drill = self.client.send(&requests::drill()).await?;
        let mut findings = check_standby(&drill);
        let resolver = Resolver::new(&config.dns.dns_config(&config.outbound))?;
        let sender = StrictSender::new(config.host_name().to_string(), authority)?;
        for host in &drill.mail_hosts {
            findings.extend(check_tls(&resolver, host, config.outbound.port, &sender).await);
        }
        let loss = oldest_loss(&drill);
        self.output.document(&json!({
            "rpo_seconds": loss,
            "rto_seconds": drill.promotion_seconds,
            "drill": drill,
            "findings": findings,
        }))?;
        match loss {
            Some(seconds) => {
                self.output.say(format!("Would be lost now (RPO):       {seconds} seconds of mail"))?
            }
            None => self.output.say("Would be lost now (RPO):       unknown, the copies are not complete")?,
        }
        self.output.say(format!("A promotion would take (RTO):  {} seconds", drill.promotion_seconds))?;
        self.say_findings(&findings)
    }
}

/// Returns the age in seconds of the oldest data that a promotion would lose, or `None` if the copy of the
/// metadata or of the bodies was never complete.
fn oldest_loss(drill: &DrillView) -> Option<u64> {
    let bodies = if drill.has_own_bodies { drill.bodies_age_seconds? } else { 0 };
    Some(drill.copy_age_seconds?.max(bodies))
}

/// Returns a finding about the standby. Only the command line shows it, so it is not translated.
fn standby_finding(check: &str, state: State, text: impl std::fmt::Display) -> Finding {
    Finding::new(STANDBY, &Text::verbatim(check), state, Text::verbatim(text))
}

fn check_standby(drill: &DrillView) -> Vec<Finding> {
    let age = |check: &str, seconds: Option<u64>| {
        let (state, text) = match seconds {
            Some(seconds) if seconds < STANDBY_COPY_AGE_ALARM.as_secs() => {
                (State::Ok, format!("complete {seconds} seconds ago"))
            }
            Some(seconds) => (State::Problem, format!("complete {seconds} seconds ago")),
            None => (State::Problem, "not complete since the start".into()),
        };
        let finding = standby_finding(check, state, text);
        if state == State::Ok {
            finding
        } else {
            finding.with_cure(Text::verbatim("`sterna region status` and the log say why"))
        }
    };
    let mut findings = Vec::from_iter(drill.reached_by_leader.map(check_link));
    findings.push(age("copy of metadata", drill.copy_age_seconds));
    if drill.has_own_bodies {
        findings.push(age("copy of bodies", drill.bodies_age_seconds));
        findings.push(match drill.missing_messages {
            0 => standby_finding("messages without bodies", State::Ok, "none"),
            missing if drill.lost_objects > 0 => {
                let text =
                    format!("{missing}: {} objects are lost in the primary region", drill.lost_objects);
                standby_finding("messages without bodies", State::Problem, text).with_cure(Text::verbatim(
                    "merge the former primary region, or restore them: see docs/operate/bucket.md",
                ))
            }
            missing => {
                let text = format!("{missing}: their bodies are only in the primary region");
                // The body of a new message is copied after a few seconds, so a short lag is not a problem.
                let is_new =
                    drill.bodies_age_seconds.is_some_and(|age| age < STANDBY_COPY_AGE_ALARM.as_secs());
                let state = if is_new && drill.bodies_problem.is_none() { State::Ok } else { State::Problem };
                standby_finding("messages without bodies", state, text)
            }
        });
    } else {
        let text = "in the bucket of the primary region: the bucket must survive the loss of that region";
        findings.push(
            standby_finding("bodies", State::Unknown, text).with_cure(Text::verbatim("set standby.bodies")),
        );
    }
    findings.push(check_sample(drill));
    findings
}

fn check_link(is_reached: bool) -> Finding {
    let finding = |state, text: &str| standby_finding("replication", state, text);
    match is_reached {
        true => finding(State::Ok, "the leader reaches this node"),
        false => finding(State::Problem, "the leader does not reach this node, so nothing is copied")
            .with_cure(Text::verbatim(
                "check that the primary region runs, and that its nodes can connect to cluster.address",
            )),
    }
}

fn check_sample(drill: &DrillView) -> Finding {
    let read = drill.read_bodies;
    let damaged = &drill.damaged_bodies;
    match damaged.first() {
        None if read == 0 && drill.has_bodies => {
            standby_finding("sample of bodies", State::Problem, "0 read, although mail is stored")
                .with_cure(Text::verbatim("`sterna region status` shows how far the bodies are copied"))
        }
        None if read == 0 => standby_finding("sample of bodies", State::Unknown, "no body to read")
            .with_cure(Text::verbatim("repeat the drill once mail is stored")),
        None => standby_finding("sample of bodies", State::Ok, format!("{read} read")),
        Some(first) => {
            let text = format!("{} of {read} cannot be read: {first}", damaged.len());
            standby_finding("sample of bodies", State::Problem, text)
        }
    }
}
