//! Adds exported settings to an account. What the account has stays as it is, so a request can be repeated. Only
//! the subscriptions with which every account begins can end.

use axum::Json;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_gateway_checks::spam::list_entries;
use sterna_gateway_delivery::inbound::sender_check::may_send_as;
use sterna_gateway_delivery::scripts::parse_within_budget;
use sterna_gateway_sieve::Script;
use sterna_node_api::{
    AccountSettingsView, AnnotationView, ExportedScriptView, FolderSettingsView, IdentitySettingsView,
    ImportedSettingsView, NamedAddressView, PersonalAliasView, SenderListsView, ShareView,
};
use sterna_node_jmap::identity_id;
use sterna_storage_auxiliary::spam::Learner;
use sterna_storage_directory::{Account, FilterScript, PersonalAlias};
use sterna_storage_mail::mailstore::{
    AclEntry, Grantee, METADATA_VALUE_OCTETS, Mailbox, MetadataEntry, Rights, SpecialUse, StoredIdentity,
};
use sterna_storage_types::{AccountId, Address, Error, Result};

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};

/// Maximum length of the name of an imported annotation, in octets. It is part of a key.
const ANNOTATION_NAME_OCTETS: usize = 1_024;

const SPECIAL_USES: [SpecialUse; 8] = [
    SpecialUse::All,
    SpecialUse::Archive,
    SpecialUse::Drafts,
    SpecialUse::Flagged,
    SpecialUse::Junk,
    SpecialUse::Sent,
    SpecialUse::Trash,
    SpecialUse::Snoozed,
];

struct Import<'a> {
    state: &'a ApiState,
    account: &'a Account,
    left_out: Vec<String>,
}

pub(crate) async fn import(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    given: ApiJson<AccountSettingsView>,
) -> ApiResult<Json<ImportedSettingsView>> {
    // Shares and a Bcc expose the account's mail, which no role allows. Nor may a user set them past the usual checks.
    if caller.signed_in().is_some() {
        return Err(ApiError::forbidden("this needs more rights than your account has"));
    }
    let account = load_or_404(&state, &address).await?;
    let settings = given.0;
    let mut import = Import { state: &state, account: &account, left_out: Vec::new() };
    for folder in settings.folders {
        Box::pin(import.add_folder(folder)).await?;
    }
    for name in settings.subscriptions {
        let added = state.mail.set_subscribed(account.id, &name, true).await;
        import.note(format!("the subscription to {name}"), added)?;
    }
    for script in settings.scripts {
        import.add_script(script).await?;
    }
    import.add_senders(settings.senders).await?;
    let present = state.directory.personal_aliases(account.id).await?;
    for PersonalAliasView { address, expires } in settings.personal_aliases {
        if present.iter().all(|alias| alias.address != address) {
            let alias = PersonalAlias { address, expires };
            let added = state.directory.create_personal_alias(account.id, &alias).await;
            import.note(format!("the alias {}", alias.address), added)?;
        }
    }
    // These come last, because they may have the address of an alias.
    for identity in settings.identities {
        import.add_identity(identity, settings.address.as_ref()).await?;
    }
    Ok(Json(ImportedSettingsView { left_out: import.left_out }))
}

impl Import<'_> {
    /// Names what was refused, and returns whether it was stored. Fails if a retry may help.
    fn note(&mut self, what: String, added: Result<()>) -> ApiResult<bool> {
        match added {
            Ok(()) => Ok(true),
            Err(error) if error.is_temporary() => Err(error.into()),
            Err(error) => {
                self.left_out.push(format!("{what}: {error}"));
                Ok(false)
            }
        }
    }

    async fn add_folder(&mut self, folder: FolderSettingsView) -> ApiResult<()> {
        let Self { state, account, .. } = *self;
        let FolderSettingsView { name, special_use, sort_order, unsubscribed, annotations, shares } = folder;
        let label = name.as_ref().map_or_else(|| account.address.to_string(), ToString::to_string);
        let mut mailbox = None;
        if let Some(name) = &name {
            let found = state.mail.mailbox(account.id, name).await?;
            let special_use =
                SPECIAL_USES.into_iter().find(|one| special_use.as_deref() == Some(one.attribute()));
            let added = state
                .mail
                .add_properties(account.id, &found, special_use, sort_order.min(i32::MAX as u32))
                .await;
            self.note(format!("the special use of {label}"), added)?;
            if unsubscribed {
                state.mail.set_subscribed(account.id, name, false).await?;
            }
            mailbox = Some(found);
        }
        let mut entries = Vec::new();
        for annotation in annotations {
            match entry_of(&annotation, account.id) {
                Some(entry) => entries.push(entry),
                None => self.left_out.push(format!("the annotations of {label}: {}", annotation.name)),
            }
        }
        let added = state
            .mail
            .add_metadata(account.id, mailbox.as_ref().map(|one| one.id), account.id, entries)
            .await;
        self.note(format!("the annotations of {label}"), added)?;
        match shares {
            Some(shares) => self.add_shares(mailbox.as_ref(), &shares, &label).await,
            None => Ok(()),
        }
    }

    async fn add_shares(
        &mut self,
        mailbox: Option<&Mailbox>,
        shares: &[ShareView],
        label: &str,
    ) -> ApiResult<()> {
        let Self { state, account, .. } = *self;
        let present = state.mail.acl_of(account.id, mailbox.map(|one| one.id)).await?;
        let mut entries = Vec::new();
        let mut lacks_denial = false;
        for share in shares {
            let rights = share.rights.union(if share.on_behalf { Rights::ON_BEHALF } else { Rights::NONE });
            let grantee = grantee_of(state, account, share).await?;
            lacks_denial |= share.negative && grantee.is_none();
            let entry = grantee.map(|grantee| AclEntry { grantee, is_negative: share.negative, rights });
            match entry.filter(|entry| present.as_ref().is_none_or(|acl| acl.entries().contains(entry))) {
                Some(entry) => entries.push(entry),
                None => self.left_out.push(format!("the shares of {label}: {}", share.with)),
            }
        }
        // Without one of its denials, the list could grant more than the exported one.
        if lacks_denial {
            entries.retain(|entry| entry.is_negative);
            self.left_out.push(format!("the shares of {label}: all grants, because a denial is missing"));
        }
        let name = mailbox.map(|one| &one.name);
        let added = state.mail.add_acl(account.id, name, &entries).await;
        if !self.note(format!("the shares of {label}"), added)? {
            // The mailbox must not inherit a list in place of its own.
            state.mail.add_acl(account.id, name, &[]).await?;
        }
        Ok(())
    }

    /// `exported` is the address of the account that has had the identity.
    async fn add_identity(
        &mut self,
        view: IdentitySettingsView,
        exported: Option<&Address>,
    ) -> ApiResult<()> {
        let IdentitySettingsView { id, email, name, reply_to, bcc, text_signature, html_signature } = view;
        let what = format!("the identity {}", email.as_ref().unwrap_or(&id));
        let Ok(mut id) = u64::from_str_radix(&id, 16).map(u64::to_be_bytes) else {
            self.left_out.push(what);
            return Ok(());
        };
        if exported.map(identity_id) == Some(id) {
            id = identity_id(&self.account.address);
        }
        let stored = |addresses: Vec<NamedAddressView>| addresses.into_iter().map(Into::into).collect();
        let reply_to = reply_to.map(stored);
        let bcc = bcc.map(stored);
        let identity = StoredIdentity {
            email,
            name,
            reply_to,
            bcc,
            text_signature,
            html_signature,
            ..StoredIdentity::default()
        };
        if !self.is_allowed(&identity).await? {
            self.left_out.push(what);
            return Ok(());
        }
        let add = |present: Option<StoredIdentity>| Ok(present.or_else(|| Some(identity.clone())));
        let added = self.state.mail.change_identity(self.account.id, id, add).await;
        self.note(what, added).map(drop)
    }

    /// Returns whether the account's user could enter this identity.
    async fn is_allowed(&self, identity: &StoredIdentity) -> ApiResult<bool> {
        let Self { state, account, .. } = *self;
        if !has_plain_lines(identity) {
            return Ok(false);
        }
        let Some(email) = &identity.email else { return Ok(true) };
        let Ok(address) = email.parse::<Address>() else { return Ok(false) };
        Ok(Box::pin(may_send_as(&state.directory, &state.mail, account, &address)).await?)
    }

    /// Activates only a script that is new, and only if the account has no active one.
    async fn add_script(
        &mut self,
        ExportedScriptView { name, text, active }: ExportedScriptView,
    ) -> ApiResult<()> {
        let Self { state, account, .. } = *self;
        let what = format!("the script {name}");
        if let Some(present) = state.directory.script(account.id, &name).await? {
            let added = if present == text { Ok(()) } else { Err(Error::Exists(name.into())) };
            return self.note(what, added).map(drop);
        }
        let parsed = parse_within_budget(&text, || Script::parse(&text).map(drop)).await?;
        if !self.note(what.clone(), parsed.map_err(|error| Error::Invalid(error.to_string().into())))? {
            return Ok(());
        }
        let has_active = state.directory.scripts(account.id).await?.iter().any(|script| script.is_active);
        let script = FilterScript { name, text };
        let added = state.directory.approving(true).put_script(account.id, &script).await;
        if !self.note(what.clone(), added)? || !active {
            return Ok(());
        }
        if has_active {
            self.left_out.push(format!("the script {} as the active one", script.name));
            return Ok(());
        }
        let activated = state.directory.activate_script(account.id, Some(&script.name)).await;
        self.note(what, activated).map(drop)
    }

    async fn add_senders(&mut self, SenderListsView { allowed, blocked }: SenderListsView) -> ApiResult<()> {
        let Self { state, account, .. } = *self;
        let listed = state.spam.sender_lists(account.id).await?.senders;
        let mut changes: Vec<(String, Option<bool>)> = Vec::new();
        for (senders, is_allowed) in [(allowed, true), (blocked, false)] {
            for text in senders {
                match list_entries(&text) {
                    Ok(entries) => changes.extend(entries.into_iter().map(|entry| (entry, Some(is_allowed)))),
                    Err(sender) => self.left_out.push(format!("the lists of senders: {sender:?}")),
                }
            }
        }
        changes.retain(|(sender, _)| !listed.contains_key(sender));
        if changes.is_empty() {
            return Ok(());
        }
        let learner = Learner { account: account.id, domain: account.domain };
        let added = state.spam.change_sender_lists(learner, &changes).await;
        self.note("the lists of senders".to_owned(), added.map(drop)).map(drop)
    }
}

/// Returns whether the names and addresses of an identity have no control characters.
fn has_plain_lines(identity: &StoredIdentity) -> bool {
    let addresses = identity.reply_to.iter().chain(&identity.bcc).flatten();
    let texts = addresses.flat_map(|one| one.name.iter().chain([&one.email]));
    texts.chain(&identity.name).all(|text| !text.contains(char::is_control))
}

/// Returns `None` if the annotation is invalid.
fn entry_of(annotation: &AnnotationView, owner: AccountId) -> Option<MetadataEntry> {
    let AnnotationView { name, shared, value, base64 } = annotation;
    let value = if *base64 { STANDARD.decode(value).ok()? } else { value.clone().into_bytes() };
    let is_valid = name.starts_with('/')
        && name.len() <= ANNOTATION_NAME_OCTETS
        && name.bytes().all(|octet| (b' '..=b'~').contains(&octet))
        && value.len() <= METADATA_VALUE_OCTETS;
    is_valid.then(|| MetadataEntry {
        user: (!shared).then_some(owner),
        name: name.to_ascii_lowercase(),
        value,
    })
}

/// Returns `None` if the share is paused, or if the owner cannot share with its address.
async fn grantee_of(state: &ApiState, owner: &Account, share: &ShareView) -> ApiResult<Option<Grantee>> {
    if share.with == "anyone" {
        return Ok(Some(Grantee::Domain));
    }
    let Some(address) = share.with.parse::<Address>().ok().filter(|_| !share.paused) else { return Ok(None) };
    if let Some(user) = state.directory.account_by_address(&address).await? {
        let may_share = user.id != owner.id && state.mail.may_share(owner.domain, user.domain).await?;
        return Ok(may_share.then_some(Grantee::Account(user.id)));
    }
    let group = state.directory.group(&address).await?;
    Ok(group.filter(|group| group.domain == owner.domain).map(|group| Grantee::Group(group.id)))
}
