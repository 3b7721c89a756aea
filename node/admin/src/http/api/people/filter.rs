//! Handlers for the out-of-office reply, the forwarding and the rules of an account. All three are one Sieve script, so
//! a user's forwarding has the rights and limits of a `redirect`.

use axum::Json;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_gateway_delivery::scripts::{forwarding_refusal, may_redirect, parse_within_budget};
use sterna_gateway_sieve::{SIEVE_REDIRECTS, Script};
use sterna_node_api::{TypedAddress, WithPropagation};
use sterna_node_jmap::console_script::{
    ActionKind, CONSOLE_SCRIPT, Comparison, ConsoleScript, FilterRule, Forwarding, Note, RuleAction,
    RuleCondition, RuleField,
};
use sterna_node_provision::administration::{AdminError, Cause};
use sterna_storage_directory::{Account, Resolution, ScriptSet};
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::{Address, Error, Timestamp};

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::confirmation::Confirmation;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};

/// The last second that a date with a four-digit year can express.
const LAST_SECOND: i64 = 253_402_300_799;

/// The out-of-office reply, the forwarding and the rules of an account.
#[derive(Serialize, JsonSchema)]
pub(crate) struct FilterView {
    /// Whether these settings filter the account's mail. A program that activates another script ends that.
    active: bool,
    /// The out-of-office reply.
    note: NoteView,
    /// The forwarding that the user has set.
    forwarding: Forwarding,
    /// The rules, in the order in which they apply.
    rules: Vec<FilterRule>,
    /// Name of the account's other script that filters its mail, after the rules.
    include: Option<String>,
    /// Whether the domain allows forwarding to other domains.
    external_forwarding: bool,
    /// Number of rules that other programs have added to the script, or have changed there. A change keeps them.
    other_rules: usize,
    /// Whether one of these is an out-of-office reply. Switching `note` on switches it off.
    other_note: bool,
    /// Whether another program has changed or removed some of these settings. They are shown as off.
    overridden: bool,
}

/// An out-of-office reply.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoteView {
    /// Whether the note is sent.
    active: bool,
    /// Subject of the reply; may be empty.
    subject: String,
    /// Text of the reply. A change removes the HTML that a mail program has set.
    text: String,
    /// Start of its period, in milliseconds since 1970.
    from: Option<Timestamp>,
    /// End of its period, in milliseconds since 1970.
    until: Option<Timestamp>,
}

/// Changes to the filter of an account. An absent field keeps its value.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct FilterChange {
    /// The out-of-office reply.
    note: Option<NoteView>,
    /// The forwarding.
    forwarding: Option<Forwarding>,
    /// All rules.
    rules: Option<Vec<FilterRule>>,
    /// Name of another script of the account that runs after the rules; empty for none.
    include: Option<String>,
    /// The account's password. Only the webmail needs it, for a change that forwards further mail.
    password: Option<String>,
    /// Code of the second factor, with `password`.
    code: Option<String>,
}

pub(crate) async fn show(state: Context, address: ApiPath<Address>) -> ApiResult<Tagged<Json<FilterView>>> {
    let account = load_or_404(&state, &address).await?;
    let set = state.directory.script_set(account.id).await?;
    Ok(Tagged::new(&set, Json(view(&state, &account, &set).await?)))
}

async fn view(state: &ApiState, account: &Account, set: &ScriptSet) -> ApiResult<FilterView> {
    let ConsoleScript { note, forwarding, rules, include, edits } = ConsoleScript::current(set);
    let text = note.text().to_owned();
    let from = note.begins();
    let until = note.ends();
    Ok(FilterView {
        active: set.active.as_deref() == Some(CONSOLE_SCRIPT),
        note: NoteView { active: note.active, subject: note.subject, text, from, until },
        forwarding,
        rules,
        include,
        other_rules: edits.other_rules(),
        other_note: edits.has_other_note(),
        overridden: edits.has_overridden,
        external_forwarding: state.directory.may_forward(account, None).await?,
    })
}

pub(crate) async fn update(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    change: ApiJson<FilterChange>,
) -> ApiResult<Tagged<Json<WithPropagation<FilterView>>>> {
    let mut change = change.0;
    let is_from_webmail = caller.signed_in().is_some_and(|signed_in| signed_in.is_from_webmail);
    // The other script may forward mail.
    if is_from_webmail && change.include.is_some() {
        return Err(ApiError::forbidden("this needs more rights than your account has").in_field("include"));
    }
    let password = change.password.take();
    let code = change.code.take();
    let account = load_or_404(&state, &address).await?;
    let before = state.directory.script_set(account.id).await?;
    // `replace_scripts` fails if the scripts change after this check.
    if_match.0.check("the set of scripts", &before)?;
    let mut script = ConsoleScript::current(&before);
    let known: Vec<String> = targets(&mut script).into_iter().map(|(_, target)| target.clone()).collect();
    let earlier = is_from_webmail.then(|| script.clone());
    let has_rules = change.rules.is_some();
    let included = change.include.clone().filter(|name| Some(name) != script.include.as_ref());
    apply(&mut script, change, &before)?;
    let too_long =
        || ApiError::from(Error::TooLarge("the reply and the rules do not fit into a script".into()));
    // This limits the number of addresses that are looked up.
    script.write_within_limit().ok_or_else(too_long)?;
    for (field, target) in targets(&mut script).into_iter().filter(|(_, target)| !known.contains(target)) {
        *target = check_target(&state, &account, target).await.in_field(&field)?.to_string();
    }
    if let Some((position, reason)) = script.excessive_rule() {
        let field = if has_rules { format!("rules[{position}].actions") } else { "forwarding.to".to_owned() };
        return Err(invalid(&field, &reason));
    }
    let text = script.write_within_limit().ok_or_else(too_long)?;
    let parsed = parse_within_budget(&text, || Script::parse(&text).map(drop)).await?;
    parsed.map_err(|error| ApiError::invalid(error.reason))?;
    // This is the last check, because it uses up a code.
    if earlier.is_some_and(|earlier| script.forwards_more_than(&earlier)) {
        Box::pin(check_user(&state, &caller, password, code)).await?;
    }
    let mut after = before.clone();
    script.activate(&mut after);
    after.paused.retain(|name, _| Some(name) != included.as_ref());
    state
        .directory
        .approving(caller.approves_for(&account))
        .replace_scripts(account.id, &before, &after)
        .await?;
    tracing::info!(account = %account.address, "mail filter scripts changed");
    let changed = view(&state, &account, &after).await?;
    Ok(Tagged::new(&after, state.changed(changed).await))
}

/// Fails unless the request has the user's password and code. A confirmed session is not enough, since a script in the
/// webmail's page could wait for one. The error names no field after a login at an identity provider.
pub(in crate::http::api) async fn check_user(
    state: &ApiState,
    caller: &Caller,
    password: Option<String>,
    code: Option<String>,
) -> ApiResult<()> {
    let signed_in = caller.signed_in().ok_or_else(ApiError::unauthorized)?;
    let source = signed_in.source.ok_or_else(ApiError::unauthorized)?;
    let unconfirmed = || ApiError::from(AdminError::from(Cause::Unconfirmed));
    if caller.session().is_some_and(|session| session.single_sign_on.is_some()) {
        return Err(unconfirmed());
    }
    if password.is_none() {
        return Err(unconfirmed().in_field("password"));
    }
    Confirmation { password, code, source, is_setup: false }.verify(state, caller, &signed_in.account).await
}

fn apply(script: &mut ConsoleScript, change: FilterChange, set: &ScriptSet) -> ApiResult<()> {
    if let Some(note) = change.note {
        apply_note(&mut script.note, note)?;
    }
    if let Some(forwarding) = change.forwarding {
        if forwarding.to.len() > SIEVE_REDIRECTS {
            return Err(invalid("forwarding.to", &format!("at most {SIEVE_REDIRECTS} addresses")));
        }
        script.forwarding = forwarding;
    }
    if let Some(rules) = change.rules {
        for (position, rule) in rules.iter().enumerate() {
            check_rule(rule, &format!("rules[{position}]"))?;
        }
        script.rules = rules;
    }
    match change.include {
        None => {}
        Some(name) if name.is_empty() => script.include = None,
        Some(name) if name != CONSOLE_SCRIPT && set.scripts.contains_key(&name) => {
            script.include = Some(name)
        }
        Some(_) => return Err(invalid("include", "the account has no other script with this name")),
    }
    Ok(())
}

fn invalid(field: &str, reason: &str) -> ApiError {
    ApiError::invalid(reason).in_field(field)
}

fn check_line(text: &str, field: &str) -> ApiResult<()> {
    match text.contains(char::is_control) {
        true => Err(invalid(field, "this must be one line of text")),
        false => Ok(()),
    }
}

fn apply_note(note: &mut Note, given: NoteView) -> ApiResult<()> {
    check_line(&given.subject, "note.subject")?;
    if given.text.contains(|one: char| one.is_control() && !matches!(one, '\r' | '\n' | '\t')) {
        return Err(invalid("note.text", "the text must not contain control characters"));
    }
    if given.active && given.text.trim().is_empty() {
        return Err(invalid("note.text", "the reply needs a text"));
    }
    for (field, time) in [("note.from", given.from), ("note.until", given.until)] {
        if time.is_some_and(|time| !(1..=LAST_SECOND).contains(&time.as_secs())) {
            return Err(invalid(field, "the year must be from 1970 to 9999"));
        }
    }
    if given.from.zip(given.until).is_some_and(|(from, until)| until <= from) {
        return Err(invalid("note.until", "the period ends before it begins"));
    }
    note.active = given.active;
    note.subject = given.subject;
    note.set_text(&given.text);
    note.set_from(given.from);
    note.set_to(given.until);
    Ok(())
}

/// Checks a rule. `path` is its place in the request.
fn check_rule(rule: &FilterRule, path: &str) -> ApiResult<()> {
    check_line(&rule.name, &format!("{path}.name"))?;
    for (position, condition) in rule.conditions.iter().enumerate() {
        check_condition(condition, &format!("{path}.conditions[{position}]"))?;
    }
    for (position, action) in rule.actions.iter().enumerate() {
        check_action(action, &format!("{path}.actions[{position}].value"))?;
    }
    let others = rule.actions.iter().filter(|action| action.kind != ActionKind::Stop).count();
    if rule.action(ActionKind::Reject).is_some() && others > 1 {
        return Err(invalid(&format!("{path}.actions"), "a rule that rejects a message can do nothing else"));
    }
    match rule.actions.is_empty() {
        true => Err(invalid(&format!("{path}.actions"), "a rule needs an action")),
        false => Ok(()),
    }
}

fn check_condition(condition: &RuleCondition, path: &str) -> ApiResult<()> {
    let RuleCondition { field, header, comparison, value, octets } = condition;
    check_line(value, &format!("{path}.value"))?;
    let is_name = !header.is_empty() && header.bytes().all(|octet| octet.is_ascii_graphic() && octet != b':');
    let (part, reason) = match field {
        _ if (*field == RuleField::Size) != matches!(comparison, Comparison::Over | Comparison::Under) => {
            ("comparison", "over and under are the comparisons for the size, and only for the size")
        }
        RuleField::Size if octets.is_none() => ("octets", "the condition needs a size"),
        RuleField::Header if !is_name => ("header", "this is not the name of a header field"),
        // Here an empty text tests whether the message has the field.
        RuleField::Size | RuleField::Header | RuleField::List => return Ok(()),
        _ if value.is_empty() => ("value", "the condition needs a text"),
        _ => return Ok(()),
    };
    Err(invalid(&format!("{path}.{part}"), reason))
}

fn check_action(action: &RuleAction, field: &str) -> ApiResult<()> {
    check_line(&action.value, field)?;
    match action.kind {
        ActionKind::Move | ActionKind::Copy => action.value.parse::<MailboxName>().map(drop).in_field(field),
        ActionKind::Reject if action.value.trim().is_empty() => {
            Err(invalid(field, "the sender needs a reason"))
        }
        _ => Ok(()),
    }
}

/// Returns each address to which the script forwards, after its place in a request.
fn targets(script: &mut ConsoleScript) -> Vec<(String, &mut String)> {
    let mut targets: Vec<_> =
        script.forwarding.to.iter_mut().map(|to| ("forwarding.to".to_owned(), to)).collect();
    for (rule, FilterRule { actions, .. }) in script.rules.iter_mut().enumerate() {
        for (position, action) in actions.iter_mut().enumerate() {
            if action.kind == ActionKind::Forward {
                targets.push((format!("rules[{rule}].actions[{position}].value"), &mut action.value));
            }
        }
    }
    targets
}

/// Parses an address to which the account wants to forward. Whether the address exists is checked only in the
/// account's own domain, so that the reply reveals nothing about other domains.
async fn check_target(state: &ApiState, account: &Account, text: &str) -> ApiResult<Address> {
    let target = TypedAddress::deserialize(&serde_json::Value::from(text));
    let target =
        target.map_err(|_| ApiError::invalid(format!("{text:?} is not a mail address")))?.into_inner();
    let directory = &state.directory;
    if !may_redirect(directory, account, Some(&target)).await? {
        return Err(ApiError::forbidden(forwarding_refusal(account)));
    }
    if directory.is_address_of(account.id, &target).await? {
        return Err(ApiError::invalid(format!("{target} leads back to this account")));
    }
    let is_colleague =
        directory.receiving_domain(target.domain()).await?.is_some_and(|domain| domain.id == account.domain);
    if is_colleague && matches!(directory.resolve(&target).await?, Resolution::Unknown) {
        return Err(ApiError::invalid(format!("{target} does not exist")));
    }
    Ok(target)
}
