//! Hides the parts of a message's trace that the caller may not see. A step that names an address is visible
//! if that address is in the caller's scope. A sender also sees the delivery to the other servers that it has
//! addressed. What another account or domain of this server does with the message stays hidden.

use sterna_gateway_delivery::trace::steps::{
    ACCOUNT_ID, COPIES_LEFT, JUDGED, JUDGED_SEPARATELY, STOPPED_BY, SUBJECT, VERDICT_DETAILS,
};
use sterna_storage_auxiliary::trace::{Scope, Step, Term};
use sterna_storage_types::{AccountId, QueueId, Result, Timestamp, boxed};

use super::scope::CallerScope;

/// Returns the index entries with which a search for `terms` begins.
#[boxed]
pub async fn start(scope: &mut CallerScope<'_>, terms: &[Term]) -> Result<Scope> {
    for term in terms {
        // Such a term selects a part of the scope, or one message that the caller knows of.
        let is_narrower = match term {
            Term::Recipient(name) | Term::Sender(name) => scope.includes(name).await?,
            _ => true,
        };
        if is_narrower {
            return Ok(Scope { terms: vec![term.clone()], earlier_terms: vec![term.clone()] });
        }
    }
    let names = scope.names().await?;
    let with_recipient = |term: fn(String) -> Term| -> Vec<Term> {
        names.iter().flat_map(|name| [Term::Recipient(name.clone()), term(name.clone())]).collect()
    };
    // Earlier releases did not index mail by the account that sent or received it, which may have used any
    // alias.
    let earlier_terms = terms.first().map_or_else(|| with_recipient(Term::Sender), |term| vec![term.clone()]);
    Ok(Scope { terms: with_recipient(Term::Party), earlier_terms })
}

/// Returns whether the steps name a recipient with this address or domain. A search must not confirm a
/// recipient that the caller cannot see.
pub fn shows_recipient(steps: &[Step], wanted: &str) -> bool {
    shows(steps, &["recipient", "recipients"], wanted)
}

/// Returns whether the steps name a sender with this address or domain.
pub fn shows_sender(steps: &[Step], wanted: &str) -> bool {
    shows(steps, &["sender", "author"], wanted)
}

/// Returns whether the steps name a sender, a recipient or the Message-ID that a search for `wanted` finds.
pub fn shows_text(steps: &[Step], wanted: &str) -> bool {
    let has_id = |step: &Step| detail(step, "message_id").is_some_and(|id| id.eq_ignore_ascii_case(wanted));
    steps.iter().any(has_id) || shows(steps, &["sender", "author", "recipient", "recipients"], wanted)
}

/// Returns whether the steps show a subject that has all these words, which are in lower case.
pub fn shows_words(steps: &[Step], words: &str) -> bool {
    let mut subjects = steps.iter().filter_map(|step| detail(step, SUBJECT)).map(str::to_lowercase);
    subjects.any(|subject| words.split_whitespace().all(|word| subject.contains(word)))
}

/// Returns whether one of these details has this address, or an address in this domain.
fn shows(steps: &[Step], details: &[&str], wanted: &str) -> bool {
    let wanted = wanted.to_lowercase();
    let lists = steps.iter().flat_map(|step| details.iter().filter_map(|name| detail(step, name)));
    lists.flat_map(addresses).map(str::to_lowercase).any(|address| {
        address == wanted || address.rsplit_once('@').is_some_and(|(_, domain)| domain == wanted)
    })
}

/// Returns the steps that the caller may see, or `None` if the message does not concern the caller.
#[boxed]
pub async fn visible(
    scope: &mut CallerScope<'_>,
    id: QueueId,
    steps: Vec<Step>,
) -> Result<Option<Vec<Step>>> {
    let unreached = unreached(scope, id.time(), &steps).await?;
    let mut viewer = Viewer { scope, at: id.time(), addressed: Vec::new(), unreached, is_concerned: false };
    let mut shown = Vec::new();
    // The sender is identified by the login, because the sender address may be forged.
    let mut others = Vec::new();
    for step in steps {
        match detail(&step, "login") {
            Some(login) if viewer.scope.included(login, viewer.at).await? => {
                viewer.add_submission(&step).await?;
                shown.push(step);
            }
            _ => others.push(step),
        }
    }
    let is_sender = !shown.is_empty();
    let mut of_domains = Vec::new();
    for mut step in others {
        let of_domain = without_other_copies(&step);
        if viewer.restrict(&mut step).await? {
            shown.push(step);
        } else {
            of_domains.extend(of_domain);
        }
    }
    of_domains.retain(|step| has_copy_in(&shown, detail(step, "recipient")));
    let count = |name: &str| {
        shown.iter().filter(|step| step.name == name && detail(step, ACCOUNT_ID).is_some()).count()
    };
    let has_copy_in_quarantine = count("quarantined") > count("released");
    of_domains.retain(|step| step.name != "deleted" || has_copy_in_quarantine);
    shown.extend(of_domains);
    show_own_verdict(&mut shown);
    shown.sort_by_key(|step| step.at);
    if !is_sender {
        hide_queue_of_others(&mut shown);
    }
    Ok(viewer.is_concerned.then_some(shown))
}

/// Returns the addresses in the scope, in lower case, from which another company has kept the message: by a rule, or
/// because it still waits with its sender.
async fn unreached(scope: &mut CallerScope<'_>, at: Timestamp, steps: &[Step]) -> Result<Vec<String>> {
    let is_before_delivery = |step: &Step| {
        matches!(
            step.name.as_str(),
            "accepted"
                | JUDGED
                | "suspected"
                | "rule_matched"
                | "journaled"
                | "queued"
                | "held"
                | "cancelled"
        ) || detail(step, "reason") == Some("copy of sent mail")
    };
    let is_waiting = steps.iter().any(|step| step.name == "held") && steps.iter().all(is_before_delivery);
    // Another way may lead to the same address.
    let has_copy = |address: &str| {
        let mut copies = steps.iter().filter(|step| matches!(step.name.as_str(), "filed" | "quarantined"));
        copies.any(|step| detail(step, "recipient") == Some(address))
    };
    let mut found = Vec::new();
    for step in steps {
        let keeper = detail(step, STOPPED_BY).or(detail(step, "login").filter(|_| is_waiting));
        let named = ["for", "recipient", "recipients"].into_iter().find_map(|name| detail(step, name));
        let Some((keeper, named)) = keeper.zip(named) else { continue };
        for address in addresses(named) {
            if scope.included(address, at).await?
                && !scope.included(keeper, at).await?
                && !scope.are_colleagues(keeper, address).await?
                && !has_copy(address)
            {
                found.push(address.to_lowercase());
            }
        }
    }
    Ok(found)
}

/// Returns what a user may know of a step that has changed all copies in a domain: its own copy is among them.
fn without_other_copies(step: &Step) -> Option<Step> {
    let is_for_all = matches!(step.name.as_str(), "recalled" | "restored" | "released" | "deleted")
        && detail(step, COPIES_LEFT).is_none();
    let domain = detail(step, "recipient").filter(|_| is_for_all)?;
    let details = vec![("recipient".to_owned(), domain.to_owned())];
    Some(Step { at: step.at, name: step.name.clone(), details })
}

fn has_copy_in(steps: &[Step], domain: Option<&str>) -> bool {
    let copies = steps.iter().filter(|step| matches!(step.name.as_str(), "filed" | "quarantined"));
    let mut recipients = copies.filter_map(|step| detail(step, "recipient"));
    recipients.any(|address| address.rsplit_once('@').map(|(_, domain)| domain) == domain)
}

/// Removes the actions on a queue entry in which only the recipients of others were left.
fn hide_queue_of_others(shown: &mut Vec<Step>) {
    let is = |step: &Step, names: &[&str]| names.contains(&step.name.as_str());
    if shown.iter().any(|step| is(step, &["queued", "deferred"])) {
        return;
    }
    let Some(last) =
        shown.iter().rposition(|step| is(step, &["filed", "quarantined", "discarded", "forwarded"]))
    else {
        return;
    };
    let is_on_entry = |step: &Step| {
        is(step, &["held", "released", "retried", "cancelled"]) && detail(step, "recipient").is_none()
    };
    let later = shown.split_off(last + 1);
    shown.extend(later.into_iter().filter(|step| !is_on_entry(step)));
}

/// Replaces an overall verdict that may be another recipient's by the first one that the caller may see.
fn show_own_verdict(shown: &mut [Step]) {
    let is_of_verdict = |name: &str| VERDICT_DETAILS.contains(&name);
    let own = shown.iter().find(|step| step.name == JUDGED);
    let mut own = own.map(|step| step.details.clone()).unwrap_or_default();
    own.retain(|(name, _)| is_of_verdict(name));
    for step in shown.iter_mut().filter(|step| detail(step, JUDGED_SEPARATELY).is_some()) {
        step.details.retain(|(name, _)| name != JUDGED_SEPARATELY && !is_of_verdict(name));
        step.details.extend(own.iter().cloned());
    }
}

/// The caller's view of one message.
struct Viewer<'v, 'a> {
    scope: &'v mut CallerScope<'a>,
    /// When the message arrived.
    at: Timestamp,
    /// The recipients at other servers that the caller has addressed.
    addressed: Vec<String>,
    /// See [`unreached`]. They count as outside the scope.
    unreached: Vec<String>,
    is_concerned: bool,
}

impl Viewer<'_, '_> {
    async fn add_submission(&mut self, step: &Step) -> Result<()> {
        self.is_concerned = true;
        for address in detail(step, "recipients").into_iter().flat_map(addresses) {
            if self.scope.is_remote(address).await? {
                self.addressed.push(address.to_owned());
            }
        }
        Ok(())
    }

    /// Removes the details that the caller may not see. Returns whether the step is visible.
    async fn restrict(&mut self, step: &mut Step) -> Result<bool> {
        if let Some(id) = detail(step, ACCOUNT_ID).and_then(|id| id.parse().ok())
            && !self.scope.includes_account(AccountId(id)).await?
        {
            return Ok(false);
        }
        // The sender must not learn that an address of its own choice is an archive.
        let is_archive = step.name == "journaled";
        // Where a user sends from is private, as in the Received field.
        if detail(step, "login").is_some() {
            step.details.retain(|(name, _)| !matches!(name.as_str(), "client" | "helo"));
        }
        let mut kept = Vec::new();
        for (name, value) in std::mem::take(&mut step.details) {
            let is_subject = matches!(name.as_str(), "recipient" | "recipients" | "account" | "group");
            if !is_subject && !matches!(name.as_str(), "to" | "login" | STOPPED_BY) {
                kept.push((name, value));
                continue;
            }
            let mut left = Vec::new();
            for address in addresses(&value) {
                let is_own = self.scope.included(address, self.at).await?
                    && !self.unreached.contains(&address.to_lowercase());
                self.is_concerned |= is_own && is_subject;
                if is_own || (!is_archive && self.addressed.iter().any(|known| known == address)) {
                    left.push(address);
                }
            }
            if !left.is_empty() {
                kept.push((name, left.join(", ")));
            } else if is_subject && !(name == "recipients" && step.name == "accepted") {
                // A recipient that was reached through an alias still sees how the message arrived.
                return Ok(false);
            }
        }
        step.details = kept;
        Ok(true)
    }
}

/// Returns a detail of a step.
pub fn detail<'s>(step: &'s Step, name: &str) -> Option<&'s str> {
    step.details.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
}

/// Splits a list of addresses, which may end with `and 3 others`.
pub fn addresses(list: &str) -> impl Iterator<Item = &str> {
    split_number(list).map_or(list, |(list, _)| list).split(',').map(str::trim)
}

/// Returns the number of addresses that such a list leaves out.
pub fn omitted_addresses(list: &str) -> usize {
    split_number(list).and_then(|(_, number)| number.parse().ok()).unwrap_or(0)
}

fn split_number(list: &str) -> Option<(&str, &str)> {
    list.strip_suffix(" others")?.rsplit_once(" and ")
}
