//! Routes for aliases, groups and mailing lists.

use sterna_node_api::routes as api;

use super::route::{Section, row};
use crate::http::access::Access::{Account, Address, Admins, Domain, Group};
use crate::http::api::people::{alias, group, personal_alias};
use crate::http::mail_access::MailAccess::{Always, Except, ForOthers, Free};

pub(super) fn aliases() -> Section {
    let routes = vec![
        row(api::aliases(), Domain, Free, "Lists the aliases of a domain", alias::list)
            .details("The list includes personal aliases.")
            .errors("400 for a domain alias."),
        row(
            api::account_aliases(),
            Account,
            Free,
            "Lists aliases that lead to an account",
            alias::of_account,
        )
        .details("Covers only the account's own domain. Pages may be short or empty."),
        row(api::personal_aliases(), Account, Free, "Lists personal aliases", personal_alias::list)
            .shows_object(),
        row(
            api::create_personal_alias(),
            Account,
            ForOthers,
            "Creates a personal alias",
            personal_alias::create,
        )
        .errors("403 if the domain allows none; 413 above the domain's limit."),
        row(
            api::delete_personal_alias(),
            Account,
            ForOthers,
            "Deletes a personal alias",
            personal_alias::delete,
        ),
        row(api::create_alias(), Admins, Always, "Creates an alias", alias::create)
            .errors("404 without the domain; 409 if the address is in use."),
        row(api::alias(), Address, Free, "Shows an alias", alias::show).shows_object(),
        row(api::set_alias(), Address, Always, "Replaces the targets of an alias", alias::update)
            .errors("400 for an account."),
        row(api::delete_alias(), Address, Always, "Deletes an alias", alias::delete)
            .errors("400 for an account."),
        row(api::resolve(), Address, Free, "Shows where mail to an address goes", alias::resolve).details(
            "Takes any address. If `local` is true and both lists are empty, the address does not \
             exist, unless `other_domains` is true.",
        ),
    ];
    Section { title: "Aliases", introduction: "", routes }
}

pub(super) fn groups() -> Section {
    let routes = vec![
        row(api::groups(), Domain, Free, "Lists the groups of a domain", group::list)
            .errors("400 for a domain alias."),
        row(api::owned_groups(), Account, Free, "Lists groups that an account owns", group::of_account)
            .details("Covers only the account's own domain. Pages may be short or empty."),
        row(api::create_group(), Admins, Always, "Creates a group", group::create)
            .errors("404 without the domain; 409 if the address is in use."),
        row(api::group(), Group, Free, "Shows a group", group::show).shows_object(),
        row(api::change_group(), Group, Except(&["name", "hidden"]), "Changes a group", group::update),
        row(api::delete_group(), Group, ForOthers, "Deletes a group", group::delete)
            .details("Deletes its list of members too."),
        row(api::members(), Group, Free, "Lists the members of a group", group::members),
        row(api::change_members(), Group, ForOthers, "Adds and removes members", group::change_members)
            .errors("413 above 500 addresses in a list."),
    ];
    let introduction = "A new owner, and a new member of a group that is not a mailing list, must not be in \
        another local domain unless the caller administers that domain (403).";
    Section { title: "Groups", introduction, routes }
}
