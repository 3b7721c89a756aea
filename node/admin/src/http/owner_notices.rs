//! Tells the owners of accounts what a pause has put out of force, and of each new forward to an outside address.

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_delivery::scripts::{Notices, filter_targets};
use sterna_gateway_language::{Language, translatable};
use sterna_node_api::{PausedKind, PausedView};
use sterna_node_jmap::console_script::CONSOLE_SCRIPT;
use sterna_storage_directory::{Account, Directory, revision_of};
use sterna_storage_kv::shards::{Duty, Outcome, Shards, Worker};
use sterna_storage_types::{AccountId, Address, Result};

use super::api::access::paused;
use super::error::ApiResult;
use super::state::ApiState;

/// Interval of the rounds that no change of the directory has caused.
const INTERVAL: Duration = Duration::from_secs(60);
/// Delay of the notice of a pause. The reset of a stolen account pauses twice if its password was a given one.
const PAUSE_NOTICE_DELAY: Duration = Duration::from_secs(1);
/// Most paused items that a notice names.
const NAMED_ITEMS: usize = 100;

impl ApiState {
    /// Returns the worker that sends these notices.
    pub fn notice_worker(self: Arc<Self>) -> Worker {
        let changes = self.directory.subscribe();
        Worker::calling("owner_notices", INTERVAL, self, |state, shards| Box::pin(round(state, shards)))
            .on_duty(Duty::Upkeep)
            .woken_by(changes)
    }
}

async fn round(state: &ApiState, shards: &Shards) -> Result<Outcome> {
    let Some(recovery) = &state.recovery else { return Ok(Outcome::CAUGHT_UP) };
    let mut outcome = Outcome::CAUGHT_UP;
    let mut due = Vec::new();
    let mut after = None;
    loop {
        let marks = state.directory.untold_accounts(after).await?;
        let Some((last, _)) = marks.last() else { break };
        after = Some(*last);
        let own = marks.into_iter().filter(|(account, _)| shards.owned().has_account(*account));
        due.extend(own.map(|(account, mark)| (account, mark, 0)));
    }
    // The notices of pauses wait together, after all others. An account that is paused again keeps its mark.
    for delay in [Duration::ZERO, PAUSE_NOTICE_DELAY] {
        if !due.is_empty() {
            tokio::time::sleep(delay).await;
        }
        for (account, mark, pauses) in std::mem::take(&mut due) {
            match Box::pin(tell(state, &recovery.notices, account, pauses)).await {
                Ok(Some(pauses)) => due.push((account, mark, pauses)),
                Ok(None) => state.directory.unmark_changed(&[(account, mark)]).await?,
                Err(error) => {
                    // Meaning: the notice of a pause or of a new forward is late.
                    // Remedy: nothing, unless it repeats.
                    tracing::warn!(%account, ?error, "cannot tell an account of its forwards, will retry");
                    outcome = Outcome::BEHIND;
                }
            }
        }
    }
    Ok(outcome)
}

/// Sends an account's notices. If it has more untold pauses than `awaited`, returns their number instead.
async fn tell(state: &ApiState, notices: &Notices, id: AccountId, awaited: u32) -> ApiResult<Option<u32>> {
    let directory = &state.directory;
    let Some((account, _)) = directory.accounts_with_roles(&[id]).await?.pop().flatten() else {
        return Ok(None);
    };
    let review = &account.review;
    let language = notices.language(&account).await;
    if account.has_shares_to_pause {
        state.mail.settle_account(directory, id).await?;
    }
    let paused = if review.untold_pauses > 0 { paused::views(state, &account).await? } else { Vec::new() };
    if !paused.is_empty() {
        if review.untold_pauses > awaited {
            return Ok(Some(review.untold_pauses));
        }
        let reason = language.translate(
            "Your password was replaced, or your account was secured. Somebody else may have set up the following, so it \
             is paused. Confirm what is yours in the settings of the webmail, or in My account.",
        );
        let lines: Vec<String> = paused.iter().take(NAMED_ITEMS).map(|item| line(language, item)).collect();
        let subject = language.translate("Forwards, filters or shares are paused");
        notices.send_to_inbox(&account, subject, &format!("{reason}\n\n{}\n", lines.join("\n"))).await?;
    }
    let mut outside = outside_targets(directory, &account).await?;
    let told: Vec<String> = outside.iter().map(|target| revision_of(target.as_bytes())).collect();
    outside.retain(|target| !review.told_forwards.contains(&revision_of(target.as_bytes())));
    if !outside.is_empty() {
        let text = format!(
            "{}\n\n{}\n\n{}\n",
            language.translate("Mail to you is now forwarded to these addresses outside your organization:"),
            outside.join("\n"),
            language.translate("If that was not you, tell your administrator at once.")
        );
        notices.send_to_inbox(&account, language.translate("Your mail is forwarded"), &text).await?;
    }
    if review.untold_pauses > 0 || told != review.told_forwards {
        let record = |account: &mut Account| -> Result<()> {
            account.review.untold_pauses = account.review.untold_pauses.saturating_sub(review.untold_pauses);
            account.review.told_forwards.clone_from(&told);
            Ok(())
        };
        directory.update_account(id, record).await?;
    }
    Ok(None)
}

/// Returns where the account's settings and its filter send mail outside its company. A target with a variable counts.
async fn outside_targets(directory: &Directory, account: &Account) -> Result<Vec<String>> {
    let mut targets = filter_targets(directory, account).await?;
    targets.extend(account.forward.iter().map(Address::to_string));
    let mut outside = Vec::new();
    for target in targets {
        if let Ok(address) = target.parse::<Address>()
            && !target.contains("${")
            && let Some(domain) = directory.receiving_domain(address.domain()).await?
            && directory.are_colleagues(account.domain, domain.id).await?
        {
            continue;
        }
        if !outside.contains(&target) {
            outside.push(target);
        }
    }
    Ok(outside)
}

fn line(language: Language, item: &PausedView) -> String {
    let is_own_script = item.kind == PausedKind::Filter && item.name == CONSOLE_SCRIPT;
    let kind = match item.kind {
        PausedKind::Forward => translatable("Forwarding"),
        PausedKind::Filter if is_own_script => translatable("Rules, forwarding and out-of-office reply"),
        PausedKind::Filter => translatable("Sieve script"),
        PausedKind::Folder => translatable("Shared mail"),
        PausedKind::Collection => translatable("Shared calendars or contacts"),
        PausedKind::Identity => translatable("Reply-To and Bcc"),
        PausedKind::Device => translatable("Device without a login"),
        PausedKind::Members => translatable("Members of a group"),
    };
    let name =
        if item.name.is_empty() || is_own_script { String::new() } else { format!(" ({})", item.name) };
    let to = if item.to.is_empty() { String::new() } else { format!(": {}", item.to.join(", ")) };
    format!("- {}{name}{to}", language.translate(kind)).replace(char::is_control, " ")
}
