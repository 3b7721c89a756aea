//! Routes for sessions, credentials and devices.

use super::route::{Section, delete, get, post, put};
use crate::http::access::Access::{Account, Address, Everyone, Own};
use crate::http::api::access::{
    app_password, client_setup, credentials, devices, login_link, second_factor, session, tokens,
};
use crate::http::mail_access::MailAccess::{ForOthers, Free};

pub(super) fn sessions() -> Section {
    let routes = vec![
        get("/session", Everyone, Free, "Shows who is logged in", session::show),
        delete("/session", Everyone, Free, "Logs out", session::logout)
            .urgent()
            .unrecorded()
            .errors("400 if the request uses a token instead of a session; the token stays valid."),
        post("/session/confirmation", Everyone, Free, "Confirms the session", session::confirm)
            .unrecorded()
            .details(
                "For five minutes the session may then make the changes that otherwise get 403 with the kind \
                 `confirmation_needed`, and create credentials without `password`.",
            )
            .errors("400 if the request uses a token; 403 for a wrong password or code."),
        post("/accounts/{address}/login-link", Own, ForOthers, "Creates a login link", login_link::create)
            .details("The link opens one session within ten minutes, without password and second factor.")
            .errors("400 unless the request has the admin token."),
    ];
    Section { title: "Sessions", introduction: "", routes }
}

pub(super) fn app_passwords() -> Section {
    let routes = vec![
        get("/accounts/{address}/app-passwords", Account, Free, "Lists app passwords", app_password::list)
            .shows_object(),
        post(
            "/accounts/{address}/app-passwords",
            Own,
            ForOthers,
            "Creates an app password",
            app_password::create,
        )
        .details("The password is random.")
        .errors("413 above 50 app passwords."),
        delete(
            "/accounts/{address}/app-passwords/{id}",
            Account,
            ForOthers,
            "Deletes an app password",
            app_password::delete,
        )
        .urgent()
        .details("Also ends all open sessions of the account."),
    ];
    let introduction = "App passwords are further passwords of an account, each for one phone or program. They \
        work in mail protocols, even while the account is locked after wrong passwords, but not \
        in the console or this API.";
    Section { title: "App passwords", introduction, routes }
}

pub(super) fn api_tokens() -> Section {
    let routes = vec![
        get("/accounts/{address}/tokens", Account, Free, "Lists tokens for this API", tokens::list)
            .shows_object(),
        post("/accounts/{address}/tokens", Own, ForOthers, "Creates a token for this API", tokens::create)
            .errors("400 if the account has no role; 413 above 50 tokens."),
        delete(
            "/accounts/{address}/tokens/{id}",
            Account,
            ForOthers,
            "Deletes a token for this API",
            tokens::delete,
        )
        .urgent(),
    ];
    let introduction = "A token stops working while its account is disabled, but not when the password changes. \
         It never gains a right.";
    Section { title: "Tokens", introduction, routes }
}

pub(super) fn second_factors() -> Section {
    let routes = vec![
        get(
            "/accounts/{address}/second-factor",
            Account,
            Free,
            "Shows whether logins need a code",
            second_factor::show,
        )
        .shows_object(),
        post(
            "/accounts/{address}/second-factor",
            Own,
            ForOthers,
            "Creates a secret for an authenticator app",
            second_factor::create,
        )
        .details("The secret has no effect until `PUT` confirms it.")
        .errors("409 if a second factor is active."),
        put(
            "/accounts/{address}/second-factor",
            Own,
            ForOthers,
            "Turns a second factor on",
            second_factor::confirm,
        )
        .details("Ends all other sessions.")
        .errors("400 for a wrong code."),
        delete(
            "/accounts/{address}/second-factor",
            Account,
            ForOthers,
            "Removes a second factor",
            second_factor::remove,
        )
        .details("`code` is required only if an account removes its own second factor."),
    ];
    let introduction = "A second factor is a code from an authenticator app (RFC 6238) that is required in \
        addition to the password.";
    Section { title: "Second factors", introduction, routes }
}

pub(super) fn devices() -> Section {
    let routes = vec![
        get("/accounts/{address}/sessions", Account, Free, "Lists sessions in browsers", devices::sessions),
        delete("/accounts/{address}/sessions", Account, Free, "Ends all other sessions", devices::end_all)
            .urgent()
            .details("Ends all sessions except the caller's, and disconnects all mail programs."),
        delete(
            "/accounts/{address}/sessions/{id}",
            Account,
            Free,
            "Ends a session in a browser",
            devices::end_one,
        )
        .urgent(),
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
        delete(
            "/accounts/{address}/credentials",
            Account,
            ForOthers,
            "Revokes all app passwords and tokens",
            credentials::revoke_all,
        )
        .urgent()
        .details(
            "Also deletes the temporary password, ends the account's webhooks, its scheduled messages and all \
             sessions except the caller's, and disconnects all mail programs. After a theft, change the password first.",
        ),
        get(
            "/accounts/{address}/identity",
            Account,
            Free,
            "Shows the user for single sign-on",
            credentials::show_identity,
        )
        .shows_object(),
        delete(
            "/accounts/{address}/identity",
            Address,
            ForOthers,
            "Resets the user for single sign-on",
            credentials::reset_identity,
        )
        .details("Removes the binding to that user, and ends all sessions."),
    ];
    let introduction = "Devices are the browsers and mail programs of an account.";
    Section { title: "Devices", introduction, routes }
}
