//! Routes for sessions, credentials and devices.

use sterna_node_api::routes as api;

use super::route::{Section, row};
use crate::http::access::Access::{Account, Address, Everyone, Own};
use crate::http::api::access::{
    app_password, client_setup, credentials, devices, login_link, recovery_address, second_factor, session,
    tokens,
};
use crate::http::mail_access::MailAccess::{ForOthers, Free};

pub(super) fn sessions() -> Section {
    let routes = vec![
        row(api::session(), Everyone, Free, "Shows who is logged in", session::show),
        row(api::log_out(), Everyone, Free, "Logs out", session::logout)
            .urgent()
            .unrecorded()
            .errors("400 if the request uses a token instead of a session; the token stays valid."),
        row(api::confirm_session(), Everyone, Free, "Confirms the session", session::confirm)
            .unrecorded()
            .details(
                "For five minutes the session may then make the changes that otherwise get 403 with the kind \
                 `confirmation_needed`, and create credentials without `password`.",
            )
            .errors("400 if the request uses a token; 403 for a wrong password or code."),
        row(api::create_login_link(), Own, ForOthers, "Creates a login link", login_link::create)
            .details("The link opens one session within ten minutes, without password and second factor.")
            .errors("400 unless the request has the admin token."),
    ];
    Section { title: "Sessions", introduction: "", routes }
}

pub(super) fn app_passwords() -> Section {
    let routes = vec![
        row(api::app_passwords(), Account, Free, "Lists app passwords", app_password::list).shows_object(),
        row(api::create_app_password(), Own, ForOthers, "Creates an app password", app_password::create)
            .details("The password is random.")
            .errors("413 above 50 app passwords."),
        row(api::delete_app_password(), Account, ForOthers, "Deletes an app password", app_password::delete)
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
        row(api::tokens(), Account, Free, "Lists tokens for this API", tokens::list).shows_object(),
        row(api::create_token(), Own, ForOthers, "Creates a token for this API", tokens::create)
            .errors("400 if the account has no role; 413 above 50 tokens."),
        row(api::delete_token(), Account, ForOthers, "Deletes a token for this API", tokens::delete).urgent(),
    ];
    let introduction = "A token stops working while its account is disabled, but not when the password changes, \
         unless it was made with a password that an administrator had chosen. \
         It never gains a right.";
    Section { title: "Tokens", introduction, routes }
}

pub(super) fn second_factors() -> Section {
    let routes = vec![
        row(api::second_factor(), Account, Free, "Shows whether logins need a code", second_factor::show)
            .shows_object(),
        row(
            api::create_second_factor(),
            Own,
            ForOthers,
            "Creates a secret for an authenticator app",
            second_factor::create,
        )
        .details("The secret has no effect until `PUT` confirms it.")
        .errors("409 if a second factor is active."),
        row(api::confirm_second_factor(), Own, ForOthers, "Turns a second factor on", second_factor::confirm)
            .details("Ends all other sessions.")
            .errors("400 for a wrong code."),
        row(
            api::remove_second_factor(),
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

pub(super) fn recovery_addresses() -> Section {
    let routes = vec![
        row(api::recovery_address(), Account, Free, "Shows the recovery address", recovery_address::show)
            .shows_object(),
        row(
            api::create_recovery_address(),
            Own,
            ForOthers,
            "Enters a recovery address",
            recovery_address::create,
        )
        .details("Replaces the former address, and sends a code to the new one.")
        .errors("400 if the account may not reset its password; 429 after five codes in one to two hours."),
        row(
            api::confirm_recovery_address(),
            Own,
            ForOthers,
            "Confirms the recovery address",
            recovery_address::confirm,
        )
        .errors("400 for a wrong code."),
        row(
            api::remove_recovery_address(),
            Account,
            ForOthers,
            "Removes the recovery address",
            recovery_address::remove,
        )
        .urgent(),
    ];
    let introduction = "A recovery address gets a link when its user has forgotten the password, if the domain has the \
        setting `password_reset`.";
    Section { title: "Recovery addresses", introduction, routes }
}

pub(super) fn devices() -> Section {
    let routes = vec![
        row(api::sessions(), Account, Free, "Lists sessions in browsers", devices::sessions),
        row(api::end_sessions(), Account, Free, "Ends all other sessions", devices::end_all)
            .urgent()
            .details("Ends all sessions except the caller's, and disconnects all mail programs."),
        row(api::end_session(), Account, Free, "Ends a session in a browser", devices::end_one).urgent(),
        row(api::logins(), Account, Free, "Lists recent logins of mail programs", devices::logins),
        row(api::client_setup(), Account, Free, "Shows the settings for mail programs", client_setup::show),
        row(
            api::revoke_credentials(),
            Account,
            ForOthers,
            "Revokes all app passwords and tokens",
            credentials::revoke_all,
        )
        .urgent()
        .details(
            "Also deletes the temporary password and the recovery address, ends the account's webhooks, its scheduled messages \
             and all sessions except the caller's, and disconnects all mail programs. After a theft, \
             change the password first.",
        ),
        row(api::identity(), Account, Free, "Shows the user for single sign-on", credentials::show_identity)
            .shows_object(),
        row(
            api::reset_identity(),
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
