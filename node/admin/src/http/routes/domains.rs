//! Routes for domains and domain aliases.

use super::route::{Section, delete, get, patch, post};
use crate::http::access::Access::{Admins, Domain, Server};
use crate::http::api::{checks, dns_records, domain, domain_alias, relay_recipients};
use crate::http::mail_access::MailAccess::{Always, Except, Free};

/// Fields of a domain that do not decide who gets its mail.
const DOMAIN_POLICY: &[&str] = &[
    "enabled",
    "quota_octets",
    "dmarc_fail",
    "own_domain_unauthenticated",
    "junk_score",
    "listed_clients",
    "rules",
    "mta_sts",
    "needs_second_factor",
    "trash_days",
    "personal_aliases",
    "age_limits",
    "quarantine_score",
    "quarantine_days",
    "phishing_checks",
    "mark_external",
    "external_forwarding",
    "footer",
];

pub(super) fn domains() -> Section {
    let routes = vec![
        get("/domains", Admins, Free, "Lists domains", domain::list),
        post("/domains", Server, Except(&["name", "quota_octets"]), "Creates a domain", domain::create)
            .details("The domain gets two DKIM keys.")
            .errors("409 if the name is in use."),
        get("/domains/{name}", Domain, Free, "Shows a domain", domain::show).shows_object(),
        patch("/domains/{name}", Domain, Except(DOMAIN_POLICY), "Changes a domain", domain::update).errors(
            "400 for a domain alias, for `mta_sts` without the setting `public.https`, and if \
             `relay_to` is this server; 413 above 100 `rules`.",
        ),
        delete("/domains/{name}", Server, Always, "Deletes a domain", domain::delete)
            .errors("400 if it has accounts, unless `accounts=true`."),
        get("/domains/{name}/dns", Domain, Free, "Lists the DNS records of a domain", dns_records::list)
            .details("`name` may be a domain alias.")
            .errors("400 if `server.host_name` is not a full name."),
        get("/domains/{name}/checks", Domain, Free, "Checks the DNS records of a domain", checks::domain)
            .details(
                "Compares the records of `GET /domains/{name}/dns` with what name servers return, as \
                 `sterna doctor` does.",
            )
            .errors("400 if `server.host_name` is not a full name."),
        get(
            "/domains/{name}/recipients",
            Domain,
            Free,
            "Lists recipients of a relay domain",
            relay_recipients::list,
        )
        .errors("400 for a domain alias."),
        patch(
            "/domains/{name}/recipients",
            Domain,
            Always,
            "Changes the recipients of a relay domain",
            relay_recipients::change,
        )
        .errors("400 if the domain does not relay its mail; 413 above 500 addresses in a list."),
        post("/domains/{name}/dkim", Domain, Free, "Creates a DKIM key", domain::create_dkim)
            .errors("409 if the selector is in use; 413 above 8 keys."),
        delete("/domains/{name}/dkim/{selector}", Domain, Free, "Deletes a DKIM key", domain::delete_dkim),
    ];
    Section { title: "Domains", introduction: "", routes }
}

pub(super) fn domain_aliases() -> Section {
    let routes = vec![
        get("/alias-domains", Admins, Free, "Lists domain aliases", domain_alias::list),
        post("/alias-domains", Server, Always, "Creates a domain alias", domain_alias::create).errors(
            "400 if `target` is an alias itself; 404 without that domain; 409 if the name is in use; \
             413 above 1,000 aliases.",
        ),
        delete("/alias-domains/{name}", Server, Always, "Deletes a domain alias", domain_alias::delete)
            .errors("400 if it is a domain."),
    ];
    Section { title: "Domain aliases", introduction: "", routes }
}
