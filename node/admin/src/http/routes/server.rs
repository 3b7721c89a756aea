//! Routes for the server as a whole.

use super::route::{Section, delete, get, patch, post};
use crate::http::access::Access::{Everyone, Server};
use crate::http::api::domains::settings;
use crate::http::api::flow::audit;
use crate::http::api::installation::{backups, bodies, check_results, checks};
use crate::http::mail_access::MailAccess::{Always, Free};

pub(super) fn settings() -> Section {
    let routes = vec![
        get("/settings", Server, Free, "Shows the global settings", settings::show).shows_object(),
        patch("/settings", Server, Always, "Changes the global settings", settings::update)
            .errors("404 without the domain."),
    ];
    Section { title: "Settings", introduction: "", routes }
}

pub(super) fn audit_log() -> Section {
    let routes = vec![
        get("/audit", Everyone, Free, "Lists changes by administrators and users", audit::search)
            .details(
                "The newest entry comes first. Administrators of domains see the entries about their \
                 domains, and accounts without a role see the entries about themselves; neither sees \
                 entries about legal holds, or the `objects` of others. Pages may be short or empty.",
            )
            .errors("400 if `audit.days` is 0."),
    ];
    Section { title: "Audit log", introduction: "", routes }
}

pub(super) fn checks() -> Section {
    let routes = vec![
        get("/checks", Server, Free, "Checks the server and its mail hosts", checks::server)
            .details("Takes some seconds."),
        get("/checks/last", Server, Free, "Shows the last run of all checks", check_results::last),
        get(
            "/checks/last/findings",
            Server,
            Free,
            "Lists the findings of the last run",
            check_results::findings,
        )
        .details("With `attention=true`, a page may be empty although it has `next`."),
        post("/checks/runs", Server, Free, "Runs all checks and stores the result", check_results::run)
            .errors("`unavailable` while another run is in progress."),
        get("/checks/accepted", Server, Free, "Lists accepted findings", check_results::accepted),
        post("/checks/accepted", Server, Free, "Accepts a finding", check_results::accept)
            .errors("413 above 5,000 accepted findings."),
        delete("/checks/accepted/{id}", Server, Free, "Reopens an accepted finding", check_results::reopen)
            .details("The finding counts again."),
    ];
    let introduction = "These routes return what `sterna doctor` finds.";
    Section { title: "Checks", introduction, routes }
}

pub(super) fn backups() -> Section {
    let routes = vec![
        get("/backups", Server, Free, "Lists backups", backups::list),
        post("/backups", Server, Free, "Makes a backup", backups::run)
            .errors("503 while another backup runs."),
        post("/backups/verify", Server, Free, "Verifies backups", backups::verify)
            .details("Reads all backups, and compares them with their checksums."),
        // The mail of a deleted account can be restored into a new account with its address.
        post("/backups/restore", Server, Always, "Restores an account from a backup", backups::restore)
            .details("Adds the messages that the account lacks.")
            .errors("404 without such a backup or account."),
    ];
    let introduction = "All these routes return 400 if no place for backups is configured.";
    Section { title: "Backups", introduction, routes }
}

pub(super) fn bodies() -> Section {
    let routes = vec![
        get("/bodies", Server, Free, "Shows the state of the body storage", bodies::status),
        post("/bodies/verify", Server, Free, "Checks that every message has its body", bodies::verify),
    ];
    Section { title: "Bodies", introduction: "", routes }
}
