//! Routes for accounts, their roles and their shares.

#[doc(hidden)]
#[macro_export]
macro_rules! account_routes {
    ($callback:ident) => {
        $callback! {
            "Accounts" {
                /// Lists the accounts of a domain.
                /// Errors: 400 for a domain alias.
                accounts(name: &DomainName) query(PageQuery) -> Page<AccountView>
                    = GET "/domains/{name}/accounts"
                    => account::list, Domain, Free, also(&[Auditor]);

                /// Lists the accounts that forward mail.
                /// Pages may be short or empty.
                /// Errors: 400 for a domain alias.
                forwardings(name: &DomainName) query(PageQuery) -> Page<ForwardingView>
                    = GET "/domains/{name}/forwardings"
                    => people::forwarding::list, Domain, Always;

                /// Lists or searches accounts.
                /// Pages may be short or empty.
                /// Errors: 404 without the domain; 503 for a sorted list while the index is built after an
                /// upgrade.
                sorted_accounts() filter(AccountQuery) -> AccountPage as Page<AccountRow> = GET "/accounts"
                    => people::account_list::search, Admins, Free, also(&[Helpdesk, PasswordLinks, Auditor, Legal]);

                /// Finds addresses, domains and messages.
                /// Returns the first few results of each kind, within the caller's domains.
                /// Errors: 413 above 400 octets.
                lookup query(LookupQuery) -> LookupView = GET "/lookup"
                    => installation::lookup::find, Admins, Free;

                /// Creates an account.
                /// Creates its mailboxes too.
                /// Errors: 400 for a short password; 404 without the domain; 409 if the address is in use.
                create_account() body(NewAccountView) -> Changed<WithReferences<AccountView>>
                    = POST "/accounts"
                    => account::create, Admins, IfInUse;

                /// Creates many accounts.
                /// Skips existing accounts, so the request can be repeated.
                /// Errors: 413 above 256 accounts.
                import_accounts() body(Vec<ImportedAccountView> as [ImportedAccountView])
                    -> Changed<ImportView> = POST "/accounts/import"
                    => mail::import::accounts, Server, Always;

                /// Imports a file with accounts or aliases.
                /// The body is a file in one of the formats of `sterna account import` or `sterna alias
                /// import`. Existing accounts and aliases are skipped, so the request can be repeated. An
                /// alias at the address of an account replaces the forwarding of that account.
                /// Errors: 400 if the file cannot be read; 413 above 4 MiB or 20,000 entries.
                // The handler records what it has created.
                import_file() query(FileImportQuery) raw(Bytes) -> ProgressLine<FileImportView>
                    = POST "/imports"
                    => file_import::run, Admins, Always, unrecorded;

                /// Shows an account.
                account(address: &Address) -> AccountDetails = GET "/accounts/{address}"
                    => account::show, Account, Free, shows_object, also(&[Helpdesk, PasswordLinks, Auditor, Legal]);

                /// Changes an account.
                /// Errors: 400 for a short password.
                change_account(address: &Address) body(AccountChange) -> Changed<AccountView>
                    = PATCH "/accounts/{address}"
                    => account::update, Address, BySettings(Account::SETTINGS), urgent, previews;

                /// Deletes an account.
                /// The account can be restored with its mail for 14 days.
                delete_account(address: &Address) -> Changed<WithReferences<Empty>>
                    = DELETE "/accounts/{address}"
                    => account::delete, Address, ForOthers;

                /// Renames an account.
                /// After a move to another domain, `references` lists the places in groups that the account
                /// has lost, and what still leads to the old address.
                /// Errors: 409 if the new address is in use; 507 if the mail exceeds the new domain's quota.
                // With its new address, one's own account can take over the subaddress of another.
                rename_account(address: &Address) body(AccountRename) -> Changed<WithReferences<AccountView>>
                    = POST "/accounts/{address}/rename"
                    => account::rename, Address, Always, renames;

                /// Creates a link that sets the password.
                /// The link works once, for 7 days, and replaces the account's former link.
                /// Errors: 400 if the account cannot log in, or if LDAP or SQL checks its password.
                create_password_link(address: &Address) -> PasswordLinkView
                    = POST "/accounts/{address}/password-link"
                    => access::password_link::create, Address, Always, also(&[PasswordLinks]);

                /// Sends a link that resets the password.
                /// It goes to the recovery address that the user has confirmed, and works once, for an hour.
                /// Errors: 400 if the account has no such address, may not reset its password, or has too many
                /// unused links.
                send_reset_link(address: &Address) -> Empty = POST "/accounts/{address}/reset-link"
                    => access::password_reset::send, Address, Free, also(&[Helpdesk]);

                /// Creates links that set passwords.
                /// For the accounts of an import. Leaves out those that have a password, LDAP, SQL or an
                /// identity provider, those that are suspended, shared or missing, and administrators, unless
                /// the request has the admin token.
                /// Errors: 413 above 100 accounts.
                // The handler records the accounts that have got a link.
                create_password_links() body(PasswordLinksRequest) -> Page<AccountLinkView>
                    = POST "/password-links"
                    => access::password_link::create_many, Admins, Always, unrecorded;

                /// Shows how the accounts of a domain log in.
                domain_logins(name: &DomainName) -> DomainLoginsView = GET "/domains/{name}/logins"
                    => access::password_link::domain_logins, Domain, Free;

                /// Changes one's own password.
                /// Accounts, administrators too, change their own password only with this route.
                /// Errors: 403 if the current password is wrong, or if LDAP or SQL checks the password of the
                /// account.
                change_password body(PasswordChange) -> Changed<Empty> = PUT "/accounts/{address}/password"
                    => access::password::change, Own, ForOthers, urgent;
            }

            "Deleted accounts" {
                /// Lists the deleted accounts of a domain.
                /// Errors: 400 for a domain alias.
                deleted_accounts(name: &DomainName) query(PageQuery) -> Page<DeletedAccountView>
                    = GET "/domains/{name}/deleted-accounts"
                    => people::deleted_account::list, Domain, Free;

                /// Restores a deleted account.
                /// Errors: 409 if the address is in use; 507 if the mail exceeds the domain's quota.
                restore_account(address: &Address) query(AccountRestoreQuery { id: Option<u64> })
                    -> Changed<AccountView> = POST "/deleted-accounts/{address}/restore"
                    => people::deleted_account::restore, Address, Always, records_query(&["id", "suspended"]);

                /// Removes a deleted account permanently.
                purge_account(address: &Address) query(DeletedAccountQuery { id: Option<u64> }) -> Empty
                    = DELETE "/deleted-accounts/{address}"
                    => people::deleted_account::purge, Address, Always, records_query(&["id"]);

                /// Lists what is left of a person.
                /// For each account that has this address or had it last, and each place that may have its data.
                remains(address: &Address) -> Page<RemainsView> = GET "/remains/{address}"
                    => people::remains::list, Server, Free;
            }

            "Roles" {
                /// Shows what an account may administer.
                role(address: &Address) -> RoleView = GET "/accounts/{address}/role"
                    => access::role::show, Account, Free, shows_object, also(&[Helpdesk, PasswordLinks, Auditor]);

                /// Replaces what an account may administer.
                /// Errors: 403 for more rights than the caller has, or for an account's token that adds a
                /// right; 413 above 1,000 domains.
                set_role(address: &Address) body(RoleView) -> RoleView = PUT "/accounts/{address}/role"
                    => access::role::update, Address, ForOthers;

                /// Lists accounts with a role.
                administrators() query(PageQuery) -> Page<AdministratorView> = GET "/administrators"
                    => access::role::list, Server, Free, also(&[Auditor]);
            }

            "Shares" {
                /// Lists the users that an account shares mailboxes with.
                shares(address: &Address) -> Page<ShareView> = GET "/accounts/{address}/shares"
                    => people::share::list, Unattended, ForOthers, shows_object;

                /// Shares mailboxes with a user.
                /// Replaces the rights of that user on one mailbox or on all, and returns all shares.
                /// Errors: 413 if the list of entries is full.
                share(address: &Address) body(ShareChange) -> Page<ShareView>
                    = PUT "/accounts/{address}/shares"
                    => people::share::update, Unattended, ForOthers, private;

                /// Removes entries of deleted accounts from the shares of an account.
                /// Also rebuilds the index of what is shared with each user.
                repair_shares(address: &Address) -> SharesRepaired = POST "/accounts/{address}/shares/repair"
                    => people::share::repair, Unattended, ForOthers, private;
            }
        }
    };
}
