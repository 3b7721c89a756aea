//! The requests that the command line sends: one function for each route, with the types of its parameters,
//! its body and its response.

use hyper::Method;
use serde::Serialize;
use sterna_storage_types::{Address, DomainName, QueueId};

use super::request::Request;
use super::streams::MessageStream;
use crate::finding::Finding;
use crate::spam::{ExplainRequest, SenderListsChange, SenderListsView, SpamExplanationView, SpamStatusView};
use crate::statistics::{StatisticsQuery, StatisticsView};
use crate::{
    AcceptanceView, AccountChange, AccountDetails, AccountRename, AccountView, ActiveScriptChange,
    AddressGroupView, AdministratorView, AliasDetails, AliasDomainView, AliasView, ApiTokenView,
    AppPasswordView, AuditQuery, AuditView, BackupVerificationView, BackupsView, BodiesView,
    BrowserSessionView, ClusterView, CountsView, DeletedAccountView, DeletedMailView, DeletedMessageView,
    DeletedView, DmarcSourceView, DnsRecord, DomainChange, DomainScriptsChange, DomainView, DrillView, Empty,
    GroupChange, GroupMemberView, HoldView, IdentityView, ImportLookup, ImportOutcomesView, ImportTargetView,
    ImportView, ImportedAccountView, ImportedView, IndexingView, KeyRotationView, LastRunView,
    MailboxIndexView, MailboxView, MembersChange, MembersChanged, MergeView, MoveRequest, MoveView,
    NewAccountView, NewApiTokenReply, NewApiTokenView, NewAppPasswordReply, NewAppPasswordView, NewDkimView,
    NewDomainView, NewGroupView, NewHoldView, NewMailboxView, NewTokenView, Page, PasswordLinkView,
    ProgressLine, QueueActionResult, QueueQuery, QueueView, RecentLoginView, RecipientsChanged, RegionView,
    ReportQuery, ResolutionView, RestoreQuery, RestoredView, RevokedTokensView, RoleView, ScriptEntryView,
    ScriptView, SecondFactorView, SettingsChange, SettingsView, ShareChange, ShareView, SharesRepaired,
    StoredBackupView, SubjectView, SwitchRequest, TlsResultView, TokenView, TraceQuery, TraceView,
    TypedAddress, UndeleteRequest, UndeletedView, VerifyView, WithPropagation, WithReferences,
};
use crate::{DkimKeysView, QuarantinedView, RecallRequest, RecallView, ReleaseRequest, WithheldView};
use crate::{NewWebhookReply, NewWebhookView, WebhookChange, WebhookTestView, WebhookView};
use crate::{SyncApproval, SyncPreviewView, SyncSourceView, UnfinishedMergesView};

type Changed<T> = WithPropagation<T>;

/// One half of a [`RecipientsChange`](crate::RecipientsChange). The server validates the addresses.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
pub enum RecipientsBatch<'a> {
    /// Addresses to add.
    Add(&'a [String]),
    /// Addresses to remove.
    Remove(&'a [String]),
}

/// The fields of a [`NewAccountView`] that a shared mailbox needs.
#[derive(Serialize)]
pub struct NewSharedMailbox<'a> {
    /// Its address.
    pub address: &'a Address,
    /// Its name.
    pub name: &'a str,
    /// Must be true.
    pub shared: bool,
}

/// Declares a function for each row. Its arguments are the parameters of the path, then single parameters of
/// the `query` or a struct of them (`filter`), then the JSON `body`.
macro_rules! requests {
    ($(
        $name:ident($($segment:ident: $segment_type:ty),*)
        $(query($($parameter:ident: $parameter_type:ty),+))? $(filter($filter:ty))? $(body($body:ty))?
        -> $response:ty = $method:ident $path:literal;
    )*) => {
        /// Method and path of each request.
        pub const ROUTES: &[(&str, &str)] = &[$((stringify!($method), $path)),*];

        $(
            #[doc = concat!("Returns the request `", stringify!($method), " ", $path, "`.")]
            pub fn $name(
                $($segment: $segment_type,)*
                $($($parameter: $parameter_type,)+)?
                $(filter: &$filter,)?
                $(body: &$body,)?
            ) -> Request<$response> {
                Request::new(Method::$method, $path, &[$(&$segment),*])
                    $($(.with_parameter(stringify!($parameter), &$parameter))+)?
                    $(.with_parameters::<$filter>(filter))?
                    $(.with_body::<$body>(body))?
            }
        )*
    };
}

requests! {
    domains() -> Page<DomainView> = GET "/domains";
    create_domain() body(NewDomainView) -> Changed<DomainView> = POST "/domains";
    domain(name: &DomainName) -> DomainView = GET "/domains/{name}";
    change_domain(name: &DomainName) body(DomainChange) -> Changed<DomainView> = PATCH "/domains/{name}";
    delete_domain(name: &DomainName) query(accounts: bool) -> ProgressLine<Changed<DeletedView>>
        = DELETE "/domains/{name}";
    dns_records(name: &DomainName) query(all: Option<bool>) -> Vec<DnsRecord> = GET "/domains/{name}/dns";
    recipients(name: &DomainName) -> Page<String> = GET "/domains/{name}/recipients";
    change_recipients(name: &DomainName) body(RecipientsBatch<'_>) -> Changed<RecipientsChanged>
        = PATCH "/domains/{name}/recipients";
    create_dkim_key(name: &DomainName) body(NewDkimView) -> Changed<DomainView> = POST "/domains/{name}/dkim";
    dkim_keys(name: &DomainName) -> DkimKeysView = GET "/domains/{name}/dkim";
    check_dkim_keys(name: &DomainName) -> DkimKeysView = POST "/domains/{name}/dkim-check";
    rotate_dkim_keys(name: &DomainName) -> Changed<DomainView> = POST "/domains/{name}/dkim-rotation";
    activate_dkim_key(name: &DomainName, selector: &str) -> Changed<DomainView>
        = POST "/domains/{name}/dkim/{selector}/activate";
    retire_dkim_key(name: &DomainName, selector: &str) -> Changed<DomainView>
        = POST "/domains/{name}/dkim/{selector}/retire";
    delete_dkim_key(name: &DomainName, selector: &str) -> Changed<DomainView>
        = DELETE "/domains/{name}/dkim/{selector}";
    domain_aliases() -> Page<AliasDomainView> = GET "/alias-domains";
    create_domain_alias() body(AliasDomainView) -> Changed<AliasDomainView> = POST "/alias-domains";
    delete_domain_alias(name: &DomainName) -> Changed<Empty> = DELETE "/alias-domains/{name}";

    accounts(name: &DomainName) -> Page<AccountView> = GET "/domains/{name}/accounts";
    sorted_accounts() filter(crate::AccountQuery) -> Page<crate::AccountRow> = GET "/accounts";
    create_account() body(NewAccountView) -> Changed<WithReferences<AccountView>> = POST "/accounts";
    create_shared_mailbox() body(NewSharedMailbox<'_>) -> Changed<WithReferences<AccountView>>
        = POST "/accounts";
    import_accounts() body([ImportedAccountView]) -> Changed<ImportView> = POST "/accounts/import";
    account(address: &Address) -> AccountDetails = GET "/accounts/{address}";
    change_account(address: &Address) body(AccountChange) -> Changed<AccountView>
        = PATCH "/accounts/{address}";
    delete_account(address: &Address) -> Changed<WithReferences<Empty>> = DELETE "/accounts/{address}";
    rename_account(address: &Address) body(AccountRename) -> Changed<WithReferences<AccountView>>
        = POST "/accounts/{address}/rename";
    create_password_link(address: &Address) -> PasswordLinkView = POST "/accounts/{address}/password-link";
    deleted_accounts(name: &DomainName) -> Page<DeletedAccountView> = GET "/domains/{name}/deleted-accounts";
    restore_account(address: &Address) query(id: Option<u64>) -> Changed<AccountView>
        = POST "/deleted-accounts/{address}/restore";
    purge_account(address: &Address) query(id: Option<u64>) -> Empty = DELETE "/deleted-accounts/{address}";
    administrators() -> Page<AdministratorView> = GET "/administrators";
    role(address: &Address) -> RoleView = GET "/accounts/{address}/role";
    set_role(address: &Address) body(RoleView) -> RoleView = PUT "/accounts/{address}/role";
    shares(address: &Address) -> Page<ShareView> = GET "/accounts/{address}/shares";
    share(address: &Address) body(ShareChange) -> Page<ShareView> = PUT "/accounts/{address}/shares";
    repair_shares(address: &Address) -> SharesRepaired = POST "/accounts/{address}/shares/repair";

    webhooks() -> Page<WebhookView> = GET "/webhooks";
    create_webhook() body(NewWebhookView) -> NewWebhookReply = POST "/webhooks";
    webhook(id: &str) -> WebhookView = GET "/webhooks/{id}";
    change_webhook(id: &str) body(WebhookChange) -> WebhookView = PATCH "/webhooks/{id}";
    delete_webhook(id: &str) -> Empty = DELETE "/webhooks/{id}";
    test_webhook(id: &str) -> WebhookTestView = POST "/webhooks/{id}/test";

    app_passwords(address: &Address) -> Page<AppPasswordView> = GET "/accounts/{address}/app-passwords";
    create_app_password(address: &Address) body(NewAppPasswordView) -> NewAppPasswordReply
        = POST "/accounts/{address}/app-passwords";
    delete_app_password(address: &Address, id: &str) -> Changed<Empty>
        = DELETE "/accounts/{address}/app-passwords/{id}";
    tokens(address: &Address) -> Page<ApiTokenView> = GET "/accounts/{address}/tokens";
    create_token(address: &Address) body(NewApiTokenView) -> NewApiTokenReply
        = POST "/accounts/{address}/tokens";
    delete_token(address: &Address, id: &str) -> Empty = DELETE "/accounts/{address}/tokens/{id}";
    second_factor(address: &Address) -> SecondFactorView = GET "/accounts/{address}/second-factor";
    remove_second_factor(address: &Address) -> Changed<Empty> = DELETE "/accounts/{address}/second-factor";
    sessions(address: &Address) -> Page<BrowserSessionView> = GET "/accounts/{address}/sessions";
    end_sessions(address: &Address) -> Changed<Empty> = DELETE "/accounts/{address}/sessions";
    end_session(address: &Address, id: &str) -> Empty = DELETE "/accounts/{address}/sessions/{id}";
    logins(address: &Address) -> Page<RecentLoginView> = GET "/accounts/{address}/logins";
    revoke_credentials(address: &Address) -> Changed<Empty> = DELETE "/accounts/{address}/credentials";
    create_login_link(address: &Address) -> crate::LoginLinkView = POST "/accounts/{address}/login-link";
    identity(address: &Address) -> IdentityView = GET "/accounts/{address}/identity";
    reset_identity(address: &Address) -> Changed<Empty> = DELETE "/accounts/{address}/identity";

    aliases(name: &DomainName) -> Page<AliasDetails> = GET "/domains/{name}/aliases";
    create_alias() body(AliasView) -> Changed<AliasView> = POST "/aliases";
    alias(address: &Address) -> AliasView = GET "/aliases/{address}";
    set_alias(address: &Address) body([TypedAddress]) -> Changed<AliasView> = PUT "/aliases/{address}";
    delete_alias(address: &Address) -> Changed<Empty> = DELETE "/aliases/{address}";
    resolve(address: &str) -> ResolutionView = GET "/resolve/{address}";
    groups(name: &DomainName) -> Page<AddressGroupView> = GET "/domains/{name}/groups";
    create_group() body(NewGroupView) -> Changed<AddressGroupView> = POST "/groups";
    group(address: &Address) -> AddressGroupView = GET "/groups/{address}";
    change_group(address: &Address) body(GroupChange) -> AddressGroupView = PATCH "/groups/{address}";
    delete_group(address: &Address) -> Changed<Empty> = DELETE "/groups/{address}";
    members(address: &Address) -> Page<GroupMemberView> = GET "/groups/{address}/members";
    change_members(address: &Address) body(MembersChange) -> MembersChanged
        = PATCH "/groups/{address}/members";

    scripts(address: &Address) -> Vec<ScriptEntryView> = GET "/accounts/{address}/scripts";
    script(address: &Address, name: &str) -> ScriptView = GET "/accounts/{address}/scripts/{name}";
    store_script(address: &Address, name: &str) body(ScriptView) -> Changed<Empty>
        = PUT "/accounts/{address}/scripts/{name}";
    delete_script(address: &Address, name: &str) -> Changed<Empty>
        = DELETE "/accounts/{address}/scripts/{name}";
    activate_script(address: &Address) body(ActiveScriptChange) -> Changed<Empty>
        = PUT "/accounts/{address}/active-script";
    domain_scripts(name: &DomainName) -> Vec<ScriptEntryView> = GET "/domains/{name}/scripts";
    domain_script(name: &DomainName, script: &str) -> ScriptView = GET "/domains/{name}/scripts/{script}";
    store_domain_script(name: &DomainName, script: &str) body(ScriptView) -> Changed<Empty>
        = PUT "/domains/{name}/scripts/{script}";
    delete_domain_script(name: &DomainName, script: &str) -> Changed<Empty>
        = DELETE "/domains/{name}/scripts/{script}";
    activate_domain_scripts(name: &DomainName) body(DomainScriptsChange) -> Changed<Empty>
        = PATCH "/domains/{name}/active-scripts";

    domain_spam(name: &DomainName) -> SpamStatusView = GET "/domains/{name}/spam";
    learn_domain_spam(name: &DomainName) -> ProgressLine<SpamStatusView> = POST "/domains/{name}/spam/learn";
    forget_domain_spam(name: &DomainName) -> Empty = DELETE "/domains/{name}/spam";
    account_spam(address: &Address) -> SpamStatusView = GET "/accounts/{address}/spam";
    learn_account_spam(address: &Address) -> ProgressLine<SpamStatusView>
        = POST "/accounts/{address}/spam/learn";
    forget_account_spam(address: &Address) -> Empty = DELETE "/accounts/{address}/spam";
    explain_spam(address: &Address) body(ExplainRequest) -> SpamExplanationView
        = POST "/accounts/{address}/spam/explain";
    explain_stored_spam(address: &Address, mailbox: u64, uid: u32) -> SpamExplanationView
        = GET "/accounts/{address}/mailboxes/{mailbox}/messages/{id}/spam";
    senders(address: &Address) -> SenderListsView = GET "/accounts/{address}/senders";
    change_senders(address: &Address) body(SenderListsChange) -> SenderListsView
        = PATCH "/accounts/{address}/senders";

    mailboxes(address: &Address) -> Page<MailboxView> = GET "/accounts/{address}/mailboxes";
    create_mailbox(address: &Address) body(NewMailboxView) -> Empty = POST "/accounts/{address}/mailboxes";
    export_messages(address: &Address, mailbox: u64) query(after: u32) -> MessageStream
        = GET "/accounts/{address}/mailboxes/{mailbox}/messages";
    import_messages(address: &Address, mailbox: u64) -> ImportOutcomesView
        = POST "/accounts/{address}/mailboxes/{mailbox}/messages";
    import_target(address: &Address) -> ImportTargetView = GET "/accounts/{address}/import";
    forget_imports(address: &Address) -> Empty = DELETE "/accounts/{address}/import";
    look_up_imports(address: &Address) body(ImportLookup) -> ImportedView
        = POST "/accounts/{address}/import/lookup";
    deleted_mail(address: &Address) -> Page<DeletedMailView> = GET "/accounts/{address}/deleted";
    deleted_messages(address: &Address, mailbox: u64) -> Page<DeletedMessageView>
        = GET "/accounts/{address}/deleted/{mailbox}";
    export_deleted(address: &Address, mailbox: u64) -> MessageStream
        = GET "/accounts/{address}/deleted/{mailbox}/messages";
    undelete(address: &Address, mailbox: u64) body(UndeleteRequest) -> UndeletedView
        = POST "/accounts/{address}/deleted/{mailbox}/restore";
    hold(address: &Address) -> HoldView = GET "/accounts/{address}/hold";
    begin_hold(address: &Address) body(NewHoldView) -> HoldView = PUT "/accounts/{address}/hold";
    release_hold(address: &Address) -> HoldView = DELETE "/accounts/{address}/hold";
    recall() body(RecallRequest) -> ProgressLine<RecallView> = POST "/recalls";
    restore_recalled() body(RecallRequest) -> ProgressLine<RecallView> = POST "/recalls/restore";
    recalled(name: &DomainName) -> Page<WithheldView> = GET "/domains/{name}/recalls";
    quarantine(name: &DomainName) -> Page<WithheldView> = GET "/domains/{name}/quarantine";
    quarantined(id: QueueId) -> QuarantinedView = GET "/quarantine/{id}";
    release_quarantined(id: QueueId) body(ReleaseRequest) -> ProgressLine<RecallView>
        = POST "/quarantine/{id}/release";
    delete_quarantined(name: &DomainName, id: QueueId) -> Empty = DELETE "/domains/{name}/quarantine/{id}";
    indexing() -> IndexingView = GET "/search";
    rebuild_indexes() -> Empty = POST "/search/rebuild";
    index(address: &Address) -> Page<MailboxIndexView> = GET "/accounts/{address}/search";
    rebuild_index(address: &Address) -> Empty = POST "/accounts/{address}/search/rebuild";

    queue() filter(QueueQuery) -> Page<QueueView> = GET "/queue";
    act_on_queue(action: &str) filter(QueueQuery) -> ProgressLine<QueueActionResult>
        = POST "/queue/actions/{action}";
    redirect_queue(to: &str) filter(QueueQuery) -> ProgressLine<QueueActionResult>
        = POST "/queue/redirect/{to}";
    queue_counts() -> CountsView = GET "/queue/counts";
    queued(id: QueueId) -> QueueView = GET "/queue/{id}";
    cancel_queued(id: QueueId) -> Empty = DELETE "/queue/{id}";
    hold_queued(id: QueueId) -> Empty = POST "/queue/{id}/hold";
    release_queued(id: QueueId) -> Empty = POST "/queue/{id}/release";
    retry_queued(id: QueueId) -> Empty = POST "/queue/{id}/retry";
    traces() filter(TraceQuery) -> Page<TraceView> = GET "/trace";
    trace(id: QueueId) -> TraceView = GET "/trace/{id}";
    statistics() filter(StatisticsQuery) -> StatisticsView = GET "/statistics";
    dmarc_reports() filter(ReportQuery) -> Page<DmarcSourceView> = GET "/reports/dmarc";
    tls_reports() filter(ReportQuery) -> Page<TlsResultView> = GET "/reports/tls";

    settings() -> SettingsView = GET "/settings";
    change_settings() body(SettingsChange) -> Changed<SettingsView> = PATCH "/settings";
    audit_log() filter(AuditQuery) -> Page<AuditView> = GET "/audit";
    check_server() query(hosts: bool) -> Vec<Finding> = GET "/checks";
    run_checks() -> ProgressLine<LastRunView> = POST "/checks/runs";
    last_run() -> LastRunView = GET "/checks/last";
    last_findings() -> Page<SubjectView> = GET "/checks/last/findings";
    accepted_findings() -> Page<AcceptanceView> = GET "/checks/accepted";
    accept_finding() body(AcceptanceView) -> AcceptanceView = POST "/checks/accepted";
    reopen_finding(id: &str) -> Empty = DELETE "/checks/accepted/{id}";
    sync_sources() -> Page<SyncSourceView> = GET "/sync/sources";
    sync_source(source: &str) -> SyncSourceView = GET "/sync/sources/{source}";
    preview_sync(source: &str) -> ProgressLine<SyncPreviewView> = GET "/sync/sources/{source}/preview";
    run_sync(source: &str) -> SyncSourceView = POST "/sync/sources/{source}/runs";
    approve_sync(source: &str) body(SyncApproval) -> SyncSourceView = POST "/sync/sources/{source}/approval";
    forget_sync_source(source: &str) -> Empty = DELETE "/sync/sources/{source}";
    release_account(address: &Address) -> Empty = DELETE "/accounts/{address}/source";
    backups() -> BackupsView = GET "/backups";
    make_backup() query(new_target: bool) -> ProgressLine<StoredBackupView> = POST "/backups";
    verify_backups() query(quick: bool) -> ProgressLine<BackupVerificationView> = POST "/backups/verify";
    restore() filter(RestoreQuery) -> ProgressLine<RestoredView> = POST "/backups/restore";
    bodies() -> BodiesView = GET "/bodies";
    verify_bodies() query(read: bool) -> ProgressLine<VerifyView> = POST "/bodies/verify";

    region() -> RegionView = GET "/region";
    switch_region() body(SwitchRequest) -> SwitchRequest = POST "/region/switch";
    promote_region() -> Empty = POST "/region/promote";
    drill() -> DrillView = GET "/region/drill";
    held() -> Page<QueueView> = GET "/region/held";
    cancel_held(id: QueueId) -> Empty = DELETE "/region/held/{id}";
    retry_held(id: QueueId) -> Empty = POST "/region/held/{id}/retry";
    merge_region() query(data: &str, dry_run: bool) -> ProgressLine<MergeView> = POST "/region/merge";
    merges() -> UnfinishedMergesView = GET "/region/merges";
    confirm_merge(id: &str) query(accept_loss: bool) -> Empty = POST "/region/merges/{id}/confirm";
    move_status() -> MoveView = GET "/move";
    start_move() body(MoveRequest) -> Empty = POST "/move";
    cancel_move() -> Empty = DELETE "/move";
    cluster() -> ClusterView = GET "/cluster";
    create_join_token() body(NewTokenView) -> TokenView = POST "/cluster/tokens";
    revoke_join_tokens() -> RevokedTokensView = DELETE "/cluster/tokens";
    rotate_cluster_key() -> ProgressLine<KeyRotationView> = POST "/cluster/key/rotate";
    remove_node(id: u64) -> Empty = DELETE "/cluster/nodes/{id}";
    add_voter(id: u64) -> Empty = POST "/cluster/nodes/{id}/voter";
    add_learner(id: u64) -> Empty = POST "/cluster/nodes/{id}/copy";
    transfer_leadership(id: u64) -> Empty = POST "/cluster/nodes/{id}/lead";
}
