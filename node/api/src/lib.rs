//! The JSON types of the admin API, its [`routes`] and its [`client`]. No response contains a secret, unless the
//! request has just created that secret. Sizes in octets and times in milliseconds are JSON numbers.
//!
//! A request that derives `clap::Args` is also the arguments of its command, and its comments are the help. A field
//! that is only for the API has `#[arg(skip)]`.

mod account;
mod account_filter;
mod account_list;
mod account_settings;
mod alias;
mod api_token;
mod app_password;
mod applied;
mod audit;
mod backups;
mod bodies;
mod brand;
pub mod byte_size;
mod checks;
pub mod client;
mod cluster;
mod collection;
mod configuration;
mod console_fields;
mod damage;
mod deleted;
mod device;
mod dkim;
mod dns_advice;
mod domain;
mod domain_move;
mod file_import;
pub mod finding;
mod group;
mod import;
mod limited_role;
mod lookup;
mod mail_import;
mod mail_search;
mod mailbox;
mod message;
mod metadata;
pub mod moment;
mod moving;
mod nullable;
mod page;
mod pause;
pub mod proof;
mod propagation;
mod quarantine;
mod queue;
mod recovery;
mod reference;
mod region;
mod relay;
mod remains;
mod reply;
mod report;
pub mod routes;
mod scripts;
mod search;
mod second_factor;
mod session;
pub mod setting_fields;
pub mod setting_flags;
pub mod setting_forms;
mod setting_structs;
mod settings;
mod share;
pub mod shown_id;
mod single_sign_on;
mod spam;
mod statistics;
mod sync;
mod text;
pub mod text_schemas;
pub mod token_tls;
mod trace;
mod typed_address;
mod webhook;
mod withheld;
mod zone;

pub use account::{
    AccountChange, AccountDetails, AccountLinkView, AccountQuery, AccountRename, AccountView,
    DeletedAccountView, DomainLoginsView, ForwardingView, NewAccountView, PASSWORD_LINKS_BATCH,
    PasswordChange, PasswordLinkView, PasswordLinksRequest,
};
pub use account_filter::{AccountFilter, AccountSort};
pub use account_list::{AccountCountsView, AccountPage, AccountRow};
pub use account_settings::{
    AccountSettingsView, AnnotationView, ExportedScriptView, FolderSettingsView, IdentitySettingsView,
    ImportedSettingsView, NamedAddressView,
};
pub use alias::{
    AliasDetails, AliasQuery, AliasView, NewPersonalAliasView, PersonalAliasView, PersonalAliasesView,
    ResolutionView,
};
pub use api_token::{ApiTokenView, NewApiTokenReply, NewApiTokenView};
pub use app_password::APP_PASSWORD_MAX_DAYS;
pub use app_password::{AppPasswordView, NewAppPasswordReply, NewAppPasswordView};
pub use applied::FingerprintsChange;
pub use audit::{AuditKind, AuditQuery, AuditValueView, AuditView};
pub use backups::{
    BackupProblemView, BackupQuery, BackupVerificationView, BackupsView, FailedBackupView,
    RestoreProgressView, RestoreQuery, RestoredMailboxView, RestoredView, StoredBackupView,
    VerifyBackupsQuery,
};
pub use bodies::{BodiesView, RepackQuery, RepackView, RequestsView, VerifyBodiesQuery, VerifyView};
pub use brand::{BrandView, LogoView, NewLogoView};
pub use checks::{
    AcceptanceView, ChecksQuery, DomainChecksQuery, FindingsQuery, LastRunView, StoredFindingView,
    SubjectView,
};
pub use cluster::{
    ClusterView, GroupView, KeyRotationView, NewTokenView, NodeView, RevokedTokensView, TokenView,
};
pub use collection::{
    CollectionKindView, CollectionShareChange, CollectionShareView, CollectionView, CollectionsQuery,
    ComponentView, DeletedExportQuery, DeletedObjectView, NewCollectionView, ObjectImportQuery,
    ObjectImportView, RestoredObjectView, ShareLevel, WiderShare,
};
pub use configuration::{
    ConfigChange, ConfigChangedView, ConfigDifferenceView, ConfigNodeView, ConfigRevisionView,
    ConfigRollback, ConfigSettingView, ConfigValueView, ConfigVariantView, ConfigView,
};
pub use console_fields::console_fields;
pub use damage::{DamageAcceptance, DamageView, ScrubView, ScrubsView};
pub use deleted::{
    AccountHoldView, AccountRestoreQuery, DeletedAccountQuery, DeletedMailView, DeletedMessageView,
    HoldQuery, HoldView, HoldsQuery, NamedHoldView, NewHoldView, UndeleteRequest, UndeletedView,
};
pub use device::{BrowserSessionView, ClientSetupView, CredentialView, RecentLoginView};
pub use dkim::{DkimKeyView, DkimKeysView, DkimState};
pub use dns_advice::{AdviceAction, DnsStage, RecordAdvice};
pub use domain::{
    AlgorithmView, AliasDomainQuery, AliasDomainView, DeleteDomainQuery, DeletedDomainView, DeletedView,
    DkimView, DnsQuery, DnsRecord, DomainChange, DomainSummaryView, DomainView, NewDkimView, NewDomainView,
};
pub use domain_move::{
    DomainMoveView, MOVE_REQUEST_ACCOUNTS, MasterUserView, MicrosoftApplicationView, MoveCredentialsChange,
    MoveCredentialsView, MoveEndRequest, MoveLoginView, MoveProgressView, MoveReportView, MoveResumeRequest,
    MoveSecurity, MoveSwitchRequest, MoveSwitchView, MovingAccountView, NewDomainMoveView,
};
pub use file_import::{
    FileImportQuery, FileImportView, ImportColumnView, ImportEntryView, ImportKind, PasswordFileQuery,
    PasswordFileView, RefusedLineView,
};
pub use group::{
    AddressGroupView, GroupChange, GroupMemberView, MemberQuery, MembersChange, MembersChanged, NewGroupView,
};
pub use import::{IMPORTED_ALIAS_TARGETS, ImportView, ImportedAccountView, ImportedAliasesView, RefusedView};
pub use limited_role::{LimitedRoleName, LimitedView};
pub use lookup::{FoundKind, FoundView, LookupQuery, LookupView};
pub use mail_import::{
    ImapImportView, ImportFailureView, ImportFolderView, MailImportQuery, MailImportView, NextPartView,
    ResumeView, SpecialFolderView, UploadView, UploadedFileView,
};
pub use mail_search::{
    FoundMessageView, MailSearchRequest, MailSearchView, SearchExportQuery, SearchExportView,
    SearchHoldRequest, SearchHoldView, SearchResultsQuery,
};
pub use mailbox::{MailboxView, NewMailboxView};
pub use message::{
    ArchiveQuery, ExportQuery, ExportedMessageView, ImportAnswerView, ImportIdView, ImportLookup,
    ImportOutcomeView, ImportOutcomesView, ImportTargetView, ImportTextView, ImportedMessageView,
    ImportedView, flag_names, parse_flags,
};
pub use metadata::{MetadataSizeView, TableSizeView};
pub use moving::{MoveRequest, MoveView};
pub use page::{Page, PageQuery, SearchQuery};
pub use pause::{PauseDecision, PausedKind, PausedView, SecureRequest, SecuredView};
pub use propagation::{PendingNodeView, PropagationView, WithPropagation};
pub use quarantine::{
    DeclinedView, OwnCopyRequest, OwnQuarantineQuery, OwnQuarantineView, OwnQuarantinedView,
    QuarantineCounts, QuarantineQuery, QuarantineRowView,
};
pub use queue::{
    CountsView, FailureView, QueueActionResult, QueueMatchesView, QueueQuery, QueueView, RecipientView,
};
pub use recovery::{NewRecoveryAddress, PasswordResetRequest, RecoveryAddressView, RecoveryConfirmation};
pub use reference::{ReferenceView, WithReferences};
pub use region::{
    BackupView, BodyCopyView, ConfirmMergeQuery, DrillView, FailoverView, MergeQuery, MergeView,
    MergedCountsView, MergedMailboxView, MissingAccountView, RegionView, SwitchRequest, UnfinishedMergeView,
    UnfinishedMergesView, UnmergedView,
};
pub use relay::{RecipientsBatch, RecipientsChange, RecipientsChanged, RelayTarget};
pub use remains::RemainsView;
pub use reply::{Empty, ErrorReply, ErrorView, ProblemView, ProgressLine, ProofView};
pub use report::{DmarcSourceView, ReportQuery, TlsResultView};
pub use scripts::{ActiveScriptChange, DomainScriptsChange, ScriptEntryView, ScriptView};
pub use search::{IndexingView, MailboxIndexView};
pub use second_factor::{
    CodeQuery, CodeView, NewSecondFactorReply, NewSecondFactorView, RecoveryCodesReply, SecondFactorView,
};
pub use session::{
    AdministratorView, ConfirmationView, IdentityView, LoginView, RoleView, ServerDefaultsView, SessionView,
};
pub use settings::{SettingsChange, SettingsView};
pub use share::{ShareChange, ShareView, SharesRepaired};
pub use single_sign_on::{
    LinkLogin, LoginLinkView, LoginOptionsView, LoginProviderView, SignOnResponse, SignOnStart, SignOnStarted,
};
pub use spam::{
    ExplainRequest, JunkChoices, SenderListsChange, SenderListsView, SpamExplanationView, SpamStatusView,
    WeightView,
};
pub use statistics::{
    LastBackupState, LastBackupView, MailCountsView, StatisticsPeriod, StatisticsQuery, StatisticsRowView,
    StatisticsView,
};
pub use sync::{
    SyncApproval, SyncPlanView, SyncPreviewView, SyncProblemView, SyncRunView, SyncSourceView, SyncStepView,
    SyncTotalView,
};
pub use text::{Phrase, Text};
pub use trace::{TraceOutcome, TraceQuery, TraceRecipient, TraceStepView, TraceView};
pub use typed_address::TypedAddress;
pub use typed_address::{into_addresses, unicode_name};
pub use webhook::{NewWebhookReply, NewWebhookView, WebhookChange, WebhookTestView, WebhookView};
pub use withheld::{
    QuarantinedView, RecallRequest, RecallView, RecalledQuery, ReleaseRequest, SelectedView, WithheldView,
};
pub use zone::{PublishRequest, RecordAction, RecordChangeView, ZoneChangesView};
