//! Runs the scripts of a message's local recipients, and changes its envelope accordingly.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::OnceLock;

use sterna_gateway_checks::VirusScan;

use sterna_gateway_sieve::{Action, Facts, Outcome, ScriptError, ScriptResult, summary};
use sterna_gateway_smtp::codec::{MailDomain, Reply, SmtpAddress};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_kv::idempotency;
use sterna_storage_mail::mailstore::{MailStore, SpecialUse, WithheldKind};
use sterna_storage_types::{DomainId, DomainName, Error, QueueId, Result, Timestamp, boxed};

use super::chain::{ActiveScript, ActiveScripts, Lookups, ScriptChain};
use super::compiling::ScriptCache;
use super::follow_up::{FollowUp, Received, Task};
use super::plan::{Decision, Plan, may_redirect};
use super::rejection::Rejection;
use super::results::{RECIPIENT_FILING_OCTETS, Space};
use super::return_path::{self, ReturnPaths};
use crate::deliver::blocked_senders::{self, Original};
use crate::deliver::envelope::{DeliveryTarget, Envelope, Recipient};
use crate::deliver::filing::FiledCopy;
use crate::deliver::later_forwards::{self, Added};
use crate::deliver::paths::DeliveryPath;
use crate::deliver::ruling::Ruling;
use crate::deliver::storage_reply::reply_for;
use crate::deliver::{Deliverer, PreparedMessage, RecipientFailure, marking, quarantine, sent_only};
use crate::trace::steps;

/// What a round of scripts leaves to do.
#[derive(Default)]
struct Round {
    follow_ups: Vec<FollowUp>,
    /// The position of each recipient that rejects the message, and its reason.
    rejections: Vec<(usize, Rejection)>,
    /// Octets of recipients that the next recipient's redirects may add.
    redirect_octets: usize,
    /// Whether the message has a queue entry already.
    is_queued: bool,
    /// The domains that were asked whether they have recalled the message, with the answer.
    recalls: HashMap<DomainId, bool>,
}

/// Runs scripts with the stores of this node.
#[derive(Clone)]
pub struct MailFilter {
    pub(super) directory: Directory,
    pub(super) mail: MailStore,
    pub(super) deliverer: Deliverer,
    pub(super) host: DomainName,
    cache: ScriptCache,
}

#[boxed]
impl MailFilter {
    /// Creates a filter. `host` is this server's name.
    pub fn new(directory: Directory, mail: MailStore, deliverer: Deliverer, host: DomainName) -> Self {
        Self::with_cache(directory, mail, deliverer, host, ScriptCache::default())
    }

    /// Like [`Self::new`], with compiled scripts that outlast the filter.
    pub(crate) fn with_cache(
        directory: Directory,
        mail: MailStore,
        deliverer: Deliverer,
        host: DomainName,
        cache: ScriptCache,
    ) -> Self {
        Self { directory, mail, deliverer, host, cache }
    }

    /// Runs the scripts of all local recipients, including the recipients that a script forwards to.
    /// Recipients for whose results the envelope has no space are left to the queue worker
    /// ([`Envelope::unfiltered`]). Returns what is left to do once the message is accepted.
    ///
    /// # Errors
    ///
    /// The reply to the client: `550` if every recipient rejects the message, `451` if a store fails.
    pub async fn apply(&self, message: &mut PreparedMessage) -> std::result::Result<Vec<FollowUp>, Reply> {
        let all = (0..message.envelope.recipients.len()).collect();
        let mut round = self.run_round(message, all, false).await.map_err(failed)?;
        if let Some(reply) = refusal(&message.envelope, &round.rejections) {
            round.follow_ups.retain(|one| matches!(one.task, Task::Notify { .. }));
            Box::pin(self.follow_up(round.follow_ups)).await;
            return Err(reply);
        }
        self.end_round(&mut message.envelope, round).await.map_err(failed)
    }

    /// Works like [`Self::apply`], for a queued message and those of its unfiltered recipients that are at
    /// these positions.
    pub async fn apply_later(
        &self,
        message: &mut PreparedMessage,
        positions: &[usize],
    ) -> Result<Vec<FollowUp>> {
        let taken: HashSet<&usize> = positions.iter().collect();
        message.envelope.unfiltered.retain(|at| !taken.contains(&(*at as usize)));
        let round = self.run_round(message, positions.iter().copied().collect(), true).await?;
        self.end_round(&mut message.envelope, round).await
    }

    /// Leaves the scripts of all local recipients to the queue worker.
    pub async fn postpone(&self, envelope: &mut Envelope) -> Result<()> {
        envelope.postpone_scripts();
        self.end_round(envelope, Round::default()).await.map(drop)
    }

    /// Removes the recipients that have no active script from [`Envelope::unfiltered`], so that the message need not
    /// be read for them.
    pub async fn skip_unscripted(&self, envelope: &mut Envelope) -> Result<()> {
        let mut scripted = Vec::new();
        for at in &envelope.unfiltered {
            if let DeliveryTarget::Local { account, domain } = envelope.recipients[*at as usize].target
                && !ActiveScripts::read(&self.directory, account, domain).await?.in_order().is_empty()
            {
                scripted.push(*at);
            }
        }
        envelope.unfiltered = scripted;
        Ok(())
    }

    /// Returns the addresses to which an account's scripts would redirect a message. Carries out no action.
    pub async fn redirect_targets(&self, account: &Account, facts: &Facts<'_>) -> Result<Vec<SmtpAddress>> {
        let active = ActiveScripts::read(&self.directory, account.id, account.domain).await?;
        let scripts = active.in_order();
        if !scripts.iter().any(|one| can_redirect(&one.script.text)) {
            return Ok(Vec::new());
        }
        let mailboxes = OnceLock::new();
        let lookups = Lookups {
            directory: &self.directory,
            database: self.deliverer.database(),
            account,
            cache: &self.cache,
            mail: &self.mail,
            mailboxes: &mailboxes,
        };
        let mut chain = ScriptChain::new(&scripts, Vec::new());
        let ran = lookups.run(&mut chain, facts).await?;
        let of_domain = actions_of_domain(scripts.iter().map(|script| script.is_of_domain).zip(&ran.results));
        let mut targets = Vec::new();
        for action in &ran.outcome.actions {
            let Action::Redirect { address, .. } = action else { continue };
            let Ok(target) = address.parse::<SmtpAddress>() else { continue };
            if of_domain.contains(&action)
                || may_redirect(&self.directory, account, target.address().as_ref()).await?
            {
                targets.push(target);
            }
        }
        Ok(targets)
    }

    /// Runs the scripts of the recipients at these positions, as long as the envelope has space.
    async fn run_round(
        &self,
        message: &mut PreparedMessage,
        mut waiting: VecDeque<usize>,
        is_queued: bool,
    ) -> Result<Round> {
        let mut round = Round { is_queued, ..Round::default() };
        let mut space = None;
        self.check_and_mark(message).await?;
        while let Some(at) = waiting.pop_front() {
            let DeliveryTarget::Local { account, domain } = message.envelope.recipients[at].target else {
                continue;
            };
            // The scripts of a copy in quarantine run at its release. They could discard it, or show its text.
            if message.envelope.recipients[at].is_final()
                || quarantine::of(&message.envelope, account, domain).is_some()
            {
                continue;
            }
            let scripts = ActiveScripts::read(&self.directory, account, domain).await?;
            let scripts = scripts.in_order();
            if scripts.is_empty() || Box::pin(self.is_recalled(message, domain, &mut round)).await? {
                continue;
            }
            let space = space.get_or_insert_with(|| Space::of(&message.envelope));
            if space.is_used_up(round.follow_ups.len()) {
                message.envelope.unfiltered.push(at as u32);
                continue;
            }
            round.redirect_octets = space.for_redirects();
            let decision = match Box::pin(self.decide(message, at, scripts, &mut round)).await {
                Ok(Some(decision)) => decision,
                Ok(None) => continue,
                // One recipient that has used up its memory does not hold up the others.
                Err(Error::Overloaded(_)) if message.envelope.recipients.len() > 1 => {
                    message.envelope.unfiltered.push(at as u32);
                    continue;
                }
                Err(error) => return Err(error),
            };
            decision.steps.into_iter().for_each(|step| self.deliverer.trace().record(step.of(message.id)));
            round.rejections.extend(decision.rejection.map(|rejection| (at, rejection)));
            let before = message.envelope.recipients.len();
            for redirect in decision.redirects {
                if let Some(journal) = &mut message.envelope.journal {
                    journal.redirects.extend(redirect.target.clone().map(|target| (domain, target)));
                }
                let target = redirect.target.as_ref().map(SmtpAddress::from);
                let first = message.envelope.recipients.len();
                space.add_recipients(&mut message.envelope, at, redirect, decision.route.clone());
                self.judge_redirect(message, domain, first, target).await?;
            }
            space.add_filing(&mut message.envelope, decision.filing);
            if message.envelope.recipients.len() > before {
                self.check_and_mark(message).await?;
                let sender = message.envelope.sender.clone();
                let original = Original { sender: &sender, octets: &message.octets };
                let lists = self.deliverer.blocked_senders();
                blocked_senders::apply(lists.as_ref(), original, &mut message.envelope, before).await?;
            }
            // A rule leaves the scripts of the recipients that it adds to the queue worker.
            let Envelope { recipients, unfiltered, .. } = &message.envelope;
            waiting.extend((before..recipients.len()).filter(|at| !unfiltered.contains(&(*at as u32))));
        }
        Ok(round)
    }

    /// Returns whether a domain has recalled the message while it waited. No script may then forward or answer it.
    async fn is_recalled(
        &self,
        message: &PreparedMessage,
        domain: DomainId,
        round: &mut Round,
    ) -> Result<bool> {
        let original = message.envelope.routes.as_ref().and_then(|routes| routes.original);
        let Some(id) = original.or(round.is_queued.then_some(message.id)) else { return Ok(false) };
        if let Some(known) = round.recalls.get(&domain) {
            return Ok(*known);
        }
        let is_recalled = self.mail.withheld_message(domain, WithheldKind::Recalled, id).await?.is_some();
        round.recalls.insert(domain, is_recalled);
        Ok(is_recalled)
    }

    /// Judges the message for `target`, to which a script in the domain `adder` has redirected it. Its recipients begin at
    /// the position `first`.
    async fn judge_redirect(
        &self,
        message: &mut PreparedMessage,
        adder: DomainId,
        first: usize,
        target: Option<SmtpAddress>,
    ) -> Result<()> {
        let PreparedMessage { id, envelope, octets, .. } = message;
        let recipients =
            (first..envelope.recipients.len()).filter_map(|at| Some((at, target.clone()?))).collect();
        let sender = envelope.sender.clone();
        let original = Original { sender: &sender, octets: &octets[..] };
        let added = Added { id: *id, adder, octets: &*octets, original, recipients };
        let ruling = Ruling { deliverer: &self.deliverer, directory: &self.directory };
        later_forwards::judge(ruling, added, envelope).await
    }

    /// Asks the domains of the recipients for their verdicts and marks, which the scripts see.
    async fn check_and_mark(&self, message: &mut PreparedMessage) -> Result<()> {
        let PreparedMessage { id, envelope, octets, .. } = message;
        let octets = async { Ok((octets.clone(), ())) };
        Ruling { deliverer: &self.deliverer, directory: &self.directory }
            .apply(*id, envelope, octets)
            .await?;
        marking::mark(&self.directory, envelope).await
    }

    async fn end_round(&self, envelope: &mut Envelope, round: Round) -> Result<Vec<FollowUp>> {
        self.reject(envelope, round.rejections).await?;
        let database = self.deliverer.database();
        // A message from quarantine may have arrived weeks ago.
        return_path::rewrite(&self.directory, database, envelope, Timestamp::now()).await?;
        Ok(round.follow_ups)
    }

    /// Runs the scripts for one recipient. Returns `None` if the account has just been deleted.
    async fn decide(
        &self,
        message: &PreparedMessage,
        at: usize,
        scripts: Vec<ActiveScript<'_>>,
        round: &mut Round,
    ) -> Result<Option<Decision>> {
        let DeliveryTarget::Local { account: id, .. } = message.envelope.recipients[at].target else {
            return Ok(None);
        };
        let Some(account) = self.directory.account(id).await? else { return Ok(None) };
        let envelope = &message.envelope;
        let recipient = &message.envelope.recipients[at];
        let mailboxes = OnceLock::new();
        let sender = envelope.sender.as_ref().map(ToString::to_string);
        let address = recipient.address.to_string();
        let verdict = envelope.verdict_of(account.id, account.domain);
        let added_header = envelope.added_header_for(account.id, envelope.header_domain(at, account.domain));
        // Where a user sends from is private, as in the Received field.
        let peer = envelope.origin.peer.filter(|_| envelope.origin.account.is_none());
        let facts = Facts {
            added_header: added_header.as_bytes(),
            message: &message.octets,
            sender: sender.as_deref().unwrap_or_default(),
            recipient: &address,
            now: envelope.origin.received,
            is_junk: envelope.is_junk_for(account.id, account.domain),
            spam_percent: verdict.map(|verdict| verdict.score_tenths.min(100) as u8),
            virus_score: verdict.and_then(|verdict| virus_score(verdict.virus_scan)),
            host: self.host.as_str(),
            remote_ip: &peer.map(|peer| peer.to_string()).unwrap_or_default(),
        };
        let lookups = Lookups {
            directory: &self.directory,
            database: self.deliverer.database(),
            account: &account,
            cache: &self.cache,
            mail: &self.mail,
            mailboxes: &mailboxes,
        };
        let plan = Plan {
            directory: &self.directory,
            mail: &self.mail,
            message,
            recipient,
            position: at,
            account: &account,
            mailboxes: &mailboxes,
            deliverer: &self.deliverer,
            redirect_octets: round.redirect_octets,
        };
        let ChainResult { decision, outcome, results } = run_chain(scripts, &lookups, &plan, &facts).await?;
        let received = Received::new(message, recipient, account.clone());
        for (script, result) in &results {
            self.record(message.id, &account, *script, result);
            if let ScriptResult::Failed(error) = result
                && !script.is_of_domain
            {
                round.follow_ups.push(FollowUp::failure(received.clone(), script.script, error));
            }
        }
        let of_domain =
            actions_of_domain(results.iter().map(|(script, result)| (script.is_of_domain, result)));
        round.follow_ups.extend(FollowUp::of(&received, message, &added_header, &outcome, &of_domain));
        Ok(Some(decision))
    }

    /// Records a script's result in the log and in the message trace.
    fn record(&self, id: QueueId, account: &Account, script: ActiveScript<'_>, result: &ScriptResult) {
        let name = &script.script.name;
        let of_domain = script.is_of_domain;
        let address = &account.address;
        let named = |step: &str| {
            let domain = of_domain.then(|| address.domain().to_string());
            let step = steps::step(step).with("account", address.to_string()).with("script", name.clone());
            step.with_some("domain", domain)
        };
        let step = match result {
            ScriptResult::Skipped => return,
            ScriptResult::Finished(actions) => {
                let count = |is_meant: fn(&&Action) -> bool| actions.iter().filter(is_meant).count();
                let copies = count(|action| matches!(action, Action::File(_)));
                let redirects = count(|action| matches!(action, Action::Redirect { .. }));
                // Meaning: a mail filter script has run. If there are neither copies nor redirects, the
                // script has discarded or rejected the message.
                tracing::info!(%id, account = %address, script = name, of_domain, copies, redirects, "filtered");
                named("filtered").with("actions", summary(actions))
            }
            ScriptResult::Failed(error) => {
                // Meaning: the message is in INBOX, and the script's owner has received a notice.
                tracing::warn!(%id, account = %address, script = name, of_domain, %error, "mail filter script failed");
                named("filter_failed").with("error", error.to_string())
            }
        };
        self.deliverer.trace().record(step.of(id));
    }

    /// Handles the recipients that reject a message which is not refused as a whole. The sender gets a DSN,
    /// provided that the sender is authenticated or is confirmed by SPF or DMARC. Any other sender address
    /// may be forged, so it gets no DSN. In that case the message goes to the Junk folder of each rejecting
    /// recipient. So does mail from a backup region, which must never cause a report.
    async fn reject(&self, envelope: &mut Envelope, rejections: Vec<(usize, Rejection)>) -> Result<()> {
        for (at, rejection) in rejections {
            let DeliveryTarget::Local { account, domain } = envelope.recipients[at].target else { continue };
            if may_report(envelope, domain) {
                let now = envelope.recipients[at].next_attempt;
                let failure = RecipientFailure::permanent("5.7.1", rejection.report_text(), None);
                envelope.record_failure(at, failure, now);
                sent_only::add_after_rejection(envelope, at);
                continue;
            }
            let mailboxes = self.mail.mailboxes(account).await?;
            let junk = mailboxes.iter().find(|one| one.special_use == Some(SpecialUse::Junk));
            let copy = FiledCopy { mailbox: junk.map(|junk| junk.id), flags: Vec::new(), edits: 0 };
            if let Some(filing) = envelope.filings.iter_mut().find(|filing| filing.account == account) {
                filing.copies = vec![copy];
            }
        }
        Ok(())
    }

    /// Decodes the return path of forwarded mail: returns the original sender, and the domain of the path.
    /// Returns `None` if this installation did not create the path, or if the path has expired.
    pub async fn original_sender(&self, path: &SmtpAddress) -> Result<Option<(SmtpAddress, DomainId)>> {
        let MailDomain::Name(name) = path.domain() else { return Ok(None) };
        let Some(domain) = self.directory.domain(name).await? else { return Ok(None) };
        let sender = match return_path::stored_sender(path.local_part()) {
            Some(id) => {
                let mut tx = self.deliverer.database().begin();
                let stored = idempotency::load_result::<String>(&mut tx, id).await?;
                stored.and_then(|sender| sender.parse().ok())
            }
            None => {
                let secret = self.directory.mail_secret().await?;
                ReturnPaths::of_today(&secret).original(path.local_part())
            }
        };
        Ok(sender.map(|sender| (sender, domain.id)))
    }
}

/// What the scripts of one recipient have decided.
struct ChainResult<'s> {
    decision: Decision,
    outcome: Outcome,
    /// Each script with its result.
    results: Vec<(ActiveScript<'s>, ScriptResult)>,
}

/// Runs the scripts until their actions can be carried out and fit into the envelope. A script that prevents
/// this fails, and the others run again.
async fn run_chain<'s>(
    mut scripts: Vec<ActiveScript<'s>>,
    lookups: &Lookups<'_>,
    plan: &Plan<'_>,
    facts: &Facts<'_>,
) -> Result<ChainResult<'s>> {
    let mut too_large = Vec::new();
    loop {
        let mut chain = ScriptChain::new(&scripts, plan.earlier_edits());
        let (decision, ran) = loop {
            let ran = lookups.run(&mut chain, facts).await?;
            let of_domain =
                actions_of_domain(scripts.iter().map(|script| script.is_of_domain).zip(&ran.results));
            let decided = plan.decide(&ran.outcome, &of_domain).await?;
            match decided {
                Ok(decision) => break (decision, ran),
                Err((action, reason)) => chain.fail(&ran, &action, reason),
            }
        };
        drop(chain);
        if decision.filing.octets() <= RECIPIENT_FILING_OCTETS {
            let results = scripts.into_iter().zip(ran.results).chain(too_large).collect();
            return Ok(ChainResult { decision, outcome: ran.outcome, results });
        }
        // The account's script fails first, so that it cannot switch off those of its domain.
        let own = scripts.iter().position(|script| !script.is_of_domain);
        let reason = format!("flags and header changes take more than {RECIPIENT_FILING_OCTETS} octets");
        let failure = ScriptResult::Failed(ScriptError::new(1, reason));
        too_large.push((scripts.remove(own.unwrap_or(scripts.len() - 1)), failure));
    }
}

/// Returns `false` if a script is sure to redirect no message.
fn can_redirect(script: &str) -> bool {
    let script = script.to_ascii_lowercase();
    script.contains("redirect") || script.contains("include")
}

fn actions_of_domain<'r>(results: impl Iterator<Item = (bool, &'r ScriptResult)>) -> Vec<&'r Action> {
    let mut actions = Vec::new();
    for result in results {
        if let (true, ScriptResult::Finished(all)) = result {
            actions.extend(all);
        }
    }
    actions
}

fn failed(error: Error) -> Reply {
    tracing::warn!(%error, "cannot run mail filter scripts");
    reply_for(&error)
}

/// Returns the value of `virustest` (RFC 5235 §3).
fn virus_score(scan: VirusScan) -> Option<u8> {
    match scan {
        VirusScan::NotScanned => None,
        VirusScan::Clean => Some(1),
        VirusScan::Suspicious => Some(4),
        VirusScan::Infected => Some(5),
    }
}

/// Returns whether the sender may get a report about a rejection by a recipient in this domain.
fn may_report(envelope: &Envelope, domain: DomainId) -> bool {
    let is_handed_over =
        envelope.routes.as_ref().is_some_and(|routes| routes.usual.path == DeliveryPath::HandOver);
    let is_confirmed = envelope.verdict_for(domain).is_some_and(|verdict| verdict.is_sender_confirmed);
    envelope.origin.account.is_some() || is_confirmed && !is_handed_over
}

/// Returns the reply if every recipient rejects the message, unless only a report can tell the exact reason
/// and the sender would get one.
fn refusal(envelope: &Envelope, rejections: &[(usize, Rejection)]) -> Option<Reply> {
    let (_, first) = rejections.first().filter(|_| rejections.len() == envelope.recipients.len())?;
    let is_reported = |one: &Recipient| {
        let DeliveryTarget::Local { account, domain } = one.target else { return false };
        may_report(envelope, domain)
            && !envelope.is_junk_for(account, domain)
            && one.notify.is_none_or(|notify| notify.failure)
    };
    // A report hides the reasons of recipients that the sender has not named.
    let is_direct = envelope.groups.is_none() && envelope.forwards.is_empty();
    let prefers_report = rejections.iter().any(|(_, rejection)| rejection.needs_report())
        && envelope.sender.is_some()
        && is_direct
        && envelope.recipients.iter().all(is_reported);
    (!prefers_report).then(|| first.reply())
}
