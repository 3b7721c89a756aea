//! Routes for the credentials and devices of an account.

#[doc(hidden)]
#[macro_export]
macro_rules! credential_routes {
    ($callback:ident) => {
        $callback! {
            /// App passwords are further passwords of an account, each for one phone or program. They work in
            /// mail protocols, even while the account is locked after wrong passwords, but not in the console
            /// or this API.
            "App passwords" {
                /// Lists app passwords.
                app_passwords(address: &Address) -> Page<AppPasswordView>
                    = GET "/accounts/{address}/app-passwords"
                    => access::app_password::list, Account, Free, shows_object;

                /// Creates an app password.
                /// The password is random.
                /// Errors: 413 above 50 app passwords.
                create_app_password(address: &Address) body(NewAppPasswordView) -> NewAppPasswordReply
                    = POST "/accounts/{address}/app-passwords"
                    => access::app_password::create, Own, ForOthers;

                /// Deletes an app password.
                /// Also ends all open sessions of the account.
                delete_app_password(address: &Address, id: &str) -> Changed<Empty>
                    = DELETE "/accounts/{address}/app-passwords/{id}"
                    => access::app_password::delete, Account, ForOthers, urgent;
            }

            /// A token stops working while its account is disabled, but not when the password changes, unless
            /// it was made with a password that an administrator had chosen. It never gains a right.
            "Tokens" {
                /// Lists tokens for this API.
                tokens(address: &Address) -> Page<ApiTokenView> = GET "/accounts/{address}/tokens"
                    => access::tokens::list, Account, Free, shows_object;

                /// Creates a token for this API.
                /// Errors: 400 if the account has no role; 413 above 50 tokens.
                create_token(address: &Address) body(NewApiTokenView) -> NewApiTokenReply
                    = POST "/accounts/{address}/tokens"
                    => access::tokens::create, Own, ForOthers;

                /// Deletes a token for this API.
                delete_token(address: &Address, id: &str) -> Empty = DELETE "/accounts/{address}/tokens/{id}"
                    => access::tokens::delete, Account, ForOthers, urgent;
            }

            /// A second factor is a code from an authenticator app (RFC 6238) that is required in addition to
            /// the password.
            "Second factors" {
                /// Shows whether logins need a code.
                second_factor(address: &Address) -> SecondFactorView = GET "/accounts/{address}/second-factor"
                    => access::second_factor::show, Account, Free, shows_object, also(&[Helpdesk, Auditor]);

                /// Creates a secret for an authenticator app.
                /// The secret has no effect until `PUT` confirms it.
                /// Errors: 409 if a second factor is active.
                create_second_factor body(NewSecondFactorView) -> NewSecondFactorReply
                    = POST "/accounts/{address}/second-factor"
                    => access::second_factor::create, Own, ForOthers;

                /// Turns a second factor on.
                /// Ends all other sessions, unless only a role requires it of this session. If the account has a role,
                /// it and its administrators get a notice.
                /// Errors: 400 for a wrong code.
                confirm_second_factor body(CodeView) -> RecoveryCodesReply
                    = PUT "/accounts/{address}/second-factor"
                    => access::second_factor::confirm, Own, ForOthers;

                /// Removes a second factor.
                /// `code` is required only if an account removes its own second factor.
                remove_second_factor(address: &Address) query(CodeQuery) -> Changed<Empty>
                    = DELETE "/accounts/{address}/second-factor"
                    => access::second_factor::remove, Account, ForOthers;
            }

            /// A recovery address gets a link when its user has forgotten the password, if the domain has the
            /// setting `password_reset`.
            "Recovery addresses" {
                /// Shows the recovery address.
                recovery_address(address: &Address) -> RecoveryAddressView
                    = GET "/accounts/{address}/recovery-address"
                    => access::recovery_address::show, Account, Free, shows_object, also(&[Helpdesk]);

                /// Enters a recovery address.
                /// Replaces the former address, and sends a code to the new one.
                /// Errors: 400 if the account may not reset its password; 429 after five codes in one to two
                /// hours.
                create_recovery_address body(NewRecoveryAddress) -> Empty
                    = POST "/accounts/{address}/recovery-address"
                    => access::recovery_address::create, Own, ForOthers;

                /// Confirms the recovery address.
                /// Errors: 400 for a wrong code.
                confirm_recovery_address body(RecoveryConfirmation) -> Empty
                    = PUT "/accounts/{address}/recovery-address"
                    => access::recovery_address::confirm, Own, ForOthers;

                /// Removes the recovery address.
                remove_recovery_address(address: &Address) -> Empty
                    = DELETE "/accounts/{address}/recovery-address"
                    => access::recovery_address::remove, Account, ForOthers, urgent;
            }

            /// Devices are the browsers and mail programs of an account.
            "Devices" {
                /// Lists sessions in browsers.
                sessions(address: &Address) -> Page<BrowserSessionView> = GET "/accounts/{address}/sessions"
                    => access::devices::sessions, Account, Free, also(&[Helpdesk]);

                /// Ends all other sessions.
                /// Ends all sessions except the caller's, and disconnects all mail programs.
                end_sessions(address: &Address) -> Changed<Empty> = DELETE "/accounts/{address}/sessions"
                    => access::devices::end_all, Account, Free, urgent, also(&[Helpdesk]);

                /// Ends a session in a browser.
                end_session(address: &Address, id: &str) -> Empty = DELETE "/accounts/{address}/sessions/{id}"
                    => access::devices::end_one, Account, Free, urgent, also(&[Helpdesk]);

                /// Unlocks an account after wrong passwords.
                /// A suspension stays, and so does the lock of an IP address that has failed with many names.
                /// Errors: 400 for a caller without `mail_access` within an hour after the last unlock.
                unlock(address: &Address) -> Changed<Empty> = POST "/accounts/{address}/unlock"
                    => access::devices::unlock, Address, Free, also(&[Helpdesk]);

                /// Lists recent logins of mail programs.
                logins(address: &Address) -> Page<RecentLoginView> = GET "/accounts/{address}/logins"
                    => access::devices::logins, Account, Free, also(&[Helpdesk, Auditor]);

                /// Shows the settings for mail programs.
                client_setup -> ClientSetupView = GET "/accounts/{address}/client-setup"
                    => access::client_setup::show, Account, Free;

                /// Revokes all app passwords and tokens.
                /// Also deletes the temporary password and the recovery address, ends the account's webhooks,
                /// its scheduled messages and all sessions except the caller's, and disconnects all mail
                /// programs. Pauses its filters and shares. If the caller is not the account itself, also pauses
                /// what administrators have set, and puts its queued mail on hold.
                revoke_credentials(address: &Address) -> Changed<SecuredView>
                    = DELETE "/accounts/{address}/credentials"
                    => access::credentials::revoke_all, Account, ForOthers, urgent;

                /// Secures a stolen account.
                /// Sets the password, removes the second factor, and does all that `DELETE
                /// /accounts/{address}/credentials` does. Scheduled messages are put on hold, and do not end.
                secure_account(address: &Address) body(SecureRequest) -> Changed<SecuredView>
                    = POST "/accounts/{address}/secure"
                    => access::credentials::secure, Address, Always, urgent;

                /// Lists paused forwards, filters and shares.
                /// Lists at most 1,000 shares.
                paused(address: &Address) -> Page<PausedView> = GET "/accounts/{address}/paused"
                    => access::paused::list, Account, Free;

                /// Confirms or deletes a paused forward, filter or share.
                /// Errors: 403 if the account itself deletes a forwarding address of its settings.
                decide_paused(address: &Address) body(PauseDecision) -> Changed<Empty>
                    = POST "/accounts/{address}/paused"
                    => access::paused::decide, Account, ForOthers;

                /// Shows the user for single sign-on.
                identity(address: &Address) -> IdentityView = GET "/accounts/{address}/identity"
                    => access::credentials::show_identity, Account, Free, shows_object, also(&[Helpdesk, PasswordLinks, Auditor]);

                /// Resets the user for single sign-on.
                /// Removes the binding to that user, and ends all sessions.
                reset_identity(address: &Address) -> Changed<Empty> = DELETE "/accounts/{address}/identity"
                    => access::credentials::reset_identity, Address, ForOthers;
            }
        }
    };
}
