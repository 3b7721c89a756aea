//! Collects the settings of an account for an export, and names what the export lacks.

use std::time::Duration;

use axum::Json;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_gateway_net::budget::Reservation;
use sterna_node_api::{
    AccountSettingsView, AnnotationView, ExportedScriptView, FolderSettingsView, IdentitySettingsView,
    ShareView,
};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{
    Acl, FOLDED_FOLDERS, Grantee, IdentityId, Mailbox, MetadataEntry, NamedAddress, Rights, SpecialUse,
    StoredIdentity,
};
use sterna_storage_types::{Address, boxed};

use crate::http::api::account::load_or_404;
use crate::http::api::collections::view::with_shares;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiPath;
use crate::http::state::{ApiState, Context};

/// Maximum size of the annotations, shares and identities in the export of an account, in octets.
///
/// Past the limit: the export names what it leaves out.
const EXPORTED_SETTINGS_OCTETS: usize = 4 << 20;
/// What an annotation or a share counts besides its texts, in octets.
const ITEM_OCTETS: usize = 150;
/// How long an export waits for memory.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(10);

struct Collector<'a> {
    state: &'a ApiState,
    account: &'a Account,
    settings: AccountSettingsView,
    octets: usize,
    held: Reservation,
}

pub(crate) async fn export(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Json<AccountSettingsView>> {
    let account = load_or_404(&state, &address).await?;
    Ok(Json(collect(&state, &account).await?))
}

/// Returns all settings of an account.
#[boxed]
pub(crate) async fn collect(state: &ApiState, account: &Account) -> ApiResult<AccountSettingsView> {
    let settings = AccountSettingsView {
        address: Some(account.address.clone()),
        subscriptions: state.mail.subscriptions(account.id).await?,
        senders: state.spam.sender_lists(account.id).await?.into(),
        personal_aliases: state
            .directory
            .personal_aliases(account.id)
            .await?
            .into_iter()
            .map(Into::into)
            .collect(),
        ..AccountSettingsView::default()
    };
    let mut collector =
        Collector { state, account, settings, octets: 0, held: state.budget.empty_reservation() };
    collector.add_folder(None).await?;
    for (id, identity) in state.mail.identities(account.id).await? {
        let what = format!("the identity {}", identity.email.as_deref().unwrap_or_default());
        if collector.admit(identity.text_signature.len() + identity.html_signature.len(), what).await? {
            collector.settings.identities.push(identity_view(id, identity));
        }
    }
    for mailbox in state.mail.mailboxes(account.id).await? {
        collector.add_folder(Some(&mailbox)).await?;
    }
    for collection in state.groupware.stored_collections(account.id).await? {
        let view = with_shares(state, account.id, &collection).await?;
        let what = format!("the shares of {}", view.title);
        if !view.shares.is_empty() && collector.admit(ITEM_OCTETS * view.shares.len(), what).await? {
            collector.settings.collections.push(view);
        }
    }
    let mut settings = collector.settings;
    for script in state.directory.scripts(account.id).await? {
        if let Some(text) = state.directory.script(account.id, &script.name).await? {
            settings.scripts.push(ExportedScriptView { name: script.name, text, active: script.is_active });
        }
    }
    for owner in state.mail.accounts_granting_rights(account.id).await? {
        if let Some(owner) = state.directory.account(owner).await? {
            let address = &owner.address;
            settings
                .left_out
                .push(format!("the shares of {address}, with this account's read marks and settings there"));
        }
    }
    let scheduled = state.mail.submissions().count_scheduled(account.id).await?;
    if scheduled > 0 {
        settings.left_out.push(format!("scheduled messages that wait in the queue: {scheduled}"));
    }
    Ok(settings)
}

impl Collector<'_> {
    /// Reserves the memory for something. Returns false, and names it, if the export has no room.
    async fn admit(&mut self, octets: usize, what: String) -> ApiResult<bool> {
        if self.octets + octets > EXPORTED_SETTINGS_OCTETS {
            self.settings.left_out.push(what);
            return Ok(false);
        }
        self.octets += octets;
        let needed = self.octets.min(self.held.max_octets());
        let grown = self.held.grow_to(needed, MEMORY_TIMEOUT).await;
        grown.map_err(|error| ApiError::unavailable(error.to_string()))?;
        Ok(true)
    }

    /// Adds the settings of a mailbox, or with `None` those of the account, if it has any.
    async fn add_folder(&mut self, mailbox: Option<&Mailbox>) -> ApiResult<()> {
        let Self { state, account, .. } = *self;
        let id = mailbox.map(|mailbox| mailbox.id);
        let plain =
            FolderSettingsView { name: mailbox.map(|mailbox| mailbox.name.clone()), ..Default::default() };
        let label = plain.name.as_ref().map_or_else(|| account.address.to_string(), ToString::to_string);
        let mut folder = plain.clone();
        if let Some(mailbox) = mailbox {
            folder.special_use = mailbox.special_use.map(|special_use| special_use.attribute().to_owned());
            folder.sort_order = mailbox.sort_order;
            folder.unsubscribed = !mailbox.subscribed && is_standard(mailbox);
        }
        let mut entries = state.mail.metadata(account.id, id, account.id).await?;
        if entries.iter().any(|entry| entry.name == FOLDED_FOLDERS) {
            entries.retain(|entry| entry.name != FOLDED_FOLDERS);
            self.settings.left_out.push(format!("the preference {FOLDED_FOLDERS}"));
        }
        let octets: usize =
            entries.iter().map(|entry| ITEM_OCTETS + entry.name.len() + entry.value.len()).sum();
        if self.admit(octets, format!("the annotations of {label}")).await? {
            folder.annotations = entries.into_iter().map(annotation_view).collect();
        }
        if let Some(acl) = state.mail.acl_of(account.id, id).await? {
            // Even an empty list keeps the mailbox from inheriting one.
            let fits =
                self.admit(ITEM_OCTETS * acl.entries().len(), format!("the shares of {label}")).await?;
            folder.shares = Some(if fits { share_views(state, account, &acl).await? } else { Vec::new() });
        }
        if folder != plain {
            self.settings.folders.push(folder);
        }
        Ok(())
    }
}

/// Returns whether a new account has a counterpart of this mailbox, which is subscribed there.
fn is_standard(mailbox: &Mailbox) -> bool {
    mailbox.name.is_inbox()
        || SpecialUse::STANDARD.into_iter().any(|(name, special_use)| {
            mailbox.name.as_str() == name || mailbox.special_use == Some(special_use)
        })
}

/// Returns the entries of a list, without those of deleted accounts and groups.
async fn share_views(state: &ApiState, owner: &Account, acl: &Acl) -> ApiResult<Vec<ShareView>> {
    let mut views = Vec::new();
    for entry in acl.entries() {
        let mut paused = false;
        let with = match entry.grantee {
            Grantee::Domain => "anyone".to_owned(),
            Grantee::Account(id) => {
                let Some(user) = state.directory.account(id).await? else { continue };
                paused = !entry.is_negative && state.mail.is_share_paused(acl, owner, &user).await?;
                user.address.to_string()
            }
            Grantee::Group(id) => {
                let Some(group) = state.directory.group_by_id(owner.domain, id).await? else { continue };
                group.address.to_string()
            }
        };
        let on_behalf = entry.rights.contains(Rights::ON_BEHALF);
        views.push(ShareView {
            mailbox: None,
            with,
            negative: entry.is_negative,
            rights: entry.rights,
            on_behalf,
            paused,
        });
    }
    Ok(views)
}

fn annotation_view(MetadataEntry { user, name, value }: MetadataEntry) -> AnnotationView {
    let shared = user.is_none();
    match String::from_utf8(value) {
        Ok(value) => AnnotationView { name, shared, value, base64: false },
        Err(error) => AnnotationView { name, shared, value: STANDARD.encode(error.as_bytes()), base64: true },
    }
}

fn identity_view(id: IdentityId, identity: StoredIdentity) -> IdentitySettingsView {
    let StoredIdentity { email, name, reply_to, bcc, text_signature, html_signature, .. } = identity;
    let views = |addresses: Vec<NamedAddress>| addresses.into_iter().map(Into::into).collect();
    IdentitySettingsView {
        id: format!("{:016x}", u64::from_be_bytes(id)),
        email,
        name,
        reply_to: reply_to.map(views),
        bcc: bcc.map(views),
        text_signature,
        html_signature,
    }
}
