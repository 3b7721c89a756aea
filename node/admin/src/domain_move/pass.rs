//! One pass over one account: copies its mail as its stage allows, brings the rest, and stores the result.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_net::budget::{self, Payer};
use sterna_node_import::copy::{self, Comparison, Follow, Options};
use sterna_node_import::failure::FailureKind;
use sterna_node_import::imap::ImapSource;
use sterna_storage_auxiliary::domain_moves::{
    Claim, MoveSnapshot, MovingAccount, Problem, ProblemKind, Stage,
};
use sterna_storage_directory::{Account, AdminRole};
use tokio::sync::watch;
use tokio::time::Instant;

use super::access::Access;
use super::extras::{self, Brought, Extras};
use super::failure::{Failure, own_failure};
use super::login::{Login, OldUser};
use super::meter::{Meter, Reading};
use super::thread::on_thread;
use super::{back, crashes, passwords, report, roster};
use crate::mail_imports::ImportState;

/// Interval of the passes over an account.
const PASS_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// That interval in the first hour after a switch, in which the old server is most likely to get further mail.
const EARLY_INTERVAL: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(60 * 60);
/// Interval of the comparisons, which also bring scripts, shares, calendars and contacts.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// Interval at which a pass stores its progress, and checks its claim.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// How long one pass over an account takes at most, so that a slow source cannot keep the slots of a node.
///
/// Past the limit: the pass fails, and a later one continues it.
const MOVE_PASS_TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);

/// A pass that is about to begin.
pub(super) struct Pass {
    pub(super) state: Arc<ImportState>,
    pub(super) login: Arc<Login>,
    /// The role of the move's owner.
    pub(super) role: Arc<AdminRole>,
    pub(super) claim: Claim,
    /// Whether a switch waits for a connection. The pass is dropped when the sender is.
    pub(super) is_wanted: watch::Receiver<bool>,
}

/// How a pass has ended.
pub(super) enum Ending {
    /// The source has answered.
    Advanced,
    /// The pass has failed, and the one before it had not.
    FirstFailure(Failure),
    /// It was interrupted, or has failed again.
    Other,
}

/// What a pass without an error has reached.
enum Reached {
    /// Its turn was over, or the login has changed.
    Part,
    /// Its end, with or without a comparison.
    End(Option<Compared>),
}

/// What a comparison has found, and how far the things beside mail were brought.
struct Compared {
    /// Messages of the source that are here.
    messages: u64,
    /// What could not be brought, or a refused login for scripts, calendars or contacts.
    gap: Option<Failure>,
    /// Whether one of those, or a share, is lacking.
    lacks_extras: bool,
    has_all_shares: bool,
}

/// A pass that has begun, with the state that it has found.
struct Begun<'a> {
    pass: &'a Pass,
    account: MovingAccount,
    snapshot: MoveSnapshot,
    at: Instant,
    reading: Cell<Option<Reading>>,
}

impl Pass {
    pub(super) async fn run(self) -> Ending {
        let state = self.state.clone();
        let claim = self.claim;
        let work = move || async move {
            // With turns for each account, one move would take all turns of the node.
            budget::use_turns_of(Payer::Move(claim.domain));
            let mut sender = self.is_wanted.clone();
            tokio::select! {
                biased;
                () = async { while sender.changed().await.is_ok() {} } => None,
                ending = Box::pin(self.attempt()) => ending,
            }
        };
        let pass = Box::pin(on_thread(state.clone(), Payer::Account(claim.account), work));
        crashes::watch(&state, claim, pass).await.ok().flatten().flatten().flatten().unwrap_or(Ending::Other)
    }

    /// Returns `None` if the claim has lapsed, or the store has failed. The account then stays due.
    async fn attempt(&self) -> Option<Ending> {
        let moves = &self.state.domain_moves;
        let (account, snapshot) = moves.update_account(self.claim, |_, _| {}).await.ok()??;
        if snapshot.halt().is_some() || !account.is_due(&snapshot) {
            return None;
        }
        let begun = Begun { pass: self, account, snapshot, at: Instant::now(), reading: Cell::new(None) };
        let result = tokio::select! {
            result = Box::pin(begun.transfer()) => result,
            () = begun.store_progress() => return None,
            () = tokio::time::sleep(MOVE_PASS_TIMEOUT) => Err(Failure::new(ProblemKind::Other, "no answer")),
        };
        begun.conclude(result).await
    }
}

impl Begun<'_> {
    /// Stores the progress at intervals. Completes when the pass must end.
    async fn store_progress(&self) {
        let before = &self.account;
        loop {
            tokio::time::sleep(PROGRESS_INTERVAL).await;
            let reading = self.reading.get();
            let elapsed = self.at.elapsed();
            let apply = |account: &mut MovingAccount, _: &MoveSnapshot| {
                if let Some(reading) = reading {
                    reading.apply(account, before, elapsed);
                }
            };
            match self.pass.state.domain_moves.update_account(self.pass.claim, apply).await {
                Ok(Some((_, snapshot))) if snapshot.halt().is_none() => {}
                Ok(_) => return,
                // While the store fails, the pass cannot change anything either.
                Err(_) => {}
            }
        }
    }

    async fn transfer(&self) -> Result<Reached, Failure> {
        let (account, Some(user)) = self.admit().await? else { return Ok(Reached::Part) };
        self.copy(&account, &user).await.map_err(|error| Failure::of(&error))
    }

    /// Checks the rights to the account, and finds its credential. Completes a switch that was interrupted before
    /// the account's setting was written.
    async fn admit(&self) -> Result<(Arc<Account>, Option<OldUser>), Failure> {
        let Pass { state, login, role, claim, .. } = self.pass;
        let MovingAccount { id, stage, .. } = &self.account;
        let account = state.directory.account(*id).await.map_err(own_failure)?;
        let account = account.filter(|account| account.domain == claim.domain);
        let mut account =
            account.ok_or_else(|| Failure::new(ProblemKind::Other, "the account is not in the domain"))?;
        if !role.covers(&state.directory.covering_role(*id).await.map_err(own_failure)?) {
            let cause = "the account has more rights than the administrator of the move";
            return Err(Failure::new(ProblemKind::Rights, cause));
        }
        if stage.is_transition() {
            account = roster::apply_stage(state, *id, *stage).await.map_err(own_failure)?;
        }
        let snapshot = &self.snapshot;
        let access =
            Access { state, login, role, claim: *claim, snapshot, entry: &self.account, account: &account };
        let user = Box::pin(access.user()).await?;
        Ok((account, user))
    }

    async fn copy(&self, account: &Account, user: &OldUser) -> anyhow::Result<Reached> {
        let Pass { state, login, claim, is_wanted, .. } = self.pass;
        let stage = self.account.stage;
        let settings = &self.snapshot.job.source;
        let follow = match stage {
            Stage::Switched => Follow::AddOnly,
            _ if self.account.may_delete(&self.snapshot) => Follow::ChangesAndDeletions,
            _ => Follow::Changes,
        };
        let options = Options {
            follow,
            exclude: settings.exclude.clone(),
            accepts_mass_deletion: self.account.accepts_mass_deletion,
            ..Options::default()
        };
        let is_wanted = (!stage.is_transition()).then_some(is_wanted);
        let mut meter = Meter { reading: &self.reading, found: Comparison::default(), is_wanted };
        let returned = Box::pin(back::return_mail(state, user, &self.account, &settings.exclude)).await?;
        let mut source = ImapSource::connect(user.server(), state.message_octets).await?;
        if self.account.owes_password {
            Box::pin(passwords::adopt(state, *claim, account, &user.server().proof)).await?;
        }
        let kept_names = Box::pin(copy::kept_names(&source, &*user.target, &options)).await?;
        let copied = copy::run_pass(&mut source, &*user.target, &mut meter, &options).await;
        let created = std::mem::take(&mut *user.target.created.lock());
        let extras = Extras {
            created,
            imap: user.server(),
            kept_names,
            sieve_port: settings.sieve_port,
            dav: settings.dav_url.as_deref().map(|url| login.dav_place(url, &self.account.address)),
            tokens: login.tokens(),
            follow: if self.account.owes_changes { follow.max(Follow::Changes) } else { follow },
            follows_shares: stage != Stage::Switched || self.account.owes_shares,
            is_switched: stage != Stage::Following,
        };
        let is_milestone = stage.is_transition() || self.account.last_pass.is_none() || returned.is_some();
        let is_due =
            self.account.comparison_due <= self.snapshot.now || self.account.is_requested(&self.snapshot);
        let is_copied = copied.as_ref().is_ok_and(|totals| !totals.is_stopped);
        // A refused login is not repeated so soon.
        let is_refused =
            self.account.problem.as_ref().is_some_and(|one| one.kind == ProblemKind::CredentialRefused);
        let has_failures = meter.found.left_behind_count > 0;
        let is_outdated = has_failures != self.account.is_incomplete && (has_failures || !is_refused);
        let compares = is_copied && (is_milestone || is_due || is_outdated);
        if !compares {
            drop(source);
            // A full quota or a doubtful deletion may hold up an account for days.
            let kind = copied.as_ref().err().map(FailureKind::of);
            if matches!(kind, None | Some(FailureKind::QuotaFull | FailureKind::SourceSuspicious)) {
                extras::renew_shares(state, account, extras).await;
            }
            return Ok(if copied?.is_stopped { Reached::Part } else { Reached::End(None) });
        }
        let compared = copy::compare(&mut source, &*user.target, &options).await?;
        // A pass has one connection at a time.
        drop(source);
        let brought = extras::bring(state, account, extras).await;
        let mut report = report::report(&compared, &meter.found, &brought);
        back::add_to_report(state, *claim, stage, returned.as_ref(), &mut report).await?;
        state.domain_moves.set_report(*claim, &report).await?;
        let gap = match &brought.refused_login {
            Some(cause) => Some(Failure::new(ProblemKind::CredentialRefused, cause)),
            None => report::gap(&compared, &meter.found, &brought, stage).as_deref().map(Failure::incomplete),
        };
        let Brought { is_incomplete: lacks_extras, has_all_shares, .. } = brought;
        let messages = report.there.saturating_sub(report.missing).min(report.here);
        Ok(Reached::End(Some(Compared { messages, gap, lacks_extras, has_all_shares })))
    }

    /// Stores the result.
    async fn conclude(&self, result: Result<Reached, Failure>) -> Option<Ending> {
        let before = &self.account;
        let begun = &self.snapshot;
        let reading = self.reading.get();
        // A problem without a failed pass is the gap that a comparison has found. Mail is copied as usual, and the
        // problem lasts until a comparison finds none.
        let gap = before.problem.as_ref().filter(|_| before.failures == 0);
        let is_user_proven = !matches!(*self.pass.login, Login::Master(..));
        let problem = |failure: &Failure, at: &MoveSnapshot| Problem {
            kind: failure.kind,
            text: failure.text.clone(),
            since: before.problem.as_ref().map_or(at.now, |problem| problem.since),
        };
        let apply = |account: &mut MovingAccount, at: &MoveSnapshot| {
            if let Some(reading) = reading {
                reading.apply(account, before, Duration::ZERO);
            }
            account.octets_per_second = 0;
            account.failures = 0;
            account.problem = gap.cloned();
            account.due = at.now;
            match &result {
                Ok(Reached::Part) => {}
                Ok(Reached::End(comparison)) => {
                    complete(account, begun, at, comparison.as_ref());
                    if let Some(compared) = comparison {
                        // A crash loses the progress of the last seconds.
                        account.copied_messages = account.copied_messages.max(compared.messages);
                        account.problem = compared.gap.as_ref().map(|failure| problem(failure, at));
                        account.is_incomplete = compared.gap.is_some();
                        account.is_user_proven = is_user_proven;
                    }
                    account.left_octets = (!account.is_incomplete).then_some(0);
                    // A decision that was made during this pass is for the next one.
                    account.accepts_mass_deletion &= !before.accepts_mass_deletion;
                }
                Err(failure) => {
                    if gap.is_some() {
                        account.comparison_due = at.now;
                    }
                    account.problem = Some(problem(failure, at));
                    account.failures = before.failures.saturating_add(1);
                    account.due = at.now.plus(failure.backoff(before.failures));
                    account.served = begun.job.requests;
                }
            }
        };
        self.pass.state.domain_moves.update_account(self.pass.claim, apply).await.ok()??;
        let account = &before.address;
        Some(match result {
            Ok(Reached::End(_)) if before.stage.is_transition() || before.last_pass.is_none() => {
                tracing::info!(%account, stage = ?before.stage, "move of an account has completed a stage");
                Ending::Advanced
            }
            Ok(_) => Ending::Advanced,
            Err(failure) if before.failures == 0 => {
                // Meaning: a pass of `sterna move` has failed. It is repeated.
                // Remedy: see `sterna move status`.
                tracing::warn!(%account, reason = failure.kind.name(), "move of an account paused");
                // A source that has returned mail does not hold up the other accounts.
                if reading.is_some() { Ending::Advanced } else { Ending::FirstFailure(failure) }
            }
            Err(_) => Ending::Other,
        })
    }
}

/// Records a complete pass, which has begun at `begun`.
fn complete(
    account: &mut MovingAccount,
    begun: &MoveSnapshot,
    at: &MoveSnapshot,
    comparison: Option<&Compared>,
) {
    if account.stage == Stage::GoingBack {
        return account.enter(Stage::Following, at.now);
    }
    if account.stage == Stage::Switching {
        account.enter(Stage::Switched, at.now);
    }
    if begun.now.since(account.since) >= back::MOVE_RETURN_WINDOW {
        account.went_back = None;
    }
    let is_early =
        account.went_back.is_some() || account.stage == Stage::Switched && at.now.since(account.since) < HOUR;
    account.due = at.now.plus(if is_early { EARLY_INTERVAL } else { PASS_INTERVAL });
    account.served = begun.job.requests;
    account.last_pass = Some(begun.now);
    if let Some(&Compared { lacks_extras, has_all_shares, .. }) = comparison {
        account.comparison_due = at.now.plus(if lacks_extras { HOUR } else { COMPARISON_INTERVAL });
        account.owes_changes &= lacks_extras;
        account.owes_shares &= !has_all_shares;
    }
}
