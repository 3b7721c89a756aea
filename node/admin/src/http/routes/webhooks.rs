//! Routes for webhooks.

use sterna_node_api::routes as api;

use super::route::{Section, row};
use crate::http::access::Access::Admins;
use crate::http::api::flow::webhook;
use crate::http::mail_access::MailAccess::Free;

pub(super) fn webhooks() -> Section {
    let routes = vec![
        row(api::webhooks(), Admins, Free, "Lists webhooks", webhook::list),
        row(api::create_webhook(), Admins, Free, "Creates a webhook", webhook::create)
            .details(
                "Only this response has the secret. A webhook that a token creates ends with that token.",
            )
            .errors(
                "400 if the URL leads to a private address; 413 above 10 webhooks of a domain or of the \
                 server.",
            ),
        row(api::webhook(), Admins, Free, "Shows a webhook", webhook::show),
        row(api::change_webhook(), Admins, Free, "Changes a webhook", webhook::update)
            .records_parameter("id")
            .details(
                "Events that wait are sent again at once. A caller that sets `url`, or `paused` to `false`, \
                 becomes the owner.",
            ),
        row(api::delete_webhook(), Admins, Free, "Deletes a webhook", webhook::delete)
            .records_parameter("id")
            .details("Also deletes the events that wait."),
        row(api::test_webhook(), Admins, Free, "Sends a test event", webhook::test)
            .unrecorded()
            .details("Waits for the receiver, for at most 10 seconds.")
            .errors("503 during another test for the same domain."),
    ];
    let introduction = "Webhooks receive the events of the message trace and the audit log. Administrators of \
        domains manage the webhooks of their domains.";
    Section { title: "Webhooks", introduction, routes }
}
