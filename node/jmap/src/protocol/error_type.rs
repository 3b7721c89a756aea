//! The types of errors of method calls and of single objects (RFC 8620 §3.6.2, §5.3).

use serde::Serialize;

/// The `type` of an error. JSON has the variant's name with a lower-case first letter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum ErrorType {
    AccountNotFound,
    AccountNotSupportedByMethod,
    AccountReadOnly,
    AddressBookHasContents,
    AlreadyExists,
    AnchorNotFound,
    BlobNotFound,
    CalendarHasEvent,
    CannotCalculateChanges,
    CannotCalculateOccurrences,
    CannotUnsend,
    ExpandDurationTooLarge,
    Forbidden,
    ForbiddenFrom,
    ForbiddenMailFrom,
    ForbiddenToSend,
    FromAccountNotFound,
    FromAccountNotSupportedByMethod,
    InvalidArguments,
    InvalidEmail,
    InvalidPatch,
    InvalidProperties,
    InvalidRecipients,
    InvalidResultReference,
    InvalidSieve,
    MailboxHasChild,
    MailboxHasEmail,
    NoRecipients,
    NotFound,
    OverQuota,
    RateLimit,
    RequestTooLarge,
    ServerFail,
    ServerPartialFail,
    ServerUnavailable,
    SieveIsActive,
    Singleton,
    StateMismatch,
    TooLarge,
    TooManyChanges,
    TooManyKeywords,
    TooManyMailboxes,
    TooManyRecipients,
    UnknownDataType,
    UnknownMethod,
    UnsupportedFilter,
    UnsupportedSort,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn names_are_in_camel_case() {
        let types = [ErrorType::Singleton, ErrorType::CannotCalculateChanges];
        assert_eq!(json!(types), json!(["singleton", "cannotCalculateChanges"]));
    }
}
