//! What refers to the address of an account.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Reference, ReferenceKind};

/// Reply to the creation or deletion of an account.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "{T}WithReferences")]
pub struct WithReferences<T> {
    /// The rest of the reply.
    #[serde(flatten)]
    pub what: T,
    /// What refers to the account's address; absent if nothing does. A deletion or a move has removed it from
    /// the groups in this list. Other references stay, so a new account with the address gets their mail.
    /// Administrators of domains see only objects of their domains. The list has at most 1,000 entries. The
    /// search reads all groups, but only 10,000 addresses of the account's domain, up to 20,000 addresses of
    /// other domains, and the forwards and settings of 10,000 accounts and domains.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<ReferenceView>,
}

/// An object that refers to an address.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ReferenceView {
    /// What the address is to the object: `owner`, `sender` or `member` of a group, target of an `alias` or of
    /// an account's `forward`, `catch_all`, `contact` or `journal` of a domain, or `postmaster` of the server.
    pub kind: String,
    /// Address or name of the object; empty for the server.
    pub object: String,
}

impl From<Reference> for ReferenceView {
    fn from(reference: Reference) -> Self {
        let kind = match reference.kind {
            ReferenceKind::Owner => "owner",
            ReferenceKind::Sender => "sender",
            ReferenceKind::Member => "member",
            ReferenceKind::Alias => "alias",
            ReferenceKind::Forward => "forward",
            ReferenceKind::CatchAll => "catch_all",
            ReferenceKind::Contact => "contact",
            ReferenceKind::Journal => "journal",
            ReferenceKind::Postmaster => "postmaster",
        };
        Self { kind: kind.to_owned(), object: reference.object }
    }
}

impl ReferenceView {
    /// Returns whether the reference is a place in a group, which ends with the account.
    pub fn is_in_group(&self) -> bool {
        matches!(self.kind.as_str(), "owner" | "sender" | "member")
    }

    /// Says what the address is, for example `a member of team@example.org`.
    pub fn phrase(&self) -> String {
        let Self { kind, object } = self;
        match kind.as_str() {
            "owner" => format!("an owner of {object}"),
            "sender" => format!("a named sender of {object}"),
            "member" => format!("a member of {object}"),
            "alias" => format!("a target of the alias {object}"),
            "forward" => format!("a forwarding address of {object}"),
            "postmaster" => "the postmaster of the server".to_owned(),
            kind => format!("the {} of {object}", kind.replace('_', "-")),
        }
    }
}
