//! Routes for recalled messages and the quarantine.

use sterna_node_api::routes as api;

use super::route::{Section, row};
use crate::http::access::Access::{Admins, Domain};
use crate::http::api::flow::{quarantine, recall};
use crate::http::mail_access::MailAccess::{Always, Free, ToDelete};

const PAGES: &str = "The newest message comes first. A page has at most 100, and may be short or empty.";

pub(super) fn recalls() -> Section {
    let routes = vec![
        row(api::recall(), Admins, Free, "Removes messages from all mailboxes", recall::recall)
            .details("The request can be repeated, and then removes the copies that are left.")
            .errors(
                "404 if no selected message has reached the caller's domains; 413 above 10,000 messages.",
            ),
        row(api::restore_recalled(), Admins, Free, "Restores recalled messages", recall::restore).errors(
            "404 if no selected message is recalled in the caller's domains; 413 above 10,000 messages.",
        ),
        row(api::recalled(), Domain, Free, "Lists recalled messages", recall::list).details(PAGES),
    ];
    let introduction = "An administrator of domains changes and counts only the copies in these domains.";
    Section { title: "Recall", introduction, routes }
}

pub(super) fn quarantine() -> Section {
    let routes = vec![
        row(api::quarantine(), Domain, Free, "Lists messages in quarantine", quarantine::list).details(PAGES),
        row(
            api::delete_quarantined(),
            Domain,
            ToDelete,
            "Deletes a message in quarantine",
            quarantine::delete,
        )
        .records_parameter("id"),
        row(api::quarantined(), Admins, Always, "Shows a message in quarantine", quarantine::show)
            .records_parameter("id"),
        row(
            api::release_quarantined(),
            Admins,
            Free,
            "Releases a message from quarantine",
            quarantine::release,
        )
        .records_parameter("id"),
    ];
    Section { title: "Quarantine", introduction: "", routes }
}
