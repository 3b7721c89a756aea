//! Routes for domains, their aliases and their moves.

#[doc(hidden)]
#[macro_export]
macro_rules! domain_routes {
    ($callback:ident) => {
        $callback! {
            "Domains" {
                /// Lists domains.
                domains() query(SearchQuery) -> Page<DomainView> = GET "/domains"
                    => domain::list, Admins, Free, also(&[Helpdesk, Auditor]);

                /// Lists domains with their figures.
                /// A page has at most 200 domains.
                domain_summaries query(SearchQuery) -> Page<DomainSummaryView> = GET "/domain-summaries"
                    => domains::domain_summary::list, Admins, Free;

                /// Creates a domain.
                /// The domain gets two DKIM keys, which sign at once.
                /// Errors: 409 if the name is in use.
                create_domain() body(NewDomainView) -> Changed<DomainView> = POST "/domains"
                    => domain::create, Server, Except(&["name", "quota_octets", "activate_keys"]);

                /// Shows a domain.
                domain(name: &DomainName) -> DomainView = GET "/domains/{name}"
                    => domain::show, Domain, Free, shows_object, also(&[Auditor]);

                /// Changes a domain.
                /// A new rule needs `mail_access` if it tests `header` or `attachment`, or has the action
                /// `quarantine`. With a `quarantine_score`, so do `junk_score` and the action `junk`.
                /// Errors: 400 for a domain alias, for `mta_sts` without the setting `public.https`, and if
                /// `relay_to` is this server; 413 above 100 `rules`.
                change_domain(name: &DomainName) body(DomainChange) -> Changed<DomainView>
                    = PATCH "/domains/{name}"
                    => domain::update, Domain, BySettings(Domain::SETTINGS), previews;

                /// Deletes a domain.
                /// It can be restored for 14 days. Its names stay in use until it is purged.
                /// Errors: 400 if it has accounts, unless `accounts=true`, or if one is under a legal hold.
                delete_domain(name: &DomainName) query(DeleteDomainQuery { accounts: bool })
                    -> ProgressLine<Changed<DeletedView>> = DELETE "/domains/{name}"
                    => domains::deletion::delete, Server, Always, records_query(&["accounts"]);

                /// Lists deleted domains.
                deleted_domains() query(PageQuery) -> Page<DeletedDomainView> = GET "/deleted-domains"
                    => domains::deletion::list, Server, Free;

                /// Restores a deleted domain.
                /// The roles, app passwords, API tokens, webhooks and scheduled messages of its accounts do not return.
                restore_domain(name: &DomainName) -> Changed<DomainView> = POST "/deleted-domains/{name}/restore"
                    => domains::deletion::restore, Server, Always;

                /// Removes a deleted domain permanently.
                /// Errors: 400 if an account is under a legal hold.
                purge_domain(name: &DomainName) -> ProgressLine<Changed<DeletedView>>
                    = DELETE "/deleted-domains/{name}"
                    => domains::deletion::purge, Server, Always;

                /// Lists the DNS records of a domain.
                /// `name` may be a domain alias. The records are fitted to what DNS shows: SPF is merged, a
                /// DMARC policy is kept, and records that would harm the present provider are left out.
                /// Errors: 400 if `server.host_name` is not a full name.
                dns_records(name: &DomainName)
                    query(DnsQuery { all: Option<bool>, held: Option<bool>, stage: Option<DnsStage> })
                    -> Vec<DnsRecord> = GET "/domains/{name}/dns"
                    => domains::dns_records::list, Domain, Free;

                /// Previews a change of a zone.
                /// Compares the zone with the records that the domain or domain alias needs.
                /// Errors: 400 if `dns.zone` does not include the domain; 503 if the name server fails.
                zone_changes -> ZoneChangesView = GET "/domains/{name}/dns/changes"
                    => domains::dns_publish::preview, Domain, Free;

                /// Publishes DNS records.
                /// Administrators of a domain publish only records of that domain's own names.
                /// Errors: 400 if `dns.zone` does not include the domain; 412 if the changes differ from
                /// `id`.
                publish_records body(PublishRequest) -> ZoneChangesView = POST "/domains/{name}/dns/changes"
                    => domains::dns_publish::publish, Domain, Free;

                /// Checks the DNS records of a domain.
                /// Compares the records of `GET /domains/{name}/dns` with what name servers return, as
                /// `sterna doctor` does.
                /// Errors: 400 if `server.host_name` is not a full name.
                check_domain(name: &DomainName) query(DomainChecksQuery { records: bool }) -> Vec<Finding>
                    = GET "/domains/{name}/checks"
                    => installation::checks::domain, Domain, Free;

                /// Lists recipients of a relay domain.
                /// Errors: 400 for a domain alias.
                recipients(name: &DomainName) query(PageQuery) -> Page<String>
                    = GET "/domains/{name}/recipients"
                    => domains::relay_recipients::list, Domain, Free;

                /// Changes the recipients of a relay domain.
                /// Errors: 400 if the domain does not relay its mail; 413 above 500 addresses in a list.
                change_recipients(name: &DomainName) body(RecipientsChange as RecipientsBatch<'_>)
                    -> Changed<RecipientsChanged> = PATCH "/domains/{name}/recipients"
                    => domains::relay_recipients::change, Domain, Always;

                /// Shows the logo of a domain.
                logo(name: &DomainName) -> LogoView = GET "/domains/{name}/logo"
                    => domains::brand::show_logo, Domain, Free;

                /// Sets the logo of a domain.
                /// Errors: 400 unless the content is a PNG, JPEG or WebP image; 413 if it is too large.
                set_logo(name: &DomainName) body(NewLogoView) -> Changed<Empty> = PUT "/domains/{name}/logo"
                    => domains::brand::set_logo, Domain, Free;

                /// Removes the logo of a domain.
                delete_logo(name: &DomainName) -> Changed<Empty> = DELETE "/domains/{name}/logo"
                    => domains::brand::delete_logo, Domain, Free;

                /// Shows the name and logo of an account's domain.
                brand -> BrandView = GET "/accounts/{address}/brand"
                    => domains::brand::show, Account, Free;

                /// Lists DKIM keys with their states.
                dkim_keys(name: &DomainName) -> DkimKeysView = GET "/domains/{name}/dkim"
                    => domains::dkim::list, Domain, Free, also(&[Auditor]);

                /// Creates a DKIM key.
                /// If an active key stands in for it, the key is pending until DNS shows it.
                /// Errors: 403 if an administrator of a domain in `dns.zone` sends `private_key`; 409 if the
                /// selector is in use; 413 above 8 keys.
                create_dkim_key(name: &DomainName) body(NewDkimView) -> Changed<DomainView>
                    = POST "/domains/{name}/dkim"
                    => domains::dkim::create, Domain, Free;

                /// Looks for DKIM keys in DNS.
                /// Does at once what the server does from time to time, and activates the keys that are
                /// ready.
                check_dkim_keys(name: &DomainName) -> DkimKeysView = POST "/domains/{name}/dkim-check"
                    => domains::dkim::check, Domain, Free;

                /// Rotates the DKIM keys.
                /// Creates a pending key for each algorithm. Its activation retires the active keys.
                /// Errors: 400 without an active key, and while a rotation waits; 413 above 8 keys.
                rotate_dkim_keys(name: &DomainName) -> Changed<DomainView>
                    = POST "/domains/{name}/dkim-rotation"
                    => domains::dkim::rotate, Domain, Free;

                /// Activates a DKIM key.
                /// The key signs at once, whatever DNS shows.
                activate_dkim_key(name: &DomainName, selector: &str) -> Changed<DomainView>
                    = POST "/domains/{name}/dkim/{selector}/activate"
                    => domains::dkim::activate, Domain, Free;

                /// Retires a DKIM key.
                /// Errors: 400 for the last active key, and for the last active RSA key.
                retire_dkim_key(name: &DomainName, selector: &str) -> Changed<DomainView>
                    = POST "/domains/{name}/dkim/{selector}/retire"
                    => domains::dkim::retire, Domain, Free;

                /// Deletes a DKIM key.
                delete_dkim_key(name: &DomainName, selector: &str) -> Changed<DomainView>
                    = DELETE "/domains/{name}/dkim/{selector}"
                    => domains::dkim::delete, Domain, Free;
            }

            "Domain aliases" {
                /// Lists domain aliases.
                domain_aliases() query(AliasDomainQuery) -> Page<AliasDomainView> = GET "/alias-domains"
                    => domains::domain_alias::list, Admins, Free;

                /// Creates a domain alias.
                /// Errors: 400 if `target` is an alias itself; 404 without that domain; 409 if the name is in
                /// use; 413 above 1,000 aliases.
                create_domain_alias() body(AliasDomainView) -> Changed<AliasDomainView>
                    = POST "/alias-domains"
                    => domains::domain_alias::create, Server, Always;

                /// Deletes a domain alias.
                /// Errors: 400 if it is a domain.
                delete_domain_alias(name: &DomainName) -> Changed<Empty> = DELETE "/alias-domains/{name}"
                    => domains::domain_alias::delete, Server, Always;
            }

            /// A move acts with the rights of the administrator that has started it, resumed it, or replaced
            /// its credentials.
            "Moves of domains" {
                /// Starts the move of a domain.
                /// It tests the login first, and sets `new_accounts_on_old_server`.
                /// Errors: 400 if the login fails, or the domain has no `relay_to`; 409 if it moves already;
                /// 429 after too many failed logins.
                start_domain_move(name: &DomainName) body(NewDomainMoveView) -> DomainMoveView
                    = POST "/domains/{name}/move"
                    => domain_move::start::start, Domain, Always;

                /// Shows the move of a domain.
                domain_move(name: &DomainName) -> DomainMoveView = GET "/domains/{name}/move"
                    => domain_move::status::show, Domain, Free;

                /// Lists the accounts of a move.
                moving_accounts(name: &DomainName) query(PageQuery) -> Page<MovingAccountView>
                    = GET "/domains/{name}/move/accounts"
                    => domain_move::status::accounts, Domain, Free;

                /// Shows the report of a move.
                /// A page has at most 25 accounts. The report stays until the next move starts.
                move_report(name: &DomainName) query(PageQuery) -> Page<MoveReportView>
                    = GET "/domains/{name}/move/report"
                    => domain_move::status::report, Domain, Always;

                /// Replaces the credentials of a move.
                /// Passwords are added to those that the move has.
                /// Errors: 400 if the login fails.
                set_move_credentials(name: &DomainName) body(MoveCredentialsChange) -> DomainMoveView
                    = PUT "/domains/{name}/move/credentials"
                    => domain_move::start::replace_credentials, Domain, Always;

                /// Reads a file with passwords.
                /// The body is a file in one of the formats of `sterna move start --passwords`. Nothing is
                /// stored.
                /// Errors: 400 if the file cannot be read; 413 above 4 MiB or 20,000 entries.
                read_move_passwords query(PasswordFileQuery) raw(Bytes) -> PasswordFileView
                    = POST "/domains/{name}/move/password-file"
                    => file_import::read_passwords, Domain, Always, unrecorded;

                /// Switches accounts to this server.
                /// An account is `switching` until its last pass is complete.
                switch_accounts(name: &DomainName) body(MoveSwitchRequest) -> MoveSwitchView
                    = POST "/domains/{name}/move/switch"
                    => domain_move::switch::switch, Domain, Always;

                /// Switches accounts back to the old server.
                switch_accounts_back(name: &DomainName) body(MoveSwitchRequest) -> MoveSwitchView
                    = POST "/domains/{name}/move/back"
                    => domain_move::switch::back, Domain, Always;

                /// Asks for a pass over all accounts of a move.
                /// The passes have ended when `passes_due` is 0.
                request_move_passes(name: &DomainName) -> DomainMoveView = POST "/domains/{name}/move/passes"
                    => domain_move::control::request_passes, Domain, Always;

                /// Pauses the move of a domain.
                pause_domain_move(name: &DomainName) -> DomainMoveView = POST "/domains/{name}/move/pause"
                    => domain_move::control::pause, Domain, Always;

                /// Resumes the move of a domain.
                resume_domain_move(name: &DomainName) body(MoveResumeRequest) -> DomainMoveView
                    = POST "/domains/{name}/move/resume"
                    => domain_move::control::resume, Domain, Always;

                /// Ends the move of a domain.
                /// It erases the credentials. Ask for a last pass first.
                /// Errors: 400 without `force`, if accounts are on the wrong server or passes are due.
                end_domain_move(name: &DomainName) body(MoveEndRequest) -> DomainMoveView
                    = POST "/domains/{name}/move/end"
                    => domain_move::control::end, Domain, Always;
            }
        }
    };
}
