//! Routes for accounts, their roles and their shares.

use sterna_node_api::routes as api;

use super::route::{Section, row};
use crate::http::access::Access::{Account, Address, Admins, Domain, Own, Server, Unattended};
use crate::http::api::access::{password, password_link, role};
use crate::http::api::installation::lookup;
use crate::http::api::mail::import;
use crate::http::api::people::{account_list, deleted_account, forwarding, share};
use crate::http::api::{account, file_import};
use crate::http::mail_access::MailAccess::{Always, BySettings, ForOthers, Free, IfInUse};

pub(super) fn accounts() -> Section {
    let routes = vec![
        row(api::accounts(), Domain, Free, "Lists the accounts of a domain", account::list)
            .errors("400 for a domain alias."),
        row(api::forwardings(), Domain, Always, "Lists the accounts that forward mail", forwarding::list)
            .details("Pages may be short or empty.")
            .errors("400 for a domain alias."),
        row(api::sorted_accounts(), Admins, Free, "Lists or searches accounts", account_list::search)
            .details("Pages may be short or empty.")
            .errors(
                "404 without the domain; 503 for a sorted list while the index is built after an upgrade.",
            ),
        row(api::lookup(), Admins, Free, "Finds addresses, domains and messages", lookup::find)
            .details("Returns the first few results of each kind, within the caller's domains.")
            .errors("413 above 400 octets."),
        row(api::create_account(), Admins, IfInUse, "Creates an account", account::create)
            .details("Creates its mailboxes too.")
            .errors("400 for a short password; 404 without the domain; 409 if the address is in use."),
        row(api::import_accounts(), Server, Always, "Creates many accounts", import::accounts)
            .details("Skips existing accounts, so the request can be repeated.")
            .errors("413 above 256 accounts."),
        row(api::import_file(), Admins, Always, "Imports a file with accounts or aliases", file_import::run)
            .details(
                "The body is a file in one of the formats of `sterna account import` or `sterna alias \
                 import`. Existing accounts and aliases are skipped, so the request can be repeated. An \
                 alias at the address of an account replaces the forwarding of that account.",
            )
            .errors("400 if the file cannot be read; 413 above 4 MiB or 20,000 entries.")
            // The handler records what it has created.
            .unrecorded(),
        row(api::account(), Account, Free, "Shows an account", account::show).shows_object(),
        row(
            api::change_account(),
            Address,
            BySettings(sterna_storage_directory::Account::SETTINGS),
            "Changes an account",
            account::update,
        )
        .urgent()
        .errors("400 for a short password."),
        row(api::delete_account(), Address, ForOthers, "Deletes an account", account::delete)
            .details("The account can be restored with its mail for 14 days."),
        // With its new address, one's own account can take over the subaddress of another.
        row(api::rename_account(), Address, Always, "Renames an account", account::rename)
            .renames()
            .details(
                "After a move to another domain, `references` lists the places in groups that the account has lost, \
                 and what still leads to the old address.",
            )
            .errors("409 if the new address is in use; 507 if the mail exceeds the new domain's quota."),
        row(
            api::create_password_link(),
            Address,
            Always,
            "Creates a link that sets the password",
            password_link::create,
        )
        .details("The link works once, for 7 days, and replaces the account's former link.")
        .errors("400 if the account cannot log in, or if LDAP or SQL checks its password."),
        row(api::create_password_links(), Admins, Always, "Creates links that set passwords", password_link::create_many)
            .details(
                "For the accounts of an import. Leaves out those that have a password, LDAP, SQL or an identity \
                 provider, those that are suspended, shared or missing, and administrators, unless the request has the admin token.",
            )
            .errors("413 above 100 accounts.")
            // The handler records the accounts that have got a link.
            .unrecorded(),
        row(api::domain_logins(), Domain, Free, "Shows how the accounts of a domain log in", password_link::domain_logins),
        row(api::change_password(), Own, ForOthers, "Changes one's own password", password::change)
            .urgent()
            .details("Accounts, administrators too, change their own password only with this route.")
            .errors(
                "403 if the current password is wrong, or if LDAP or SQL checks the password of the \
                 account.",
            ),
    ];
    Section { title: "Accounts", introduction: "", routes }
}

pub(super) fn deleted_accounts() -> Section {
    let routes = vec![
        row(
            api::deleted_accounts(),
            Domain,
            Free,
            "Lists the deleted accounts of a domain",
            deleted_account::list,
        )
        .errors("400 for a domain alias."),
        row(api::restore_account(), Address, Always, "Restores a deleted account", deleted_account::restore)
            .records_query(&["id", "suspended"])
            .errors("409 if the address is in use; 507 if the mail exceeds the domain's quota."),
        row(
            api::purge_account(),
            Address,
            Always,
            "Removes a deleted account permanently",
            deleted_account::purge,
        )
        .records_query(&["id"]),
    ];
    Section { title: "Deleted accounts", introduction: "", routes }
}

pub(super) fn roles() -> Section {
    let routes = vec![
        row(api::role(), Account, Free, "Shows what an account may administer", role::show).shows_object(),
        row(api::set_role(), Address, ForOthers, "Replaces what an account may administer", role::update)
            .errors(
                "403 for more rights than the caller has, or for an account's token that adds a right; \
                 413 above 1,000 domains.",
            ),
        row(api::administrators(), Server, Free, "Lists accounts with a role", role::list),
    ];
    Section { title: "Roles", introduction: "", routes }
}

pub(super) fn shares() -> Section {
    let routes = vec![
        row(
            api::shares(),
            Unattended,
            ForOthers,
            "Lists the users that an account shares mailboxes with",
            share::list,
        )
        .shows_object(),
        row(api::share(), Unattended, ForOthers, "Shares mailboxes with a user", share::update)
            .private()
            .details("Replaces the rights of that user on one mailbox or on all, and returns all shares.")
            .errors("413 if the list of entries is full."),
        row(
            api::repair_shares(),
            Unattended,
            ForOthers,
            "Removes entries of deleted accounts from the shares of an account",
            share::repair,
        )
        .private()
        .details("Also rebuilds the index of what is shared with each user."),
    ];
    Section { title: "Shares", introduction: "", routes }
}
