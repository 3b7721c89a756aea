//! Routes for aliases, groups and mailing lists.

use super::route::{Section, delete, get, patch, post, put};
use crate::http::access::Access::{Account, Address, Admins, Domain, Group};
use crate::http::api::people::{alias, group, personal_alias};
use crate::http::mail_access::MailAccess::{Always, Except, ForOthers, Free};

pub(super) fn aliases() -> Section {
    let routes = vec![
        get("/domains/{name}/aliases", Domain, Free, "Lists the aliases of a domain", alias::list)
            .details("The list includes personal aliases.")
            .errors("400 for a domain alias."),
        get(
            "/accounts/{address}/aliases",
            Account,
            Free,
            "Lists aliases that lead to an account",
            alias::of_account,
        )
        .details("Covers only the account's own domain. Pages may be short or empty."),
        get(
            "/accounts/{address}/personal-aliases",
            Account,
            Free,
            "Lists personal aliases",
            personal_alias::list,
        )
        .shows_object(),
        post(
            "/accounts/{address}/personal-aliases",
            Account,
            ForOthers,
            "Creates a personal alias",
            personal_alias::create,
        )
        .errors("403 if the domain allows none; 413 above the domain's limit."),
        delete(
            "/accounts/{address}/personal-aliases/{alias}",
            Account,
            ForOthers,
            "Deletes a personal alias",
            personal_alias::delete,
        ),
        post("/aliases", Admins, Always, "Creates an alias", alias::create)
            .errors("404 without the domain; 409 if the address is in use."),
        get("/aliases/{address}", Address, Free, "Shows an alias", alias::show).shows_object(),
        put("/aliases/{address}", Address, Always, "Replaces the targets of an alias", alias::update)
            .errors("400 for an account."),
        delete("/aliases/{address}", Address, Always, "Deletes an alias", alias::delete)
            .errors("400 for an account."),
        get("/resolve/{address}", Address, Free, "Shows where mail to an address goes", alias::resolve)
            .details(
                "Takes any address. If `local` is true and both lists are empty, the address does not \
                 exist, unless `other_domains` is true.",
            ),
    ];
    Section { title: "Aliases", introduction: "", routes }
}

pub(super) fn groups() -> Section {
    let routes = vec![
        get("/domains/{name}/groups", Domain, Free, "Lists the groups of a domain", group::list)
            .errors("400 for a domain alias."),
        get(
            "/accounts/{address}/groups",
            Account,
            Free,
            "Lists groups that an account owns",
            group::of_account,
        )
        .details("Covers only the account's own domain. Pages may be short or empty."),
        post("/groups", Admins, Always, "Creates a group", group::create)
            .errors("404 without the domain; 409 if the address is in use."),
        get("/groups/{address}", Group, Free, "Shows a group", group::show).shows_object(),
        patch("/groups/{address}", Group, Except(&["name"]), "Changes a group", group::update),
        delete("/groups/{address}", Group, ForOthers, "Deletes a group", group::delete)
            .details("Deletes its list of members too."),
        get("/groups/{address}/members", Group, Free, "Lists the members of a group", group::members),
        patch(
            "/groups/{address}/members",
            Group,
            ForOthers,
            "Adds and removes members",
            group::change_members,
        )
        .errors("413 above 500 addresses in a list."),
    ];
    let introduction = "A new owner, and a new member of a group that is not a mailing list, must not be in \
        another local domain unless the caller administers that domain (403).";
    Section { title: "Groups", introduction, routes }
}
