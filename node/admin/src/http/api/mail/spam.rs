//! Handlers for the built-in spam filter.

use axum::Json;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use sterna_gateway_checks::spam::{Advisor, Explanation, Sources, SpamTrainer, list_entries, sample_size};
use sterna_gateway_checks::spam_fields;
use sterna_gateway_classifier::{Basis, JUDGED_OCTETS};
use sterna_gateway_message::header;
use sterna_node_api::{
    Empty, ExplainRequest, JunkChoices, SenderListsChange, SenderListsView, SpamExplanationView,
    SpamStatusView, WeightView, WithPropagation,
};
use sterna_storage_auxiliary::spam::{ExampleClass, Learner, Owner};
use sterna_storage_directory::Account;
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Error, MailboxId, Uid};

use crate::http::api::{account, domain};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::state::{ApiState, Context};
use crate::mail_imports::storing::IMPORT_MEMORY_TIMEOUT;

/// Number of a domain's accounts that are listed at once. Larger domains all have the smallest sample.
const ACCOUNTS_PAGE: usize = 500;
/// Memory for an explanation: the start of the message, its text, and the models, in octets.
const EXPLANATION_OCTETS: usize = 8 << 20;

async fn learner(state: &ApiState, address: &Address) -> ApiResult<Learner> {
    let account = account::load_or_404(state, address).await?;
    Ok(Learner { account: account.id, domain: account.domain })
}

fn trainer(state: &ApiState) -> ApiResult<SpamTrainer> {
    if !state.learns() {
        return Err(ApiError::invalid("the spam filter is off: see policy.enabled and policy.learning"));
    }
    let store = state.spam.clone();
    Ok(SpamTrainer {
        store,
        mail: state.mail.clone(),
        directory: state.directory.clone(),
        budget: state.budget.clone(),
    })
}

async fn account_status(state: &ApiState, account: AccountId) -> ApiResult<SpamStatusView> {
    let index = state.spam.index(account).await?;
    let [good, junk, sent] = ExampleClass::ALL.map(|class| index.of(class).len() as u32);
    let models = state.spam.current_knowledge(Owner::Account(account)).await?.models.len();
    Ok(SpamStatusView { classifying: state.learns() && models > 0, good, junk, sent, accounts: 1 })
}

async fn domain_status(state: &ApiState, domain: DomainId) -> ApiResult<SpamStatusView> {
    let contributors = state.spam.contributors(domain).await?;
    let [good, junk, sent] = contributors.examples;
    let models = state.spam.current_knowledge(Owner::Domain(domain)).await?.models.len();
    let accounts = contributors.accounts.len() as u32;
    Ok(SpamStatusView { classifying: state.learns() && models > 1, good, junk, sent, accounts })
}

pub(crate) async fn show_account(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Json<SpamStatusView>> {
    let account = learner(&state, &address).await?.account;
    account_status(&state, account).await.map(Json)
}

pub(crate) async fn choose(
    state: Context,
    address: ApiPath<Address>,
    choices: ApiJson<JunkChoices>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let JunkChoices { pop3_junk } = choices.0;
    let choose = |account: &mut Account| {
        account.pop3_junk = pop3_junk;
        Ok(())
    };
    state.directory.update_account(learner(&state, &address).await?.account, choose).await?;
    Ok(state.changed(Empty {}).await)
}

pub(crate) async fn show_domain(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<SpamStatusView>> {
    let domain = domain::load_or_404(&state, &name).await?.id;
    domain_status(&state, domain).await.map(Json)
}

pub(crate) async fn learn_account(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Lines<SpamStatusView>> {
    let learner = learner(&state, &address).await?;
    let trainer = trainer(&state)?;
    Ok(progress_response(async move |progress| {
        let messages = Box::pin(trainer.learn_mailboxes(learner, sample_size(1))).await?;
        progress.done(messages as u64).await;
        Box::pin(trainer.train_account(learner)).await?;
        account_status(&state, learner.account).await
    }))
}

/// Learns from all accounts of a domain. Their own models follow in the background.
pub(crate) async fn learn_domain(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Lines<SpamStatusView>> {
    let domain = domain::load_or_404(&state, &name.0).await?.id;
    let trainer = trainer(&state)?;
    Ok(progress_response(async move |progress| {
        let mut accounts = state.directory.account_ids_of(&[domain], None, ACCOUNTS_PAGE).await?;
        let sample = sample_size(accounts.len());
        let mut messages = 0;
        while let Some(last) = accounts.last().copied() {
            let mut changed = Vec::new();
            for account in accounts {
                let learned =
                    match Box::pin(trainer.learn_mailboxes(Learner { account, domain }, sample)).await {
                        Err(Error::NotFound(_)) => 0,
                        learned => learned?,
                    };
                changed.extend((learned > 0).then_some(account));
                messages += learned as u64;
                progress.done(messages).await;
            }
            Box::pin(trainer.train_domain(domain, &changed)).await?;
            accounts = state.directory.account_ids_of(&[domain], Some(last), ACCOUNTS_PAGE).await?;
        }
        tracing::info!(domain = %name.0, messages, "spam filter has learned from the mailboxes");
        domain_status(&state, domain).await
    }))
}

pub(crate) async fn forget_account(state: Context, address: ApiPath<Address>) -> ApiResult<Json<Empty>> {
    let account = learner(&state, &address).await?.account;
    state.spam.forget(Owner::Account(account)).await?;
    Ok(Json(Empty {}))
}

pub(crate) async fn forget_domain(state: Context, name: ApiPath<DomainName>) -> ApiResult<Json<Empty>> {
    let domain = domain::load_or_404(&state, &name).await?.id;
    state.spam.forget(Owner::Domain(domain)).await?;
    Ok(Json(Empty {}))
}

pub(crate) async fn explain_given(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    given: ApiJson<ExplainRequest>,
) -> ApiResult<Json<SpamExplanationView>> {
    let learner = learner(&state, &address).await?;
    let message = STANDARD.decode(&given.0.message_base64);
    let message =
        message.map_err(|_| ApiError::invalid("the message is not base64").in_field("message_base64"))?;
    explain(&state, &caller, learner, async { Ok((message.into(), 0)) }).await
}

pub(crate) async fn explain_stored(
    state: Context,
    caller: Caller,
    path: ApiPath<(Address, u64, u32)>,
) -> ApiResult<Json<SpamExplanationView>> {
    let (address, mailbox, uid) = path.0;
    let learner = learner(&state, &address).await?;
    let uid = Uid::new(uid).ok_or_else(|| ApiError::invalid("a UID is at least 1").in_field("id"))?;
    let record = state.mail.record(learner.account, MailboxId(mailbox), uid).await?;
    let read = async {
        let reader = state.mail.read(&record).await?;
        let message = reader.read_all(0..reader.len().min(JUDGED_OCTETS as u64)).await?;
        Ok((message, record.local_header_octets as usize))
    };
    explain(&state, &caller, learner, Box::pin(read)).await
}

/// Explains the verdict on a message. `message` comes with the length of the header that this server has put in front.
async fn explain(
    state: &ApiState,
    caller: &Caller,
    learner: Learner,
    message: impl Future<Output = Result<(Bytes, usize), Error>>,
) -> ApiResult<Json<SpamExplanationView>> {
    let memory = state.budget.reserve(EXPLANATION_OCTETS, IMPORT_MEMORY_TIMEOUT).await;
    let _memory = memory.map_err(|error| ApiError::unavailable(error.to_string()))?;
    let (message, local_octets) = message.await?;
    // A user can make up any message, and store it too, but cannot write the fields of this server's checks.
    let local_header = &message[..local_octets.min(message.len())];
    let was_received = header::fields(local_header).any(|field| field.is("Authentication-Results"));
    let sources = match was_received || (caller.administers(learner.domain) && caller.has_mail_access()) {
        true => Sources::AccountAndDomain,
        false => Sources::Account,
    };
    let advisor = Advisor::new(state.spam.clone(), state.config.current().policy.learning);
    let Explanation { sender, advice, basis, features } =
        Box::pin(advisor.explain(learner, &message, sources)).await?;
    let domain = state.directory.domain_by_id(learner.domain).await?;
    let junk_score = state
        .config
        .current()
        .policy
        .of_domain(&domain.map(|domain| domain.policy()).unwrap_or_default())
        .junk_score_tenths();
    let mut scores = advice.scores(junk_score);
    if let Some(code) = advice.list_code() {
        let is_allowed = advice.is_allowed != Some(false);
        scores.retain(|(_, tenths)| !is_allowed || *tenths == 0);
        scores.insert(0, (code, if is_allowed { 0 } else { junk_score }));
    }
    let rounded = |weight: f32| (f64::from(weight) * 1000.0).round() / 1000.0;
    let reason = |(code, tenths): &(&str, u32)| WeightView {
        name: (*code).to_owned(),
        weight: f64::from(*tenths) / 10.0,
    };
    Ok(Json(SpamExplanationView {
        junk: scores.iter().map(|(_, tenths)| tenths).sum::<u32>() >= junk_score,
        reasons: scores.iter().map(reason).collect(),
        authenticated: sender.is_authenticated,
        margin: advice.margin.map(rounded),
        basis: basis.map(|basis| basis_code(basis).to_owned()),
        features: features
            .into_iter()
            .map(|(name, weight)| WeightView { name, weight: rounded(weight) })
            .collect(),
        on_arrival: spam_fields::reasons(&message),
    }))
}

fn basis_code(basis: Basis) -> &'static str {
    match basis {
        Basis::Whole => "whole-message",
        Basis::UnknownLanguage => "unknown-language",
        Basis::KnownPassages => "known-passages",
    }
}

pub(crate) async fn senders(state: Context, address: ApiPath<Address>) -> ApiResult<Json<SenderListsView>> {
    let account = learner(&state, &address).await?.account;
    Ok(Json(state.spam.sender_lists(account).await?.into()))
}

pub(crate) async fn change_senders(
    state: Context,
    address: ApiPath<Address>,
    given: ApiJson<SenderListsChange>,
) -> ApiResult<Json<SenderListsView>> {
    let learner = learner(&state, &address).await?;
    let SenderListsChange { allow, block, remove } = given.0;
    // Earlier releases have listed texts that are no longer valid, such as `mailto:ann@example.org`.
    let listed = state.spam.sender_lists(learner.account).await?.senders;
    let (exact, remove): (Vec<_>, Vec<_>) = remove.into_iter().partition(|text| listed.contains_key(text));
    let mut changes: Vec<(String, Option<bool>)> = exact.into_iter().map(|text| (text, None)).collect();
    for (field, senders, is_allowed) in
        [("remove", remove, None), ("block", block, Some(false)), ("allow", allow, Some(true))]
    {
        for text in senders {
            let invalid = |sender: String| {
                ApiError::invalid(format!("{sender:?} is neither an address nor a domain")).in_field(field)
            };
            changes
                .extend(list_entries(&text).map_err(invalid)?.into_iter().map(|entry| (entry, is_allowed)));
        }
    }
    Ok(Json(state.spam.change_sender_lists(learner, &changes).await?.into()))
}
