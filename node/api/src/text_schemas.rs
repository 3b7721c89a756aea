//! Schemas of strings in the OpenAPI document, for types that have no schema of their own. Usage:
//! `#[schemars(with = "AddressText")]`.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

/// Declares marker types, each with the schema of a string that has the given properties.
macro_rules! texts {
    ($($(#[$comment:meta])* $name:ident { $($property:tt)* })*) => {$(
        $(#[$comment])*
        pub struct $name;

        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "type": "string", $($property)* })
            }
        }
    )*};
}

texts! {
    /// An address as in RFC 5321 or RFC 6531.
    AddressText { "format": "idn-email" }
    /// The name of a domain, with or without characters outside ASCII.
    DomainText { "format": "idn-hostname" }
    /// A name or IP address of a server, optionally with a port.
    RelayText { "format": "host-port" }
    /// A mailbox name of at most 32 levels, separated by `/`.
    MailboxText {
        "pattern": r"^[^#/\x00-\x1f\x7f-\x9f\u2028\u2029\ufeff][^/\x00-\x1f\x7f-\x9f\u2028\u2029\ufeff]*(/[^/\x00-\x1f\x7f-\x9f\u2028\u2029\ufeff]+){0,31}$"
    }
    /// Rights to a mailbox (RFC 4314).
    RightsText { "pattern": "^[lrswipkxteacd]*$" }
    /// 16 octets in hexadecimal.
    ImportIdText { "pattern": "^[0-9a-fA-F]{32}$" }
    /// What happens to mail that fails a check.
    FailureActionText { "enum": ["accept", "junk", "refuse"] }
    /// Action for mail from a client on a block list.
    ListedActionText { "enum": ["ignore", "score", "refuse"] }
    /// A rule for incoming mail, such as `refuse attachment .exe`.
    RuleText { "format": "mail-rule" }
    /// The age limit of folders, such as `Lists/*=90`.
    AgeLimitText { "format": "age-limit" }
    /// Mode of an MTA-STS policy.
    StsModeText { "enum": ["testing", "enforce"] }
    /// Addresses that may write to a group.
    GroupSendersText { "enum": ["anyone", "domain", "members", "named"] }
    /// Accounts that may use a group's address as sender.
    SendAsText { "enum": ["none", "owners", "members"] }
    /// A protocol of mail programs.
    ProtocolText { "enum": ["imap", "pop3", "smtp", "managesieve", "jmap"] }
    /// An action on queued messages.
    QueueActionText { "enum": ["hold", "release", "retry", "cancel"] }
}
