//! What a user has set in an account, as an export has it and an import reads it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_mail::mailstore::{MailboxName, NamedAddress};
use sterna_storage_types::Address;

use crate::alias::PersonalAliasView;
use crate::collection::CollectionView;
use crate::share::ShareView;
use crate::spam::SenderListsView;
use crate::text_schemas::AddressText;

/// The settings of an account, or some of them.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AccountSettingsView {
    /// The address of the exported account. Its identity becomes that of the importing account.
    #[schemars(with = "Option<AddressText>")]
    pub address: Option<Address>,
    /// The account itself, and the mailboxes that have settings.
    pub folders: Vec<FolderSettingsView>,
    /// The subscribed names.
    pub subscriptions: Vec<MailboxName>,
    /// The identities, with their signatures.
    pub identities: Vec<IdentitySettingsView>,
    /// The mail filter scripts. One of them has the notice of absence.
    pub scripts: Vec<ExportedScriptView>,
    /// The allowed and blocked senders.
    pub senders: SenderListsView,
    /// The personal aliases.
    pub personal_aliases: Vec<PersonalAliasView>,
    /// The calendars and address books that are shared. An import ignores them: use their own route.
    pub collections: Vec<CollectionView>,
    /// What the export lacks, in English.
    pub left_out: Vec<String>,
}

impl AccountSettingsView {
    /// Name of the file in an export.
    pub const FILE_NAME: &str = "settings.json";
}

/// The settings of a mailbox, or those of the whole account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct FolderSettingsView {
    /// The mailbox; `null` for the account.
    pub name: Option<MailboxName>,
    /// Special use as in LIST, such as `\Sent`.
    pub special_use: Option<String>,
    /// Its place among its siblings, as in JMAP.
    pub sort_order: u32,
    /// Whether the user has ended its subscription, with which every account begins.
    pub unsubscribed: bool,
    /// Its annotations. Those of the account include the preferences of the webmail.
    pub annotations: Vec<AnnotationView>,
    /// Its access control list; `null` if it inherits one.
    pub shares: Option<Vec<ShareView>>,
}

/// An annotation (RFC 5464).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AnnotationView {
    /// Its name, without `/private` or `/shared`.
    pub name: String,
    /// Whether all users see it.
    pub shared: bool,
    /// Its value.
    pub value: String,
    /// Whether `value` is in Base64, because it is no text.
    pub base64: bool,
}

/// What a user has set for an identity.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct IdentitySettingsView {
    /// Its id, as 16 hexadecimal digits.
    pub id: String,
    /// The address of an identity that the user has created; `null` if the id stands for an address of the account.
    pub email: Option<String>,
    /// The display name; `null` for that in the directory.
    pub name: Option<String>,
    /// The addresses for Reply-To.
    pub reply_to: Option<Vec<NamedAddressView>>,
    /// The addresses that get a blind copy.
    pub bcc: Option<Vec<NamedAddressView>>,
    /// The signature for plain text.
    pub text_signature: String,
    /// The signature for HTML.
    pub html_signature: String,
}

/// An address with its display name.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct NamedAddressView {
    /// The display name.
    pub name: Option<String>,
    /// The address.
    pub email: String,
}

impl From<NamedAddress> for NamedAddressView {
    fn from(NamedAddress { name, email }: NamedAddress) -> Self {
        Self { name, email }
    }
}

impl From<NamedAddressView> for NamedAddress {
    fn from(NamedAddressView { name, email }: NamedAddressView) -> Self {
        Self { name, email }
    }
}

/// A mail filter script.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ExportedScriptView {
    /// Its name.
    pub name: String,
    /// Sieve (RFC 5228).
    pub text: String,
    /// Whether it filters the account's mail.
    pub active: bool,
}

/// The result of an import of settings.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct ImportedSettingsView {
    /// What the account has not got, in English.
    pub left_out: Vec<String>,
}
