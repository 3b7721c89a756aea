//! Routes for mail filters and the spam filter.

#[doc(hidden)]
#[macro_export]
macro_rules! filter_routes {
    ($callback:ident) => {
        $callback! {
            "Mail filters" {
                /// Lists mail filter scripts of a domain.
                domain_scripts(name: &DomainName) -> Vec<ScriptEntryView> = GET "/domains/{name}/scripts"
                    => domains::scripts::list_of_domain, Domain, Free;

                /// Shows a mail filter script of a domain.
                domain_script(name: &DomainName, script: &str) -> ScriptView
                    = GET "/domains/{name}/scripts/{script}"
                    => domains::scripts::show_of_domain, Domain, Free, shows_object;

                /// Stores a mail filter script of a domain.
                /// Errors: 400 for an invalid script, with line and reason, and if an administrator of the
                /// domain stores a script that could send mail elsewhere; 413 above 32 scripts.
                store_domain_script(name: &DomainName, script: &str) body(ScriptView) -> Changed<Empty>
                    = PUT "/domains/{name}/scripts/{script}"
                    => domains::scripts::store_of_domain, Domain, Always;

                /// Deletes a mail filter script of a domain.
                /// Errors: 400 if it is active.
                delete_domain_script(name: &DomainName, script: &str) -> Changed<Empty>
                    = DELETE "/domains/{name}/scripts/{script}"
                    => domains::scripts::delete_of_domain, Domain, Always;

                /// Selects the active scripts of a domain.
                activate_domain_scripts(name: &DomainName) body(DomainScriptsChange) -> Changed<Empty>
                    = PATCH "/domains/{name}/active-scripts"
                    => domains::scripts::activate_of_domain, Domain, Always;

                /// Lists mail filter scripts.
                scripts(address: &Address) -> Vec<ScriptEntryView> = GET "/accounts/{address}/scripts"
                    => domains::scripts::list, Account, Free;

                /// Shows a mail filter script.
                script(address: &Address, name: &str) -> ScriptView = GET "/accounts/{address}/scripts/{name}"
                    => domains::scripts::show, Account, ForOthers, shows_object;

                /// Stores a mail filter script.
                /// Errors: 400 for an invalid script, with line and reason; 413 above 32 scripts.
                store_script(address: &Address, name: &str) body(ScriptView) -> Changed<Empty>
                    = PUT "/accounts/{address}/scripts/{name}"
                    => domains::scripts::store, Account, ForOthers, private, records_forwards;

                /// Deletes a mail filter script.
                /// Errors: 400 if it is active.
                delete_script(address: &Address, name: &str) -> Changed<Empty>
                    = DELETE "/accounts/{address}/scripts/{name}"
                    => domains::scripts::delete, Account, ForOthers, private;

                /// Selects the active script.
                activate_script(address: &Address) body(ActiveScriptChange) -> Changed<Empty>
                    = PUT "/accounts/{address}/active-script"
                    => domains::scripts::activate, Account, ForOthers, records_forwards;

                /// Shows out-of-office reply, rules and forwarding.
                mail_filter -> FilterView = GET "/accounts/{address}/filter"
                    => people::filter::show, Account, ForOthers, shows_object;

                /// Changes out-of-office reply, rules and forwarding.
                /// Writes and activates the script `Sterna console`. A script that was active before is
                /// included, and runs after the rules.
                /// Errors: 403 for an address to which the domain allows no forwarding; 413 if the script is
                /// too long.
                change_mail_filter body(FilterChange) -> Changed<FilterView>
                    = PATCH "/accounts/{address}/filter"
                    => people::filter::update, Account, ForOthers, private, records_forwards;
            }

            "Spam filter" {
                /// Shows what a domain has learned.
                domain_spam(name: &DomainName) -> SpamStatusView = GET "/domains/{name}/spam"
                    => mail::spam::show_domain, Domain, Free;

                /// Learns from all mailboxes of a domain.
                /// The progress counts messages.
                /// Errors: 400 if learning is off.
                learn_domain_spam(name: &DomainName) -> ProgressLine<SpamStatusView>
                    = POST "/domains/{name}/spam/learn"
                    => mail::spam::learn_domain, Domain, Free;

                /// Deletes what a domain has learned.
                /// Its accounts keep their own examples and models.
                forget_domain_spam(name: &DomainName) -> Empty = DELETE "/domains/{name}/spam"
                    => mail::spam::forget_domain, Domain, Free;

                /// Shows what an account has learned.
                account_spam(address: &Address) -> SpamStatusView = GET "/accounts/{address}/spam"
                    => mail::spam::show_account, Account, Free;

                /// Chooses whether POP3 offers junk.
                /// It changes the account's setting `pop3_junk`.
                choose_junk(address: &Address) body(JunkChoices) -> Changed<Empty>
                    = PATCH "/accounts/{address}/spam"
                    => mail::spam::choose, Account, ForOthers;

                /// Learns from the mailboxes of an account.
                /// Errors: 400 if learning is off.
                learn_account_spam(address: &Address) -> ProgressLine<SpamStatusView>
                    = POST "/accounts/{address}/spam/learn"
                    => mail::spam::learn_account, Account, Free;

                /// Deletes what an account has learned.
                /// Its domain unlearns the account's examples. The lists of senders stay.
                forget_account_spam(address: &Address) -> Empty = DELETE "/accounts/{address}/spam"
                    => mail::spam::forget_account, Account, ToDelete;

                /// Explains the verdict on a message.
                /// Changes nothing. The answer shows whether the account has written to the sender.
                explain_spam(address: &Address) body(ExplainRequest) -> SpamExplanationView
                    = POST "/accounts/{address}/spam/explain"
                    => mail::spam::explain_given, Account, ForOthers;

                /// Explains the verdict on a stored message.
                /// `id` is the message's UID.
                explain_stored_spam(address: &Address, mailbox: u64, uid: u32) -> SpamExplanationView
                    = GET "/accounts/{address}/mailboxes/{mailbox}/messages/{id}/spam"
                    => mail::spam::explain_stored, Own, ForOthers;

                /// Lists allowed and blocked senders.
                senders(address: &Address) -> SenderListsView = GET "/accounts/{address}/senders"
                    => mail::spam::senders, Account, ForOthers;

                /// Allows and blocks senders.
                /// Errors: 413 above 1,000 senders.
                change_senders(address: &Address) body(SenderListsChange) -> SenderListsView
                    = PATCH "/accounts/{address}/senders"
                    => mail::spam::change_senders, Account, ForOthers, private;
            }
        }
    };
}
