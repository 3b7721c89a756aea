//! The table of methods, with the capability and the right that each one needs.

use futures::future::BoxFuture;
use serde_json::Value;
use sterna_gateway_login::Protocol;
use sterna_storage_directory::{Actor, Requester};

use super::capabilities::{
    self, AVAILABILITY, BLOB, CALENDARS, CALENDARS_PARSE, CONTACTS, CORE, MAIL, PRINCIPALS, QUOTA, SIEVE,
    SUBMISSION, VACATION,
};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::rights::Right;
use crate::request::{Request, Responses};
use crate::{accounts, api, calendars, contacts, email, methods, push};

/// A row of the table.
pub(crate) struct Method {
    name: &'static str,
    capability: &'static str,
    pub(crate) right: Right,
    run: for<'r, 'c> fn(&'r mut Request<'c>, Value) -> BoxFuture<'r, MethodResult<Responses>>,
}

macro_rules! methods {
    ($($name:literal $capability:ident $right:ident $handler:path;)*) => {
        &[$(Method {
            name: $name,
            capability: $capability,
            right: Right::$right,
            run: |request, given| Box::pin(async move { $handler(request, given).await.map(Responses::from) }),
        }),*]
    };
}

const METHODS: &[Method] = methods! {
    "Core/echo"                     CORE        Login      echo;
    "Blob/copy"                     CORE        ChangeMail methods::blob_copy::copy;
    "PushSubscription/get"          CORE        Login      push::subscription::get;
    "PushSubscription/set"          CORE        Subscribe  push::subscription::set;
    "Mailbox/get"                   MAIL        ReadMail   methods::mailbox_get::get;
    "Mailbox/changes"               MAIL        ReadMail   methods::mailbox_get::changes;
    "Mailbox/query"                 MAIL        ReadMail   methods::mailbox_get::query;
    "Mailbox/queryChanges"          MAIL        ReadMail   methods::mailbox_get::query_changes;
    "Mailbox/set"                   MAIL        SetMailboxes methods::mailbox_set::set;
    "Thread/get"                    MAIL        ReadMail   email::thread::get;
    "Thread/changes"                MAIL        ReadMail   email::changes::thread;
    "Email/get"                     MAIL        ReadMail   email::get::get;
    "Email/changes"                 MAIL        ReadMail   email::changes::email;
    "Email/query"                   MAIL        ReadMail   email::query::query;
    "Email/queryChanges"            MAIL        ReadMail   email::query_changes::changes;
    "Email/set"                     MAIL        ChangeMail email::set::set;
    "Email/copy"                    MAIL        ChangeMail email::copy::copy;
    "Email/import"                  MAIL        ChangeMail email::import::import;
    "Email/parse"                   MAIL        ReadMail   email::parse::parse;
    "SearchSnippet/get"             MAIL        ReadMail   email::snippet::get;
    "Identity/get"                  SUBMISSION  Read       methods::identity::get;
    "Identity/changes"              SUBMISSION  Read       methods::identity::changes;
    "Identity/set"                  SUBMISSION  Change     methods::identity::set;
    "EmailSubmission/get"           SUBMISSION  Read       methods::submission_get::get;
    "EmailSubmission/changes"       SUBMISSION  Read       methods::submission_get::changes;
    "EmailSubmission/query"         SUBMISSION  Read       methods::submission_get::query;
    "EmailSubmission/queryChanges"  SUBMISSION  Read       methods::submission_get::query_changes;
    "EmailSubmission/set"           SUBMISSION  Send       methods::submission::set;
    "VacationResponse/get"          VACATION    Read       methods::vacation::get;
    "VacationResponse/set"          VACATION    Change     methods::vacation::set;
    "SieveScript/get"               SIEVE       Read       methods::sieve_get::get;
    "SieveScript/changes"           SIEVE       Read       methods::sieve_get::changes;
    "SieveScript/query"             SIEVE       Read       methods::sieve_get::query;
    "SieveScript/queryChanges"      SIEVE       Read       methods::sieve_get::query_changes;
    "SieveScript/set"               SIEVE       Change     methods::sieve_set::set;
    "SieveScript/validate"          SIEVE       Read       methods::sieve_set::validate;
    "Quota/get"                     QUOTA       Read       methods::quota::get;
    "Quota/changes"                 QUOTA       Read       methods::quota::changes;
    "Quota/query"                   QUOTA       Read       methods::quota::query;
    "Quota/queryChanges"            QUOTA       Read       methods::quota::query_changes;
    "Blob/upload"                   BLOB        ChangeMail methods::blob::upload;
    "Blob/get"                      BLOB        ReadMail   methods::blob::get;
    "Blob/lookup"                   BLOB        ReadMail   methods::blob::lookup;
    "Principal/get"                 PRINCIPALS  Read       api::principal::get;
    "Principal/changes"             PRINCIPALS  Read       api::principal::changes;
    "Principal/set"                 PRINCIPALS  Change     api::principal::set;
    "Principal/query"               PRINCIPALS  Read       api::principal::query;
    "Principal/queryChanges"        PRINCIPALS  Read       api::principal::query_changes;
    "ShareNotification/get"         PRINCIPALS  Read       methods::share_notification::get;
    "ShareNotification/changes"     PRINCIPALS  Read       methods::share_notification::changes;
    "ShareNotification/set"         PRINCIPALS  Change     methods::share_notification::set;
    "ShareNotification/query"       PRINCIPALS  Read       methods::share_notification::query;
    "ShareNotification/queryChanges" PRINCIPALS  Read       methods::share_notification::query_changes;
    "AddressBook/get"               CONTACTS    ReadContacts   contacts::books::get;
    "AddressBook/changes"           CONTACTS    ReadContacts   contacts::books::changes;
    "AddressBook/set"               CONTACTS    ChangeContacts contacts::books::set;
    "ContactCard/get"               CONTACTS    ReadContacts   contacts::get::get;
    "ContactCard/changes"           CONTACTS    ReadContacts   contacts::get::changes;
    "ContactCard/query"             CONTACTS    ReadContacts   contacts::query::query;
    "ContactCard/queryChanges"      CONTACTS    ReadContacts   contacts::query::query_changes;
    "ContactCard/set"               CONTACTS    ChangeContacts contacts::set::set;
    "ContactCard/copy"              CONTACTS    ChangeContacts contacts::set::copy;
    "ContactCard/parse"             CONTACTS    ReadContacts   contacts::parse::parse;
    "Calendar/get"                  CALENDARS   ReadCalendars   calendars::calendar::get;
    "Calendar/changes"              CALENDARS   ReadCalendars   calendars::calendar::changes;
    "Calendar/set"                  CALENDARS   ChangeCalendars calendars::calendar::set;
    "CalendarEvent/get"             CALENDARS   ReadCalendars   calendars::get::get;
    "CalendarEvent/changes"         CALENDARS   ReadCalendars   calendars::get::changes;
    "CalendarEvent/query"           CALENDARS   ReadCalendars   calendars::query::query;
    "CalendarEvent/queryChanges"    CALENDARS   ReadCalendars   calendars::query::query_changes;
    "CalendarEvent/set"             CALENDARS   ChangeCalendars calendars::set::set;
    "CalendarEvent/copy"            CALENDARS   ChangeCalendars calendars::set::copy;
    "CalendarEvent/parse"           CALENDARS_PARSE ReadCalendars   calendars::parse::parse;
    "CalendarEvent/applyMessage"    CALENDARS   ChangeCalendars calendars::apply::apply;
    "ParticipantIdentity/get"       CALENDARS   ReadCalendars   calendars::identity::get;
    "ParticipantIdentity/changes"   CALENDARS   ReadCalendars   calendars::identity::changes;
    "ParticipantIdentity/set"       CALENDARS   ChangeCalendars calendars::identity::set;
    "Principal/getAvailability"     AVAILABILITY Read           calendars::availability::get;
};

impl Method {
    /// Returns the method with this name, if the server announces its capability.
    pub(crate) fn named(name: &str) -> MethodResult<&'static Self> {
        let is_wanted =
            |method: &&Self| method.name == name && capabilities::ALL.contains(&method.capability);
        METHODS.iter().find(is_wanted).ok_or_else(|| MethodError::new(ErrorType::UnknownMethod))
    }

    /// Returns whether a request with these capabilities may call the method (RFC 8620 §1.8). Mail includes
    /// submission, which the same RFC defines, because the Bulwark webmail sends with only that capability.
    pub(crate) fn is_in(&self, using: &[String]) -> bool {
        using.iter().any(|name| name == self.capability || name == MAIL && self.capability == SUBMISSION)
    }

    /// Runs the method, if the caller has its right.
    pub(crate) async fn call(&self, request: &mut Request<'_>, arguments: Value) -> MethodResult<Responses> {
        request.passed.begin_call(self.right.allows_changes());
        if self.right.collections().is_some() || self.capability == AVAILABILITY {
            let refusal = "calendars and contacts need an app password that also works for CalDAV/CardDAV";
            request.check_app_password(Protocol::Dav, refusal).await?;
        }
        let named = arguments.get("accountId").and_then(Value::as_str);
        request.account = accounts::open(request.context, &request.user, self.right, named).await?;
        let protocol = if request.mail_session.is_some() { "webmail" } else { "JMAP" };
        let actor =
            request.context.services.directory.actor(request.user.id, protocol, request.peer.address.ip());
        Actor::scope(Some(actor), Requester::of(&request.user).scope((self.run)(request, arguments))).await
    }
}

async fn echo(_: &Request<'_>, given: Value) -> MethodResult {
    Ok(given)
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeSet;
    use std::path::{Path, PathBuf};

    use super::*;

    pub(crate) fn files_below(folder: &Path) -> Vec<PathBuf> {
        let paths =
            std::fs::read_dir(folder).expect("the folder").map(|entry| entry.expect("an entry").path());
        paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
    }

    /// A module's documentation names the methods that it implements.
    #[test]
    fn every_method_is_in_table() {
        let mut named = BTreeSet::new();
        let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/src"));
        for path in files_below(root) {
            let text = std::fs::read_to_string(&path).expect("a source file");
            let is_method = |word: &&str| {
                let parts = word.split_once('/').filter(|_| word.starts_with(char::is_uppercase));
                parts.is_some_and(|(kind, verb)| [kind, verb].concat().chars().all(char::is_alphabetic))
            };
            let documentation = text.lines().filter(|line| line.starts_with("//!"));
            let words = documentation.flat_map(|line| line.split('`').skip(1).step_by(2));
            named.extend(words.filter(is_method).map(str::to_owned));
            // A handler takes its arguments as `given: Value`.
            let file = path.strip_prefix(root).expect("below the root").with_extension("");
            let module = file.to_str().expect("a name").replace('/', "::");
            let functions = text.lines().filter_map(|line| line.strip_prefix("pub(crate) async fn "));
            for (name, _) in
                functions.filter(|line| line.contains("given: Value")).flat_map(|f| f.split_once('('))
            {
                let row_end = format!(" {module}::{name};");
                assert!(include_str!("dispatch.rs").contains(&row_end), "{module}::{name} has no row");
            }
        }
        assert!(named.len() > 20, "{named:?}");
        named.iter().for_each(|name| assert!(Method::named(name).is_ok(), "{name} has no row"));
        assert!(Method::named("Email/unknown").is_err());
    }

    #[test]
    fn rights_of_methods_follow_their_names() {
        for (at, Method { name, right, .. }) in METHODS.iter().enumerate() {
            let (kind, verb) = name.split_once('/').expect("a type and a verb");
            let reads = [
                "echo",
                "get",
                "changes",
                "query",
                "queryChanges",
                "parse",
                "lookup",
                "validate",
                "getAvailability",
            ]
            .contains(&verb);
            assert_eq!(right.allows_changes(), !reads, "{name}");
            let has_no_account = ["Core", "PushSubscription"].contains(&kind);
            let other = right.other_account(sterna_storage_types::AccountId(1), Some("A2"));
            assert_eq!(other == Ok(None), has_no_account, "{name}");
            let is_mail = ["Mailbox", "Thread", "Email", "SearchSnippet", "Blob"].contains(&kind);
            let is_collected =
                ["AddressBook", "ContactCard", "Calendar", "CalendarEvent", "ParticipantIdentity"]
                    .contains(&kind);
            assert_eq!(right.collections().is_some(), is_collected, "{name}");
            assert_eq!(right.reaches_shared_accounts(), is_mail || is_collected, "{name}");
            assert!(METHODS[..at].iter().all(|earlier| earlier.name != *name), "{name} has two rows");
        }
    }
}
