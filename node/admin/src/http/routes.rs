//! The routes of the admin API, each with the rights that it requires of its callers. The router enforces them.

use std::sync::Arc;

use axum::extract::FromRef;
use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodFilter, MethodRouter, on};

use super::access::Access;
use super::api::{
    account, account_list, alias, app_password, audit, backups, bodies, check_results, checks, client_setup,
    cluster, credentials, deleted, devices, dns_records, domain, domain_alias, group, hold, import,
    mail_export, mail_import, mailbox, password, personal_alias, queue, queue_filter, region, region_merge,
    relay_recipients, report, role, scripts, search, second_factor, session, settings, share, tokens, trace,
};
use super::auth;
use super::boxed_handler::BoxedHandler;
use super::mail_access::MailAccess::{self, Always, Except, ForOthers, Free, IfInUse};
use super::openapi::describe::{BodyKind, Described, Description};
use super::state::{ApiState, Entrance, RegionState};

/// A route of the API.
pub(super) struct Route<S = Arc<ApiState>> {
    pub(super) method: Method,
    /// Path below `/v1`.
    pub(super) path: &'static str,
    /// Callers that may use the route.
    pub(super) access: Access,
    /// When the caller also needs the right `mail_access`.
    pub(super) mail_access: MailAccess,
    /// What the handler reads from the request's body.
    pub(super) body: BodyKind,
    /// What the route does, in a few words, for the API reference.
    pub(super) summary: &'static str,
    /// Describes the route's request and response.
    pub(super) description: Description,
    pub(super) handler: MethodRouter<S>,
}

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
];

/// Builds a row of the route table.
macro_rules! row {
    ($name:ident, $method:ident) => {
        fn $name<H, T, A, S>(
            path: &'static str,
            access: Access,
            mail_access: MailAccess,
            summary: &'static str,
            handler: H,
        ) -> Route<S>
        where
            H: Handler<T, S> + Described<A>,
            T: 'static,
            S: Clone + Send + Sync + 'static,
        {
            let handler = on(MethodFilter::$method, BoxedHandler::new(handler));
            let description = <H as Described<A>>::describe;
            let body = <H as Described<A>>::BODY;
            Route { method: Method::$method, path, access, mail_access, body, summary, description, handler }
        }
    };
}
row!(get, GET);
row!(post, POST);
row!(put, PUT);
row!(patch, PATCH);
row!(delete, DELETE);

/// Returns the routes that need no login.
pub(super) fn open(entrance: Entrance) -> Vec<Route> {
    let login = post("/session", Access::Anyone, Free, "Logs in", session::login);
    // Before the command line sends the admin token, it requests proof that the server knows the token.
    let proof = get(
        "/proof/{nonce}",
        Access::Anyone,
        Free,
        "Proves that the server knows the admin token",
        auth::prove,
    );
    match entrance {
        Entrance::Private => vec![login, proof],
        Entrance::Public => vec![login],
    }
}

/// Returns all routes that need a login or the admin token.
pub(super) fn table() -> Vec<Route> {
    let mut table = vec![
        get("/session", Access::Everyone, Free, "Shows who is logged in", session::show),
        delete("/session", Access::Everyone, Free, "Logs out", session::logout),
    ];
    table.extend(domains());
    table.extend(accounts());
    table.extend(aliases());
    table.extend(groups());
    table.extend(queue());
    table.extend(server());
    table.extend(stored_checks());
    table.extend(app_passwords());
    table.extend(api_tokens());
    table.extend(devices());
    table.extend(second_factors());
    table.extend(revocations());
    table.extend(mail());
    table.extend(deleted_mail());
    table.extend(region());
    table.extend(cluster());
    table
}

fn domains() -> [Route; 21] {
    use Access::{Admins, Domain, Server};
    [
        get("/domains", Admins, Free, "Lists domains", domain::list),
        post("/domains", Server, Except(&["name", "quota_octets"]), "Creates a domain", domain::create),
        get("/domains/{name}", Domain, Free, "Shows a domain", domain::show),
        patch("/domains/{name}", Domain, Except(DOMAIN_POLICY), "Changes a domain", domain::update),
        delete("/domains/{name}", Server, Always, "Deletes a domain", domain::delete),
        get("/domains/{name}/dns", Domain, Free, "Lists the DNS records of a domain", dns_records::list),
        get("/domains/{name}/checks", Domain, Free, "Checks the DNS records of a domain", checks::domain),
        get(
            "/domains/{name}/recipients",
            Domain,
            Free,
            "Lists recipients of a relay domain",
            relay_recipients::list,
        ),
        patch(
            "/domains/{name}/recipients",
            Domain,
            Always,
            "Changes the recipients of a relay domain",
            relay_recipients::change,
        ),
        post("/domains/{name}/dkim", Domain, Free, "Creates a DKIM key", domain::create_dkim),
        delete("/domains/{name}/dkim/{selector}", Domain, Free, "Deletes a DKIM key", domain::delete_dkim),
        get("/domains/{name}/accounts", Domain, Free, "Lists the accounts of a domain", account::list),
        get("/domains/{name}/aliases", Domain, Free, "Lists the aliases of a domain", alias::list),
        get(
            "/domains/{name}/scripts",
            Domain,
            Free,
            "Lists mail filter scripts of a domain",
            scripts::list_of_domain,
        ),
        get(
            "/domains/{name}/scripts/{script}",
            Domain,
            Free,
            "Shows a mail filter script of a domain",
            scripts::show_of_domain,
        ),
        put(
            "/domains/{name}/scripts/{script}",
            Domain,
            Always,
            "Stores a mail filter script of a domain",
            scripts::store_of_domain,
        ),
        delete(
            "/domains/{name}/scripts/{script}",
            Domain,
            Always,
            "Deletes a mail filter script of a domain",
            scripts::delete_of_domain,
        ),
        patch(
            "/domains/{name}/active-scripts",
            Domain,
            Always,
            "Selects the active scripts of a domain",
            scripts::activate_of_domain,
        ),
        get("/alias-domains", Admins, Free, "Lists domain aliases", domain_alias::list),
        post("/alias-domains", Server, Always, "Creates a domain alias", domain_alias::create),
        delete("/alias-domains/{name}", Server, Always, "Deletes a domain alias", domain_alias::delete),
    ]
}

fn accounts() -> [Route; 22] {
    use Access::{Account, Address, Admins, Own, Server};
    [
        get("/accounts", Admins, Free, "Lists or searches accounts", account_list::search),
        post("/accounts", Admins, IfInUse, "Creates an account", account::create),
        post("/accounts/import", Server, Always, "Creates many accounts", import::accounts),
        get("/accounts/{address}", Account, Free, "Shows an account", account::show),
        patch(
            "/accounts/{address}",
            Address,
            Except(&["name", "quota_octets", "enabled"]),
            "Changes an account",
            account::update,
        ),
        delete("/accounts/{address}", Address, ForOthers, "Deletes an account", account::delete),
        // With its new address, one's own account can take over the subaddress of another.
        post("/accounts/{address}/rename", Address, Always, "Renames an account", account::rename),
        put("/accounts/{address}/password", Own, ForOthers, "Changes one's own password", password::change),
        get(
            "/accounts/{address}/aliases",
            Account,
            Free,
            "Lists aliases that lead to an account",
            alias::of_account,
        ),
        get("/accounts/{address}/role", Account, Free, "Shows what an account may administer", role::show),
        put(
            "/accounts/{address}/role",
            Address,
            ForOthers,
            "Replaces what an account may administer",
            role::update,
        ),
        get("/administrators", Server, Free, "Lists accounts with a role", role::list),
        get(
            "/accounts/{address}/shares",
            Own,
            Free,
            "Lists the users that an account shares mailboxes with",
            share::list,
        ),
        put("/accounts/{address}/shares", Own, ForOthers, "Shares mailboxes with a user", share::update),
        post(
            "/accounts/{address}/shares/repair",
            Own,
            ForOthers,
            "Removes entries of deleted accounts from the shares of an account",
            share::repair,
        ),
        get("/accounts/{address}/scripts", Account, Free, "Lists mail filter scripts", scripts::list),
        get(
            "/accounts/{address}/scripts/{name}",
            Account,
            ForOthers,
            "Shows a mail filter script",
            scripts::show,
        ),
        put(
            "/accounts/{address}/scripts/{name}",
            Account,
            ForOthers,
            "Stores a mail filter script",
            scripts::store,
        ),
        delete(
            "/accounts/{address}/scripts/{name}",
            Account,
            ForOthers,
            "Deletes a mail filter script",
            scripts::delete,
        ),
        put(
            "/accounts/{address}/active-script",
            Account,
            ForOthers,
            "Selects the active script",
            scripts::activate,
        ),
        get("/accounts/{address}/search", Own, Free, "Shows the search index of an account", search::list),
        post(
            "/accounts/{address}/search/rebuild",
            Address,
            ForOthers,
            "Rebuilds the search index of an account",
            search::rebuild,
        ),
    ]
}

fn aliases() -> [Route; 8] {
    use Access::{Account, Address, Admins};
    let personal = "/accounts/{address}/personal-aliases";
    [
        get(personal, Account, Free, "Lists personal aliases", personal_alias::list),
        post(personal, Account, ForOthers, "Creates a personal alias", personal_alias::create),
        delete(
            "/accounts/{address}/personal-aliases/{alias}",
            Account,
            ForOthers,
            "Deletes a personal alias",
            personal_alias::delete,
        ),
        post("/aliases", Admins, Always, "Creates an alias", alias::create),
        get("/aliases/{address}", Address, Free, "Shows an alias", alias::show),
        put("/aliases/{address}", Address, Always, "Replaces the targets of an alias", alias::update),
        delete("/aliases/{address}", Address, Always, "Deletes an alias", alias::delete),
        get("/resolve/{address}", Address, Free, "Shows where mail to an address goes", alias::resolve),
    ]
}

/// Routes for groups and mailing lists.
fn groups() -> [Route; 8] {
    use Access::{Account, Admins, Domain, Group};
    [
        get("/domains/{name}/groups", Domain, Free, "Lists the groups of a domain", group::list),
        get(
            "/accounts/{address}/groups",
            Account,
            Free,
            "Lists groups that an account owns",
            group::of_account,
        ),
        post("/groups", Admins, Always, "Creates a group", group::create),
        get("/groups/{address}", Group, Free, "Shows a group", group::show),
        patch("/groups/{address}", Group, Except(&["name"]), "Changes a group", group::update),
        delete("/groups/{address}", Group, ForOthers, "Deletes a group", group::delete),
        get("/groups/{address}/members", Group, Free, "Lists the members of a group", group::members),
        patch(
            "/groups/{address}/members",
            Group,
            ForOthers,
            "Adds and removes members",
            group::change_members,
        ),
    ]
}

/// Routes for queued messages, reports from other mail systems, the message trace and the audit log.
fn queue() -> [Route; 14] {
    use Access::{Admins, Everyone, Server};
    [
        get("/queue", Admins, Free, "Lists queued messages", queue_filter::list),
        post("/queue/actions/{action}", Admins, Free, "Acts on all selected messages", queue_filter::act),
        post(
            "/queue/redirect/{to}",
            Server,
            Always,
            "Sends the selected messages elsewhere",
            queue_filter::redirect,
        ),
        get("/queue/counts", Server, Free, "Counts queued messages", queue::counts),
        get("/queue/{id}", Admins, Free, "Shows a queued message", queue::show),
        delete("/queue/{id}", Admins, Free, "Deletes a queued message", queue::cancel),
        post("/queue/{id}/hold", Admins, Free, "Suspends the delivery of a message", queue::hold),
        post("/queue/{id}/release", Admins, Free, "Resumes the delivery of a message", queue::release),
        post("/queue/{id}/retry", Admins, Free, "Tries to deliver a message now", queue::retry),
        get("/reports/dmarc", Admins, Free, "Shows DMARC reports received about the domains", report::dmarc),
        get("/reports/tls", Admins, Free, "Shows TLS reports received about the mail hosts", report::tls),
        get("/trace", Everyone, Free, "Searches the message trace", trace::search),
        get("/audit", Everyone, Free, "Lists changes by administrators and users", audit::search),
        get("/trace/{id}", Everyone, Free, "Shows what has happened to a message", trace::show),
    ]
}

/// Routes for the server as a whole.
fn server() -> [Route; 12] {
    use Access::Server;
    [
        get("/settings", Server, Free, "Shows the global settings", settings::show),
        patch("/settings", Server, Always, "Changes the global settings", settings::update),
        get("/checks", Server, Free, "Checks the server and its mail hosts", checks::server),
        get("/backups", Server, Free, "Lists backups", backups::list),
        post("/backups", Server, Free, "Makes a backup", backups::run),
        post("/backups/verify", Server, Free, "Verifies backups", backups::verify),
        // The mail of a deleted account can be restored into a new account with its address.
        post("/backups/restore", Server, Always, "Restores an account from a backup", backups::restore),
        post(
            "/region/merge",
            Server,
            Always,
            "Adds mail that only a former primary region has accepted",
            region_merge::run,
        ),
        get("/search", Server, Free, "Shows how many mailboxes wait for the search index", search::status),
        post(
            "/search/rebuild",
            Server,
            Free,
            "Rebuilds the search index of all accounts",
            search::rebuild_all,
        ),
        get("/bodies", Server, Free, "Shows the state of the body storage", bodies::status),
        post("/bodies/verify", Server, Free, "Checks that every message has its body", bodies::verify),
    ]
}

/// Routes for the result of the daily checks, and for accepted findings.
fn stored_checks() -> [Route; 6] {
    use Access::Server;
    [
        get("/checks/last", Server, Free, "Shows the last run of all checks", check_results::last),
        get(
            "/checks/last/findings",
            Server,
            Free,
            "Lists the findings of the last run",
            check_results::findings,
        ),
        post("/checks/runs", Server, Free, "Runs all checks and stores the result", check_results::run),
        get("/checks/accepted", Server, Free, "Lists accepted findings", check_results::accepted),
        post("/checks/accepted", Server, Free, "Accepts a finding", check_results::accept),
        delete("/checks/accepted/{id}", Server, Free, "Reopens an accepted finding", check_results::reopen),
    ]
}

fn app_passwords() -> [Route; 3] {
    use Access::{Account, Own};
    let all = "/accounts/{address}/app-passwords";
    let one = "/accounts/{address}/app-passwords/{id}";
    [
        get(all, Account, Free, "Lists app passwords", app_password::list),
        post(all, Own, ForOthers, "Creates an app password", app_password::create),
        delete(one, Account, ForOthers, "Deletes an app password", app_password::delete),
    ]
}

fn api_tokens() -> [Route; 3] {
    use Access::{Account, Own};
    let all = "/accounts/{address}/tokens";
    [
        get(all, Account, Free, "Lists tokens for this API", tokens::list),
        post(all, Own, ForOthers, "Creates a token for this API", tokens::create),
        delete(
            "/accounts/{address}/tokens/{id}",
            Account,
            ForOthers,
            "Deletes a token for this API",
            tokens::delete,
        ),
    ]
}

/// Routes for the browsers and mail programs of an account.
fn devices() -> [Route; 5] {
    use Access::Account;
    let sessions = "/accounts/{address}/sessions";
    [
        get(sessions, Account, Free, "Lists sessions in browsers", devices::sessions),
        delete(sessions, Account, Free, "Ends all other sessions", devices::end_all),
        delete(
            "/accounts/{address}/sessions/{id}",
            Account,
            Free,
            "Ends a session in a browser",
            devices::end_one,
        ),
        get(
            "/accounts/{address}/logins",
            Account,
            Free,
            "Lists recent logins of mail programs",
            devices::logins,
        ),
        get(
            "/accounts/{address}/client-setup",
            Account,
            Free,
            "Shows the settings for mail programs",
            client_setup::show,
        ),
    ]
}

fn second_factors() -> [Route; 4] {
    use Access::{Account, Own};
    let path = "/accounts/{address}/second-factor";
    [
        get(path, Account, Free, "Shows whether logins need a code", second_factor::show),
        post(path, Own, ForOthers, "Creates a secret for an authenticator app", second_factor::create),
        put(path, Own, ForOthers, "Turns a second factor on", second_factor::confirm),
        delete(path, Account, ForOthers, "Removes a second factor", second_factor::remove),
    ]
}

/// Routes that revoke credentials, and the binding to a user of an identity provider.
fn revocations() -> [Route; 3] {
    use Access::{Account, Address};
    let (all, identity) = ("/accounts/{address}/credentials", "/accounts/{address}/identity");
    [
        delete(all, Account, ForOthers, "Revokes all app passwords and tokens", credentials::revoke_all),
        get(identity, Account, Free, "Shows the user for single sign-on", credentials::show_identity),
        delete(
            identity,
            Address,
            ForOthers,
            "Resets the user for single sign-on",
            credentials::reset_identity,
        ),
    ]
}

/// Routes for `sterna import` and `sterna export`.
fn mail() -> [Route; 7] {
    use Access::Own;
    let messages = "/accounts/{address}/mailboxes/{mailbox}/messages";
    [
        get("/accounts/{address}/mailboxes", Own, Free, "Lists mailboxes", mailbox::list),
        post("/accounts/{address}/mailboxes", Own, ForOthers, "Creates a mailbox", mailbox::create),
        get(messages, Own, ForOthers, "Exports messages", mail_export::messages),
        post(messages, Own, ForOthers, "Imports messages", mail_import::messages),
        get("/accounts/{address}/import", Own, Free, "Shows the limits of an import", mail_import::target),
        delete(
            "/accounts/{address}/import",
            Own,
            ForOthers,
            "Deletes the import records",
            mail_import::forget,
        ),
        post(
            "/accounts/{address}/import/lookup",
            Own,
            ForOthers,
            "Finds imported messages",
            mail_import::lookup,
        ),
    ]
}

/// Routes for deleted mail, and for the legal hold that keeps it.
fn deleted_mail() -> [Route; 7] {
    use Access::{Own, Server};
    let held = "/accounts/{address}/hold";
    [
        get(
            "/accounts/{address}/deleted",
            Own,
            Free,
            "Lists mailboxes with deleted messages",
            deleted::mailboxes,
        ),
        get("/accounts/{address}/deleted/{mailbox}", Own, ForOthers, "Lists deleted messages", deleted::list),
        get(
            "/accounts/{address}/deleted/{mailbox}/messages",
            Own,
            ForOthers,
            "Exports deleted messages",
            deleted::export,
        ),
        post(
            "/accounts/{address}/deleted/{mailbox}/restore",
            Own,
            ForOthers,
            "Restores deleted messages",
            deleted::restore,
        ),
        get(held, Server, Free, "Shows the legal hold of an account", hold::show),
        put(held, Server, Always, "Puts an account under a legal hold", hold::begin),
        delete(held, Server, Always, "Releases a legal hold", hold::end),
    ]
}

/// Routes that a backup region serves even while the primary region does not answer.
pub(super) fn region<S>() -> [Route<S>; 5]
where
    S: Clone + Send + Sync + 'static,
    RegionState: FromRef<S>,
{
    use Access::Server;
    [
        get("/region", Server, Free, "Shows the region of this node", region::status),
        get("/region/drill", Server, Free, "Rehearses the promotion of this standby", region::drill),
        get("/region/held", Server, Free, "Lists messages held for the primary region", region::held),
        delete("/region/held/{id}", Server, Free, "Deletes a held message", region::cancel),
        post("/region/held/{id}/retry", Server, Free, "Hands over a refused message again", region::retry),
    ]
}

fn cluster() -> [Route; 7] {
    use Access::Server;
    [
        get("/cluster", Server, Free, "Shows nodes and Raft groups", cluster::status),
        // A node that joins receives the cluster key, which decrypts all mail.
        post("/cluster/tokens", Server, Always, "Creates a join token", cluster::create_token),
        delete("/cluster/tokens", Server, Free, "Revokes all join tokens", cluster::revoke_tokens),
        delete("/cluster/nodes/{id}", Server, Free, "Removes a node permanently", cluster::remove),
        post("/cluster/nodes/{id}/voter", Server, Free, "Makes a node a voter", cluster::add_voter),
        post(
            "/cluster/nodes/{id}/copy",
            Server,
            Free,
            "Makes a node a learner of the directory",
            cluster::add_learner,
        ),
        post(
            "/cluster/nodes/{id}/lead",
            Server,
            Free,
            "Transfers the leadership",
            cluster::transfer_leadership,
        ),
    ]
}
