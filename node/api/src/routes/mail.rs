//! Routes for stored mail, calendars and address books.

#[doc(hidden)]
#[macro_export]
macro_rules! mail_routes {
    ($callback:ident) => {
        $callback! {
            /// `sterna import` and `sterna export` use these routes. Every request can safely be repeated.
            "Mailboxes and messages" {
                /// Lists mailboxes.
                mailboxes(address: &Address) -> Page<MailboxView> = GET "/accounts/{address}/mailboxes"
                    => mail::mailbox::list, Own, Free;

                /// Creates a mailbox.
                /// Errors: 413 above the limits for mailboxes.
                create_mailbox(address: &Address) body(NewMailboxView) -> Empty
                    = POST "/accounts/{address}/mailboxes"
                    => mail::mailbox::create, Own, ForOthers, unrecorded;

                /// Exports messages.
                /// Each message is an `ExportedMessageView` on one line, followed by its text.
                export_messages(address: &Address, mailbox: u64) query(ExportQuery { after: u32 }) -> Bytes
                    = GET "/accounts/{address}/mailboxes/{mailbox}/messages"
                    => mail::mail_export::messages, Own, ForOthers, records_query(&["after"]);

                /// Imports messages.
                /// Stores the messages that were not imported before. Each message is an
                /// `ImportedMessageView` on one line, followed by its text, which has CR LF at line ends and
                /// no NUL.
                /// Errors: 411 without `Content-Length`; 413 above 1,000 messages, or above 8 MiB unless it
                /// is a single message; 507 over quota.
                import_messages(address: &Address, mailbox: u64) raw(Bytes) -> ImportOutcomesView
                    = POST "/accounts/{address}/mailboxes/{mailbox}/messages"
                    => mail::mail_import::messages, Own, ForOthers, unrecorded;

                /// Shows the limits of an import.
                import_target(address: &Address) -> ImportTargetView = GET "/accounts/{address}/import"
                    => mail::mail_import::target, Own, Free;

                /// Deletes the import records.
                /// These are the records of which messages were imported.
                forget_imports(address: &Address) -> Empty = DELETE "/accounts/{address}/import"
                    => mail::mail_import::forget, Own, ForOthers;

                /// Finds imported messages.
                /// Errors: 413 above 1,000 ids.
                look_up_imports(address: &Address) body(ImportLookup) -> ImportedView
                    = POST "/accounts/{address}/import/lookup"
                    => mail::mail_import::lookup, Own, ForOthers, unrecorded;

                /// Runs a step of an import.
                /// Compares a folder of another server with the account, and stores, flags, moves or deletes
                /// imported messages. Only `sterna import` writes the body, which is binary.
                /// Errors: 411 without `Content-Length`; 413 above 8 MiB unless it has a single message; 507
                /// over quota.
                import_step(address: &Address) raw(Bytes) -> ImportAnswerView
                    = POST "/accounts/{address}/import/steps"
                    => mail::import_steps::step, Own, ForOthers, unrecorded;
            }

            /// The console uses these routes. An import stops when its client disconnects. It ends with the
            /// error `unavailable` after 30 minutes, or when the node shuts down. Repeat it then, on any
            /// node: no message is copied twice.
            "Import and export" {
                /// Exports mail as an archive.
                /// A ZIP archive with an mbox file for each mailbox, and without `folder` the account's
                /// settings in `settings.json`. The file `NOT EXPORTED.txt` lists messages that are damaged.
                /// After any other error the response is cut off.
                export_archive query(ArchiveQuery) -> Bytes = GET "/accounts/{address}/export"
                    => mail::mail_archive::export, Own, ForOthers, records_query(&["folder"]);

                /// Exports the settings of an account.
                export_settings(address: &Address) -> AccountSettingsView
                    = GET "/accounts/{address}/export/settings"
                    => account_settings::export::export, Own, ForOthers;

                /// Imports the settings of an account.
                /// Adds what the account lacks. A mailbox gets the given shares only if it has none of its
                /// own.
                /// Errors: 403 without the admin token; 404 if a mailbox does not exist.
                import_settings(address: &Address) body(AccountSettingsView) -> ImportedSettingsView
                    = POST "/accounts/{address}/import/settings"
                    => account_settings::import::import, Server, Always, private;

                /// Imports mail from files.
                /// The body is an `UploadView` on one line, followed by the octets of its files: mbox files,
                /// or files with one message. Send about 4 MiB at a time, and continue at the reply's `next`.
                /// Errors: 411 without `Content-Length`; 413 above 8 MiB plus the largest message; 503 while
                /// too many imports are running.
                import_mail_files query(MailImportQuery) raw(Bytes) -> ProgressLine<MailImportView>
                    = POST "/accounts/{address}/import/files"
                    => mail::mail_copy::files::import, Account, ForOthers, limits_itself, unrecorded;

                /// Imports mail from an IMAP server.
                /// Connects with verified TLS to port 143 or 993 of a public address, or to an address in
                /// `import.private_networks`. Progress counts the copied messages.
                /// Errors: 429 after many failed connections or logins; 503 while too many imports are
                /// running.
                import_from_imap query(MailImportQuery) body(ImapImportView) -> ProgressLine<MailImportView>
                    = POST "/accounts/{address}/import/imap"
                    => mail::mail_copy::imap::import, Address, ForOthers, records_query(&["dry_run"]),
                       limits_itself;
            }

            "Deleted mail" {
                /// Lists mailboxes with deleted messages.
                deleted_mail(address: &Address) -> Page<DeletedMailView> = GET "/accounts/{address}/deleted"
                    => mail::deleted::mailboxes, Unattended, Free;

                /// Lists deleted messages.
                /// The highest UID comes first.
                deleted_messages(address: &Address, mailbox: u64) query(PageQuery) -> Page<DeletedMessageView>
                    = GET "/accounts/{address}/deleted/{mailbox}"
                    => mail::deleted::list, Unattended, ForOthers, records_query(&["after"]);

                /// Exports deleted messages.
                /// Each message is an `ExportedMessageView` on one line, followed by its text.
                export_deleted(address: &Address, mailbox: u64) -> Bytes
                    = GET "/accounts/{address}/deleted/{mailbox}/messages"
                    => mail::deleted::export, Own, ForOthers;

                /// Restores deleted messages.
                /// A request stops after 5,000 messages, and then returns `next`.
                /// Errors: 507 over quota.
                undelete(address: &Address, mailbox: u64) body(UndeleteRequest) -> UndeletedView
                    = POST "/accounts/{address}/deleted/{mailbox}/restore"
                    => mail::deleted::restore, Unattended, ForOthers;

                /// Lists legal holds with their accounts.
                /// Pages may be short or empty.
                holds() filter(HoldsQuery) -> Page<AccountHoldView> = GET "/holds"
                    => mail::hold::list, Limited, Free, also(&[Legal]);

                /// Shows the legal hold of an account.
                hold(address: &Address) -> HoldView = GET "/accounts/{address}/hold"
                    => mail::hold::show, Server, Free, shows_object, also(&[Legal]);

                /// Puts an account under a legal hold.
                /// Its other holds stay. The account and its domain then cannot be deleted.
                begin_hold(address: &Address) body(NewHoldView) -> HoldView = PUT "/accounts/{address}/hold"
                    => mail::hold::begin, Server, Always, also(&[Legal]);

                /// Releases a legal hold.
                /// Errors: 400 without `name` if the account has several holds, and for a name that it never had.
                release_hold(address: &Address) query(HoldQuery { name: Option<String> }) -> HoldView
                    = DELETE "/accounts/{address}/hold"
                    => mail::hold::end, Server, Always, records_query(&["name"]), also(&[Legal]);
            }

            /// A collection is a calendar or an address book. None of these routes sends an invitation.
            "Calendars and address books" {
                /// Lists calendars and address books.
                collections(address: &Address) query(CollectionsQuery { deleted: bool })
                    -> Page<CollectionView> = GET "/accounts/{address}/collections"
                    => collections::list::list, Unattended, ForOthers, records_query(&["deleted"]);

                /// Finds or creates a calendar or address book.
                /// One that exists and has objects keeps its settings, and gets those that it lacks. The
                /// response has no shares.
                /// Errors: 413 above 200 collections.
                create_collection(address: &Address) body(NewCollectionView) -> CollectionView
                    = POST "/accounts/{address}/collections"
                    => collections::create::find_or_create, Account, ForOthers, private;

                /// Shares a calendar or address book.
                /// Also ends a share of all calendars that gives this user more rights.
                /// Errors: 403 for a user of another domain.
                share_collection(address: &Address, id: &str) body(CollectionShareChange) -> CollectionView
                    = PUT "/accounts/{address}/collections/{id}/shares"
                    => collections::list::share, Unattended, ForOthers, private, records_parameter("id");

                /// Restores a deleted calendar or address book.
                /// Its shares do not return.
                /// Errors: 507 over quota.
                restore_collection(address: &Address, id: &str) -> CollectionView
                    = POST "/accounts/{address}/collections/{id}/restore"
                    => collections::deleted::restore_collection, Unattended, ForOthers,
                       records_parameter("id");

                /// Imports events, tasks or contacts.
                /// The body is an `.ics` or `.vcf` file. The request can safely be repeated.
                /// Errors: 413 above 8 MiB or 10,000 objects; 507 over quota.
                import_objects(address: &Address, id: &str)
                    query(ObjectImportQuery { replace: bool }) raw(Bytes) -> ObjectImportView
                    = POST "/accounts/{address}/collections/{id}/import"
                    => collections::import::import, Account, ForOthers, records_parameter("id"),
                       records_query(&["replace"]);

                /// Exports a calendar or address book.
                /// An `.ics` or `.vcf` file. After an error the response is cut off.
                export_objects(address: &Address, id: &str) -> Bytes
                    = GET "/accounts/{address}/collections/{id}/export"
                    => collections::export::export, Own, ForOthers, records_parameter("id");

                /// Lists deleted events, tasks and contacts.
                /// Also lists overwritten versions. The newest comes first. A page may be short even if more
                /// follow.
                deleted_objects(address: &Address) query(PageQuery) -> Page<DeletedObjectView>
                    = GET "/accounts/{address}/deleted-objects"
                    => collections::deleted::list, Unattended, ForOthers, records_query(&["after"]);

                /// Exports deleted events, tasks or contacts.
                /// Also overwritten versions and deleted collections, as an `.ics` or `.vcf` file in which a
                /// UID can repeat. After an error the response is cut off.
                export_deleted_objects(address: &Address) query(DeletedExportQuery { contacts: bool })
                    -> Bytes = GET "/accounts/{address}/deleted-objects/export"
                    => collections::export_deleted::export, Own, ForOthers, records_query(&["contacts"]);

                /// Restores an event, task or contact.
                /// An overwritten version replaces the present one. A cancelled meeting returns as cancelled.
                /// Errors: 409 if a deleted object is there again; 507 over quota.
                restore_object(address: &Address, id: u64) -> RestoredObjectView
                    = POST "/accounts/{address}/deleted-objects/{id}/restore"
                    => collections::deleted::restore_object, Unattended, ForOthers, records_parameter("id");
            }

            /// Only the caller that has started a search sees it, and the admin token. The role `legal` and the
            /// admin token read mail here. Administrators select only by sender, id, link and date, find only
            /// mail that was delivered to their domains, and see no subjects.
            "Search across accounts" {
                /// Starts a search across accounts.
                /// It runs in the background, and is kept for seven days.
                /// Errors: 413 if the caller has 100 searches.
                start_search() body(MailSearchRequest) -> MailSearchView = POST "/searches"
                    => mail_search::searches::start, Admins, Free, also(&[Legal]);

                /// Lists searches.
                /// The newest 100, the newest first.
                searches() -> Page<MailSearchView> = GET "/searches"
                    => mail_search::searches::list, Admins, Free, also(&[Legal]);

                /// Shows the progress of a search.
                mail_search(id: QueueId) -> MailSearchView = GET "/searches/{id}"
                    => mail_search::searches::show, Admins, Free, also(&[Legal]);

                /// Deletes a search.
                delete_search(id: QueueId) -> Empty = DELETE "/searches/{id}"
                    => mail_search::searches::delete, Admins, Free, records_parameter("id"), also(&[Legal]);

                /// Lists the results of a search.
                /// Pages may be short or empty.
                search_results(id: QueueId) filter(SearchResultsQuery) -> Page<FoundMessageView>
                    = GET "/searches/{id}/messages"
                    => mail_search::results::list, Admins, Free, also(&[Legal]);

                /// Exports the results of a search.
                /// A tar archive with a folder for each 1,000 messages, each with `manifest.json` and
                /// `SHA256SUMS`. After an error the response is cut off, before the file `totals.json`.
                /// Errors: 400 while the search runs; 403 for administrators.
                export_search(id: QueueId) query(SearchExportQuery { unsearched: bool }) -> Bytes
                    = GET "/searches/{id}/export"
                    => mail_search::export::export, Limited, Always, records_parameter("id"),
                       records_query(&["unsearched"]), also(&[Legal]);

                /// Puts the accounts with hits under a legal hold.
                /// A request stops after 100 accounts, and then returns `next`.
                /// Errors: 400 while the search runs.
                hold_search(id: QueueId) body(SearchHoldRequest) -> SearchHoldView = POST "/searches/{id}/hold"
                    => mail::search_hold::hold, Limited, Always, records_parameter("id"), also(&[Legal]);
            }

            /// An administrator of domains changes and counts only the copies in these domains.
            "Recall" {
                /// Removes messages from all mailboxes.
                /// The request can be repeated, and then removes the copies that are left.
                /// Errors: 404 if no selected message has reached the caller's domains; 413 above 10,000
                /// messages.
                recall() body(RecallRequest) -> ProgressLine<RecallView> = POST "/recalls"
                    => flow::recall::recall, Admins, Free;

                /// Restores recalled messages.
                /// Errors: 404 if no selected message is recalled in the caller's domains; 413 above 10,000
                /// messages.
                restore_recalled() body(RecallRequest) -> ProgressLine<RecallView> = POST "/recalls/restore"
                    => flow::recall::restore, Admins, Free;

                /// Lists the recalled messages of all domains.
                /// The newest message comes first. A page has at most 100, and may be short or empty. A
                /// message is listed once for each of its domains.
                all_recalled query(RecalledQuery) -> Page<WithheldView> = GET "/recalls"
                    => flow::recall::list_all, Admins, Free;

                /// Lists recalled messages.
                /// The newest message comes first. A page has at most 100, and may be short or empty. A
                /// message is listed once for each of its domains.
                recalled(name: &DomainName) query(PageQuery) -> Page<WithheldView>
                    = GET "/domains/{name}/recalls"
                    => flow::recall::list, Domain, Free;
            }

            "Quarantine" {
                /// Lists the quarantine of all domains.
                /// The newest message comes first. A page has at most 100, and may be short or empty. A
                /// message is listed once for each of its domains.
                all_quarantined() filter(QuarantineQuery) -> Page<QuarantineRowView> = GET "/quarantine"
                    => flow::quarantine_list::list, Admins, Free, also(&[Helpdesk]);

                /// Counts messages in quarantine.
                quarantine_counts -> QuarantineCounts = GET "/quarantine/counts"
                    => flow::quarantine_list::counts, Admins, Free, also(&[Helpdesk]);

                /// Lists messages in quarantine.
                /// The newest message comes first. A page has at most 100, and may be short or empty. A
                /// message is listed once for each of its domains.
                quarantine query(PageQuery) -> Page<WithheldView> = GET "/domains/{name}/quarantine"
                    => flow::quarantine::list, Domain, Free;

                /// Deletes a message in quarantine.
                delete_quarantined(name: &DomainName, id: QueueId) -> Empty
                    = DELETE "/domains/{name}/quarantine/{id}"
                    => flow::quarantine::delete, Domain, ToDelete, records_parameter("id");

                /// Shows a message in quarantine.
                quarantined(id: QueueId) -> QuarantinedView = GET "/quarantine/{id}"
                    => flow::quarantine::show, Admins, Always, records_parameter("id");

                /// Releases a message from quarantine.
                release_quarantined(id: QueueId) body(ReleaseRequest) -> ProgressLine<RecallView>
                    = POST "/quarantine/{id}/release"
                    => flow::quarantine::release, Admins, Free, records_parameter("id"), also(&[Helpdesk]);

                /// Declines requests for a release.
                /// The message stays in quarantine. These users can neither ask again nor release it.
                decline_release(id: QueueId) body(ReleaseRequest) -> DeclinedView
                    = POST "/quarantine/{id}/decline"
                    => flow::quarantine::decline, Admins, Free, records_parameter("id"), also(&[Helpdesk]);

                /// Lists a user's quarantine.
                own_quarantine query(OwnQuarantineQuery) -> OwnQuarantineView
                    = GET "/accounts/{address}/quarantine"
                    => flow::own_quarantine::list, Own, ForOthers;

                /// Releases own mail from quarantine.
                /// Errors: 403 unless the message's `action` is `release`.
                release_own body(OwnCopyRequest) -> RecallView
                    = POST "/accounts/{address}/quarantine/{id}/release"
                    => flow::own_quarantine::release, Own, ForOthers, records_parameter("id");

                /// Asks for the release of a message.
                /// Errors: 403 for a virus, and after a request was declined.
                request_release body(OwnCopyRequest) -> Empty
                    = POST "/accounts/{address}/quarantine/{id}/request"
                    => flow::own_quarantine::request, Own, ForOthers, records_parameter("id");
            }

            "Search index" {
                /// Shows the search index of an account.
                index(address: &Address) -> Page<MailboxIndexView> = GET "/accounts/{address}/search"
                    => mail::search::list, Own, Free;

                /// Rebuilds the search index of an account.
                /// The present index is searched until the new one has replaced it.
                /// Errors: 429 for an administrator of domains if the index was rebuilt within
                /// `bodies.grace_seconds`.
                rebuild_index(address: &Address) -> Empty = POST "/accounts/{address}/search/rebuild"
                    => mail::search::rebuild, Address, ForOthers;

                /// Shows how many mailboxes wait for the search index.
                indexing() -> IndexingView = GET "/search"
                    => mail::search::status, Server, Free;

                /// Rebuilds the search index of all accounts.
                rebuild_indexes() -> Empty = POST "/search/rebuild"
                    => mail::search::rebuild_all, Server, Free;
            }
        }
    };
}
