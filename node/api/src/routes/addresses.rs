//! Routes for aliases, groups, and the sources that accounts and groups follow.

#[doc(hidden)]
#[macro_export]
macro_rules! address_routes {
    ($callback:ident) => {
        $callback! {
            "Aliases" {
                /// Lists the aliases of a domain.
                /// The list includes personal aliases.
                /// Errors: 400 for a domain alias.
                aliases(name: &DomainName) query(AliasQuery) -> Page<AliasDetails>
                    = GET "/domains/{name}/aliases"
                    => people::alias::list, Domain, Free, also(&[Auditor]);

                /// Lists aliases that lead to an account.
                /// Covers only the account's own domain. Pages may be short or empty.
                account_aliases query(PageQuery) -> Page<AliasView> = GET "/accounts/{address}/aliases"
                    => people::alias::of_account, Account, Free;

                /// Lists personal aliases.
                personal_aliases -> PersonalAliasesView = GET "/accounts/{address}/personal-aliases"
                    => people::personal_alias::list, Account, Free, shows_object;

                /// Creates a personal alias.
                /// Errors: 403 if the domain allows none; 413 above the domain's limit.
                create_personal_alias body(NewPersonalAliasView) -> Changed<PersonalAliasView>
                    = POST "/accounts/{address}/personal-aliases"
                    => people::personal_alias::create, Account, ForOthers;

                /// Deletes a personal alias.
                delete_personal_alias -> Changed<Empty>
                    = DELETE "/accounts/{address}/personal-aliases/{alias}"
                    => people::personal_alias::delete, Account, ForOthers;

                /// Creates an alias.
                /// Errors: 404 without the domain; 409 if the address is in use.
                create_alias() body(AliasView) -> Changed<AliasView> = POST "/aliases"
                    => people::alias::create, Admins, Always;

                /// Imports aliases.
                /// An error for one alias does not affect the others, so the request can be repeated.
                /// Errors: 413 if several aliases have more than 128 targets in all.
                import_aliases() body(Vec<AliasView> as [AliasView])
                    -> Changed<ImportedAliasesView> = POST "/aliases/import"
                    => mail::import::aliases, Admins, Always, unrecorded;

                /// Shows an alias.
                alias(address: &Address) -> AliasView = GET "/aliases/{address}"
                    => people::alias::show, Address, Free, shows_object;

                /// Replaces the targets of an alias.
                /// Errors: 400 for an account.
                set_alias(address: &Address) body(Vec<TypedAddress> as [TypedAddress]) -> Changed<AliasView>
                    = PUT "/aliases/{address}"
                    => people::alias::update, Address, Always;

                /// Names the targets that may send as an alias.
                /// Errors: 400 for an address that is not among its targets.
                set_alias_senders(address: &Address) body(Vec<TypedAddress> as [TypedAddress]) -> Changed<AliasView>
                    = PUT "/aliases/{address}/send-as"
                    => people::alias::set_senders, Address, Always;

                /// Deletes an alias.
                /// Errors: 400 for an account.
                delete_alias(address: &Address) -> Changed<Empty> = DELETE "/aliases/{address}"
                    => people::alias::delete, Address, Always;

                /// Shows where mail to an address goes.
                /// Takes any address. If `local` is true and both lists are empty, the address does not
                /// exist, unless `other_domains` is true.
                resolve(address: &str) -> ResolutionView = GET "/resolve/{address}"
                    => people::alias::resolve, Address, Free;
            }

            /// A new owner, and a new member of a group that is not a mailing list, must not be in another
            /// local domain unless the caller administers that domain (403).
            "Groups" {
                /// Lists the groups of a domain.
                /// Errors: 400 for a domain alias.
                groups(name: &DomainName) query(SearchQuery) -> Page<AddressGroupView>
                    = GET "/domains/{name}/groups"
                    => people::group::list, Domain, Free, also(&[Auditor]);

                /// Lists groups that an account owns.
                /// Covers only the account's own domain. Pages may be short or empty.
                owned_groups query(PageQuery) -> Page<AddressGroupView> = GET "/accounts/{address}/groups"
                    => people::group::of_account, Account, Free;

                /// Creates a group.
                /// Errors: 404 without the domain; 409 if the address is in use.
                create_group() body(NewGroupView) -> Changed<AddressGroupView> = POST "/groups"
                    => people::group::create, Admins, Always;

                /// Shows a group.
                group(address: &Address) -> AddressGroupView = GET "/groups/{address}"
                    => people::group::show, Group, Free, shows_object, also(&[Auditor]);

                /// Changes a group.
                change_group(address: &Address) body(GroupChange) -> AddressGroupView
                    = PATCH "/groups/{address}"
                    => people::group::update, Group, Except(&["name", "hidden"]);

                /// Deletes a group.
                /// Deletes its list of members too.
                delete_group(address: &Address) -> Changed<Empty> = DELETE "/groups/{address}"
                    => people::group::delete, Group, ForOthers;

                /// Lists the members of a group.
                members(address: &Address) query(MemberQuery) -> Page<GroupMemberView>
                    = GET "/groups/{address}/members"
                    => people::group::members, Group, Free, also(&[Auditor]);

                /// Adds and removes members.
                /// Errors: 413 above 500 addresses in a list.
                change_members(address: &Address) body(MembersChange) -> MembersChanged
                    = PATCH "/groups/{address}/members"
                    => people::group::change_members, Group, ForOthers;
            }

            /// A source is an LDAP directory or a SCIM client that accounts and groups follow.
            "Directory sync" {
                /// Lists the sources of accounts.
                sync_sources() -> Page<SyncSourceView> = GET "/sync/sources"
                    => people::sync::list, Server, Free;

                /// Shows a source of accounts.
                sync_source(source: &str) -> SyncSourceView = GET "/sync/sources/{source}"
                    => people::sync::show, Server, Free;

                /// Shows what a sync would change.
                /// Errors: `invalid` if the LDAP directory cannot be read in full.
                preview_sync(source: &str) -> ProgressLine<SyncPreviewView>
                    = GET "/sync/sources/{source}/preview"
                    => people::sync::preview, Server, Free;

                /// Starts a sync.
                /// The run has ended when `is_requested` is false again.
                run_sync(source: &str) -> SyncSourceView = POST "/sync/sources/{source}/runs"
                    => people::sync::run, Server, Free;

                /// Approves the changes of a sync.
                /// If the source has changed meanwhile, its new plan waits for approval. The suspensions of a
                /// SCIM provider are done before the reply; repeat an interrupted request.
                /// Errors: 412 if no plan with this id waits.
                approve_sync(source: &str) body(SyncApproval) -> SyncSourceView
                    = POST "/sync/sources/{source}/approval"
                    => people::sync::approve, Server, Free;

                /// Releases all accounts of a source.
                /// Accounts and groups stay as they are. A configured source adopts them again by address.
                // A released account goes to the next entry with its address.
                forget_sync_source(source: &str) -> Empty = DELETE "/sync/sources/{source}"
                    => people::sync::forget, Server, Always;

                /// Releases an account from its source.
                /// The account stays as it is. The next entry with its address adopts it.
                release_account(address: &Address) -> Empty = DELETE "/accounts/{address}/source"
                    => people::sync::release, Server, Always;
            }
        }
    };
}
