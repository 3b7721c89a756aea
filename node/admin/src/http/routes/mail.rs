//! Routes for stored mail and mail filters.

use sterna_node_api::routes as api;

use super::route::{Route, Section, row};
use crate::http::access::Access::{Account, Address, Domain, Own, Server, Unattended};
use crate::http::api::account_settings;
use crate::http::api::domains::scripts;
use crate::http::api::mail::{
    deleted, hold, import_steps, mail_archive, mail_copy, mail_export, mail_import, mailbox, search,
};
use crate::http::api::people::filter;
use crate::http::mail_access::MailAccess::{Always, ForOthers, Free};

pub(super) fn scripts() -> Section {
    let mut routes = scripts_of_domains();
    routes.extend(scripts_of_accounts());
    Section { title: "Mail filters", introduction: "", routes }
}

fn scripts_of_domains() -> Vec<Route> {
    vec![
        row(
            api::domain_scripts(),
            Domain,
            Free,
            "Lists mail filter scripts of a domain",
            scripts::list_of_domain,
        ),
        row(
            api::domain_script(),
            Domain,
            Free,
            "Shows a mail filter script of a domain",
            scripts::show_of_domain,
        )
        .shows_object(),
        row(
            api::store_domain_script(),
            Domain,
            Always,
            "Stores a mail filter script of a domain",
            scripts::store_of_domain,
        )
        .errors(
            "400 for an invalid script, with line and reason, and if an administrator of the domain \
             stores a script that could send mail elsewhere; 413 above 32 scripts.",
        ),
        row(
            api::delete_domain_script(),
            Domain,
            Always,
            "Deletes a mail filter script of a domain",
            scripts::delete_of_domain,
        )
        .errors("400 if it is active."),
        row(
            api::activate_domain_scripts(),
            Domain,
            Always,
            "Selects the active scripts of a domain",
            scripts::activate_of_domain,
        ),
    ]
}

fn scripts_of_accounts() -> Vec<Route> {
    vec![
        row(api::scripts(), Account, Free, "Lists mail filter scripts", scripts::list),
        row(api::script(), Account, ForOthers, "Shows a mail filter script", scripts::show).shows_object(),
        row(api::store_script(), Account, ForOthers, "Stores a mail filter script", scripts::store)
            .private()
            .errors("400 for an invalid script, with line and reason; 413 above 32 scripts."),
        row(api::delete_script(), Account, ForOthers, "Deletes a mail filter script", scripts::delete)
            .private()
            .errors("400 if it is active."),
        row(api::activate_script(), Account, ForOthers, "Selects the active script", scripts::activate),
        row(
            api::mail_filter().with_types(),
            Account,
            ForOthers,
            "Shows out-of-office reply, rules and forwarding",
            filter::show,
        )
        .shows_object(),
        row(
            api::change_mail_filter().with_types(),
            Account,
            ForOthers,
            "Changes out-of-office reply, rules and forwarding",
            filter::update,
        )
        .private()
        .details(
            "Writes and activates the script `Sterna console`. A script that was active before is \
             included, and runs after the rules.",
        )
        .errors(
            "403 for an address to which the domain allows no forwarding; 413 if the script is too long.",
        ),
    ]
}

pub(super) fn messages() -> Section {
    let routes = vec![
        row(api::mailboxes(), Own, Free, "Lists mailboxes", mailbox::list),
        row(api::create_mailbox(), Own, ForOthers, "Creates a mailbox", mailbox::create)
            .unrecorded()
            .errors("413 above the limits for mailboxes."),
        row(api::export_messages(), Own, ForOthers, "Exports messages", mail_export::messages)
            .records_query(&["after"])
            .details("Each message is an `ExportedMessageView` on one line, followed by its text."),
        row(api::import_messages(), Own, ForOthers, "Imports messages", mail_import::messages)
            .unrecorded()
            .details(
                "Stores the messages that were not imported before. Each message is an \
                 `ImportedMessageView` on one line, followed by its text, which has CR LF at line ends \
                 and no NUL.",
            )
            .errors(
                "411 without `Content-Length`; 413 above 1,000 messages, or above 8 MiB unless it is a \
                 single message; 507 over quota.",
            ),
        row(api::import_target(), Own, Free, "Shows the limits of an import", mail_import::target),
        row(api::forget_imports(), Own, ForOthers, "Deletes the import records", mail_import::forget)
            .details("These are the records of which messages were imported."),
        row(api::look_up_imports(), Own, ForOthers, "Finds imported messages", mail_import::lookup)
            .unrecorded()
            .errors("413 above 1,000 ids."),
        row(api::import_step(), Own, ForOthers, "Runs a step of an import", import_steps::step)
            .unrecorded()
            .details(
                "Compares a folder of another server with the account, and stores, flags, moves or deletes \
                 imported messages. Only `sterna import` writes the body, which is binary.",
            )
            .errors("411 without `Content-Length`; 413 above 8 MiB unless it has a single message; 507 over quota."),
    ];
    let introduction = "`sterna import` and `sterna export` use these routes. Every request can safely be \
        repeated.";
    Section { title: "Mailboxes and messages", introduction, routes }
}

pub(super) fn whole_accounts() -> Section {
    let routes = vec![
        row(api::export_archive(), Own, ForOthers, "Exports mail as an archive", mail_archive::export)
            .records_query(&["folder"])
            .details(
                "A ZIP archive with an mbox file for each mailbox, and without `folder` the account's settings in \
                 `settings.json`. The file `NOT EXPORTED.txt` lists messages that are damaged. After any other error \
                 the response is cut off.",
            ),
        row(api::export_settings(), Own, ForOthers, "Exports the settings of an account", account_settings::export::export),
        row(api::import_settings(), Server, Always, "Imports the settings of an account", account_settings::import::import)
            .private()
            .details("Adds what the account lacks. A mailbox gets the given shares only if it has none of its own.")
            .errors("403 without the admin token; 404 if a mailbox does not exist."),
        row(
            api::import_mail_files(),
            Account,
            ForOthers,
            "Imports mail from files",
            mail_copy::files::import,
        )
        .limits_itself()
        .unrecorded()
        .details(
            "The body is an `UploadView` on one line, followed by the octets of its files: mbox files, \
             or files with one message. Send about 4 MiB at a time, and continue at the reply's `next`.",
        )
        .errors(
            "411 without `Content-Length`; 413 above 8 MiB plus the largest message; 503 while too many \
             imports are running.",
        ),
        row(
            api::import_from_imap(),
            Address,
            ForOthers,
            "Imports mail from an IMAP server",
            mail_copy::imap::import,
        )
        .records_query(&["dry_run"])
        .limits_itself()
        .details(
            "Connects with verified TLS to port 143 or 993 of a public address, or to an address in \
             `import.private_networks`. Progress counts the copied messages.",
        )
        .errors("429 after many failed connections or logins; 503 while too many imports are running."),
    ];
    let introduction = "The console uses these routes. An import stops when its client disconnects. It ends with \
        the error `unavailable` after 30 minutes, or when the node shuts down. Repeat it then, on any node: no \
        message is copied twice.";
    Section { title: "Import and export", introduction, routes }
}

pub(super) fn deleted_mail() -> Section {
    let routes = vec![
        row(
            api::deleted_mail(),
            Unattended,
            Free,
            "Lists mailboxes with deleted messages",
            deleted::mailboxes,
        ),
        row(api::deleted_messages(), Unattended, ForOthers, "Lists deleted messages", deleted::list)
            .records_query(&["after"])
            .details("The highest UID comes first."),
        row(api::export_deleted(), Own, ForOthers, "Exports deleted messages", deleted::export)
            .details("Each message is an `ExportedMessageView` on one line, followed by its text."),
        row(api::undelete(), Unattended, ForOthers, "Restores deleted messages", deleted::restore)
            .details("A request stops after 5,000 messages, and then returns `next`.")
            .errors("507 over quota."),
        row(api::hold(), Server, Free, "Shows the legal hold of an account", hold::show).shows_object(),
        row(api::begin_hold(), Server, Always, "Puts an account under a legal hold", hold::begin)
            .details("The account and its domain then cannot be deleted."),
        row(api::release_hold(), Server, Always, "Releases a legal hold", hold::end),
    ];
    Section { title: "Deleted mail", introduction: "", routes }
}

pub(super) fn search_index() -> Section {
    let routes = vec![
        row(api::index(), Own, Free, "Shows the search index of an account", search::list),
        row(
            api::rebuild_index(),
            Address,
            ForOthers,
            "Rebuilds the search index of an account",
            search::rebuild,
        )
        .details("The present index is searched until the new one has replaced it.")
        .errors(
            "429 for an administrator of domains if the index was rebuilt within `bodies.grace_seconds`.",
        ),
        row(
            api::indexing(),
            Server,
            Free,
            "Shows how many mailboxes wait for the search index",
            search::status,
        ),
        row(
            api::rebuild_indexes(),
            Server,
            Free,
            "Rebuilds the search index of all accounts",
            search::rebuild_all,
        ),
    ];
    Section { title: "Search index", introduction: "", routes }
}
