//! Routes for the server as a whole.

#[doc(hidden)]
#[macro_export]
macro_rules! server_routes {
    ($callback:ident) => {
        $callback! {
            "Settings" {
                /// Shows the global settings.
                settings() -> SettingsView = GET "/settings"
                    => domains::settings::show, Server, Free, shows_object, also(&[Auditor]);

                /// Changes the global settings.
                /// Errors: 404 without the domain.
                change_settings() body(SettingsChange) -> Changed<SettingsView> = PATCH "/settings"
                    => domains::settings::update, Server, Always;

                /// Lists what `sterna apply` has applied last.
                /// The names of the sets and their fingerprints have a meaning only for that command.
                applied(set: &str) query(PageQuery) -> Page<String> = GET "/applied/{set}"
                    => installation::applied::list, Server, Free;

                /// Records what `sterna apply` has applied.
                /// It needs `mail_access`, because the record decides what the next run changes.
                /// Errors: 413 above 1,000 fingerprints in a list, or 64 bytes in one.
                change_applied(set: &str) body(FingerprintsChange) -> Empty = PATCH "/applied/{set}"
                    => installation::applied::change, Server, Always, unrecorded;
            }

            /// The cluster stores these settings for all its nodes. A value in a node's file takes precedence on
            /// that node. Secrets appear as `(sealed)`.
            "Configuration" {
                /// Shows the configuration of the cluster.
                /// Also shows what each running node reports, and where the nodes differ.
                config() -> ConfigView = GET "/config"
                    => installation::configuration::show, Server, Free, also(&[Auditor]);

                /// Changes the configuration of the cluster.
                /// Waits for the nodes, for at most 2 seconds.
                /// Errors: 400 for an invalid value, a path, or a setting that only a node's file may have; 403 for
                /// a setting with `needs_token`, except with the admin token; 412 if one of the keys has changed
                /// since `based_on`; 413 above 64 KiB of settings.
                change_config() body(ConfigChange) -> ConfigChangedView = PATCH "/config"
                    => installation::configuration::change, Server, Always, unrecorded;

                /// Lists the revisions of the configuration.
                /// The newest comes first. The last 100 are kept, and a page has at most 20.
                config_history() query(PageQuery) -> Page<ConfigRevisionView> = GET "/config/history"
                    => installation::configuration::history, Server, Free, also(&[Auditor]);

                /// Rolls the configuration back.
                /// Stores the values of an earlier revision as a new revision.
                /// Errors: 403 if that changes a setting with `needs_token`, except with the admin token; 404 if the
                /// revision is not kept; 412 if another request has changed the configuration meanwhile.
                roll_back_config() body(ConfigRollback) -> ConfigChangedView = POST "/config/rollback"
                    => installation::configuration::roll_back, Server, Always, unrecorded;
            }

            "Audit log" {
                /// Lists changes by administrators and users.
                /// The newest entry comes first. Administrators of domains see the entries about their
                /// domains, and accounts without a role see the entries about themselves; neither sees
                /// entries about legal holds, or the `objects` of others. Pages may be short or empty.
                /// Errors: 400 if `audit.days` is 0.
                audit_log() filter(AuditQuery) -> Page<AuditView> = GET "/audit"
                    => flow::audit::search, Everyone, Free, also(&[Auditor]);
            }

            /// Webhooks receive the events of the message trace and the audit log. Administrators of domains
            /// manage the webhooks of their domains.
            "Webhooks" {
                /// Lists webhooks.
                webhooks() query(PageQuery) -> Page<WebhookView> = GET "/webhooks"
                    => flow::webhook::list, Admins, Free;

                /// Creates a webhook.
                /// Only this response has the secret. A webhook that a token creates ends with that token.
                /// Errors: 400 if the URL leads to a private address; 413 above 10 webhooks of a domain or of
                /// the server.
                create_webhook() body(NewWebhookView) -> NewWebhookReply = POST "/webhooks"
                    => flow::webhook::create, Admins, Free;

                /// Shows a webhook.
                webhook(id: &str) -> WebhookView = GET "/webhooks/{id}"
                    => flow::webhook::show, Admins, Free;

                /// Changes a webhook.
                /// Events that wait are sent again at once. A caller that sets `url`, or `paused` to `false`,
                /// becomes the owner.
                change_webhook(id: &str) body(WebhookChange) -> WebhookView = PATCH "/webhooks/{id}"
                    => flow::webhook::update, Admins, Free, records_parameter("id");

                /// Deletes a webhook.
                /// Also deletes the events that wait.
                delete_webhook(id: &str) -> Empty = DELETE "/webhooks/{id}"
                    => flow::webhook::delete, Admins, Free, records_parameter("id");

                /// Sends a test event.
                /// Waits for the receiver, for at most 10 seconds.
                /// Errors: 503 during another test for the same domain.
                test_webhook(id: &str) -> WebhookTestView = POST "/webhooks/{id}/test"
                    => flow::webhook::test, Admins, Free, unrecorded;
            }

            /// These routes return what `sterna doctor` finds.
            "Checks" {
                /// Checks the server and its mail hosts.
                /// Takes some seconds.
                check_server() query(ChecksQuery { hosts: bool }) -> Vec<Finding> = GET "/checks"
                    => installation::checks::server, Server, Free;

                /// Shows the last run of all checks.
                last_run() -> LastRunView = GET "/checks/last"
                    => installation::check_results::last, Server, Free;

                /// Lists the findings of the last run.
                /// With `attention=true`, a page may be empty although it has `next`.
                last_findings() query(FindingsQuery) -> Page<SubjectView> = GET "/checks/last/findings"
                    => installation::check_results::findings, Server, Free;

                /// Runs all checks and stores the result.
                /// Errors: `unavailable` while another run is in progress.
                run_checks() -> ProgressLine<LastRunView> = POST "/checks/runs"
                    => installation::check_results::run, Server, Free;

                /// Lists accepted findings.
                accepted_findings() query(PageQuery) -> Page<AcceptanceView> = GET "/checks/accepted"
                    => installation::check_results::accepted, Server, Free;

                /// Accepts a finding.
                /// Errors: 413 above 5,000 accepted findings.
                accept_finding() body(AcceptanceView) -> AcceptanceView = POST "/checks/accepted"
                    => installation::check_results::accept, Server, Free;

                /// Reopens an accepted finding.
                /// The finding counts again.
                reopen_finding(id: &str) -> Empty = DELETE "/checks/accepted/{id}"
                    => installation::check_results::reopen, Server, Free;
            }

            /// All these routes return 400 if backups are turned off.
            "Backups" {
                /// Lists backups.
                backups() -> BackupsView = GET "/backups"
                    => installation::backups::list, Server, Free;

                /// Makes a backup.
                /// Errors: 503 while another backup or a restore runs. 400 if the objects cannot be given up.
                make_backup() filter(BackupQuery)
                    -> ProgressLine<StoredBackupView> = POST "/backups"
                    => installation::backups::run, Server, Free,
                       records_query(&["give_up_objects", "new_target"]);

                /// Verifies backups.
                /// Reads all backups, and compares them with their checksums.
                verify_backups() filter(VerifyBackupsQuery)
                    -> ProgressLine<BackupVerificationView> = POST "/backups/verify"
                    => installation::backups::verify, Server, Free, records_query(&["quick"]);

                /// Restores an account from a backup.
                /// Adds the messages that the account lacks.
                /// Errors: 404 without such a backup or account. 400 if another account has the address,
                /// without `to`.
                // Mail can be restored into another account.
                restore() filter(RestoreQuery) -> ProgressLine<RestoredView> = POST "/backups/restore"
                    => installation::backups::restore, Server, Always,
                       records_query(&["account", "at", "folder", "into", "message_id", "skip_erasures", "to"]);
            }

            "Bodies" {
                /// Shows the state of the body storage.
                bodies() -> BodiesView = GET "/bodies"
                    => installation::bodies::status, Server, Free;

                /// Checks that every message has its body.
                verify_bodies() filter(VerifyBodiesQuery) -> ProgressLine<VerifyView>
                    = POST "/bodies/verify"
                    => installation::bodies::verify, Server, Free, records_query(&["read"]);

                /// Shows the state of the requested repack.
                repack() -> RepackView = GET "/bodies/repack"
                    => installation::repack::status, Server, Free;

                /// Starts to repack older mail by account.
                /// All nodes work on it in the background. Reading and writing a bucket may cost money.
                /// Errors: 404 if the account does not exist. 409 if a requested repack is running.
                start_repack() filter(RepackQuery) -> RepackView = POST "/bodies/repack"
                    => installation::repack::start, Server, Free,
                       records_query(&["account", "older_than_days"]);

                /// Stops the requested repack.
                stop_repack() -> RepackView = DELETE "/bodies/repack"
                    => installation::repack::stop, Server, Free;
            }

            "Metadata" {
                /// Shows the size of the metadata by table.
                /// Reads all keys, until the client disconnects.
                metadata_size() -> ProgressLine<MetadataSizeView> = GET "/metadata/size"
                    => installation::metadata::size, Server, Free;
            }

            "Damage" {
                /// Lists damaged files and objects.
                /// A page has at most 20. Without `mail_access`, messages have the ids of their folders.
                damage() query(PageQuery) -> Page<DamageView> = GET "/damage"
                    => installation::damage::list, Server, Free;

                /// Accepts or reopens findings of damage.
                /// Errors: 404 if one of them does not exist.
                accept_damage() body(DamageAcceptance) -> Empty = POST "/damage/accepted"
                    => installation::damage::accept, Server, Free;

                /// Shows when each scrub was last complete.
                scrubs() -> ScrubsView = GET "/scrubs"
                    => installation::damage::scrubs, Server, Free;

                /// Starts a scrub of the bodies.
                /// It runs in the background. A scrub that has begun goes on.
                start_scrub() -> Empty = POST "/scrubs/bodies"
                    => installation::damage::start_scrub, Server, Free;

                /// Ends the running scrub of the bodies.
                stop_scrub() -> Empty = DELETE "/scrubs/bodies"
                    => installation::damage::stop_scrub, Server, Free;

                /// Starts a scrub of the metadata.
                /// Each running node checks its files in the background, and compares its replicas with the
                /// voters'.
                start_metadata_scrub() -> Empty = POST "/scrubs/metadata"
                    => installation::damage::start_metadata_scrub, Server, Free;
            }
        }
    };
}
