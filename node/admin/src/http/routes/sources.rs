//! Routes for the sources that accounts and groups follow.

use sterna_node_api::routes as api;

use super::route::{Section, row};
use crate::http::access::Access::Server;
use crate::http::api::people::sync;
use crate::http::mail_access::MailAccess::{Always, Free};

pub(super) fn directory_sync() -> Section {
    let routes = vec![
        row(api::sync_sources(), Server, Free, "Lists the sources of accounts", sync::list),
        row(api::sync_source(), Server, Free, "Shows a source of accounts", sync::show),
        row(api::preview_sync(), Server, Free, "Shows what a sync would change", sync::preview)
            .errors("`invalid` if the LDAP directory cannot be read in full."),
        row(api::run_sync(), Server, Free, "Starts a sync", sync::run)
            .details("The run has ended when `is_requested` is false again."),
        row(api::approve_sync(), Server, Free, "Approves the changes of a sync", sync::approve)
        .details(
            "If the source has changed meanwhile, its new plan waits for approval. The suspensions of a SCIM \
             provider are done before the reply; repeat an interrupted request.",
        )
        .errors("412 if no plan with this id waits."),
        // A released account goes to the next entry with its address.
        row(api::forget_sync_source(), Server, Always, "Releases all accounts of a source", sync::forget)
            .details(
                "Accounts and groups stay as they are. A configured source adopts them again by address.",
            ),
        row(api::release_account(), Server, Always, "Releases an account from its source", sync::release)
        .details("The account stays as it is. The next entry with its address adopts it."),
    ];
    let introduction = "A source is an LDAP directory or a SCIM client that accounts and groups follow.";
    Section { title: "Directory sync", introduction, routes }
}
