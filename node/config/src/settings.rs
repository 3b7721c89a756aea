//! The whole configuration, and values that follow from several of its settings.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use sterna_gateway_checks::PolicyConfig;
use sterna_gateway_checks::filters::FiltersConfig;
use sterna_storage_bodies::BodyStoreConfig;
use sterna_storage_directory::DirectoryConfig;
use sterna_storage_types::DomainName;

use super::acme::AcmeSection;
use super::audit::AuditSection;
use super::backup::{BackupSection, BackupStore};
use super::bodies::{BACKUPS_GRACE_SECONDS, BodiesSection};
use super::dkim::DkimSection;
use super::doctor::DoctorSection;
use super::failover::FailoverSection;
use super::import::ImportSection;
use super::ldap::LdapSection;
use super::metadata::{MetadataEngine, MetadataSection};
use super::oidc::OidcSection;
use super::proxy_protocol::ProxyProtocolSection;
use super::public::PublicSection;
use super::push::PushSection;
use super::repack::RepackSection;
use super::reports::ReportsSection;
use super::retention::RetentionSection;
use super::scim::ScimSection;
use super::scrub::ScrubSection;
use super::search::SearchSection;
use super::sections::{
    ClusterSection, DnsSection, HttpSection, ImapSection, LimitsSection, LogSection, LoginSection,
    ManageSieveSection, MonitoringSection, OutboundSection, Pop3Section, QueueSection, ServerSection,
    SmtpSection,
};
use super::sendmail::SendmailSection;
use super::sharing::SharingSection;
use super::sql::SqlSection;
use super::standby::StandbySection;
use super::tls::TlsSection;
use super::trace::TraceSection;
use super::webhooks::WebhooksSection;

/// The whole configuration file.
#[derive(Debug, Clone, PartialEq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// Host name, data folder, shutdown.
    pub server: ServerSection,
    /// Storage of mailboxes, queue and directory.
    pub metadata: MetadataSection,
    /// Log format and level.
    pub log: LogSection,
    /// Certificates and keys.
    pub tls: TlsSection,
    /// Certificates from a certificate authority.
    pub acme: AcmeSection,
    /// Incoming SMTP, submission and LMTP.
    pub smtp: SmtpSection,
    /// Mail from programs on this machine.
    pub sendmail: SendmailSection,
    /// IMAP listeners.
    pub imap: ImapSection,
    /// POP3 listeners.
    pub pop3: Pop3Section,
    /// ManageSieve listeners.
    pub managesieve: ManageSieveSection,
    /// Public HTTP and HTTPS ports.
    pub public: PublicSection,
    /// The SCIM service for identity providers.
    pub scim: ScimSection,
    /// Push notifications for JMAP clients.
    pub push: PushSection,
    /// Sources of imports in the console.
    pub import: ImportSection,
    /// Receivers of webhooks.
    pub webhooks: WebhooksSection,
    /// Load balancers that announce the client's address.
    pub proxy_protocol: ProxyProtocolSection,
    /// Admin API and health checks.
    pub http: HttpSection,
    /// Health checks and metrics on a port of their own.
    pub monitoring: MonitoringSection,
    /// Cluster port and address.
    pub cluster: ClusterSection,
    /// Passwords and trusted networks.
    pub login: LoginSection,
    /// DNS servers.
    pub dns: DnsSection,
    /// `[dkim]`
    pub dkim: DkimSection,
    /// Checks of mail from other servers.
    pub policy: PolicyConfig,
    /// Programs that scan incoming mail.
    pub filters: FiltersConfig,
    /// Reports to other domains.
    pub reports: ReportsSection,
    /// Daily checks.
    pub doctor: DoctorSection,
    /// The search for damage.
    pub scrub: ScrubSection,
    /// Outbound SMTP.
    pub outbound: OutboundSection,
    /// Retry schedule and lifetime.
    pub queue: QueueSection,
    /// Retention of the message trace.
    pub trace: TraceSection,
    /// Shared mailboxes.
    pub sharing: SharingSection,
    /// Deletion of old mail.
    pub retention: RetentionSection,
    /// The audit log.
    pub audit: AuditSection,
    /// Full-text index.
    pub search: SearchSection,
    /// Storage of message bodies.
    pub bodies: BodiesSection,
    /// Repacking of older mail by account.
    pub repack: RepackSection,
    /// Copy of the message bodies in a standby's own region.
    pub standby: StandbySection,
    /// Automatic promotion of the standby.
    pub failover: FailoverSection,
    /// Backups.
    pub backup: BackupSection,
    /// Memory budget and timeouts of all sessions.
    pub limits: LimitsSection,
    /// Whether this is a trial copy, which must not affect its original or anyone else.
    #[serde(skip)]
    pub is_trial: bool,
}

impl Config {
    /// Returns whether this node scrubs the backups at regular intervals.
    pub fn scrubs_backups(&self) -> bool {
        self.scrub.backups && self.backup.is_enabled()
    }

    /// Returns the age from which mail is repacked, if passes start by themselves.
    pub fn repack_age(&self) -> Option<Duration> {
        let is_automatic = self.repack.automatic.unwrap_or_else(|| self.bodies.bucket().is_some());
        is_automatic.then(|| Duration::from_secs(self.repack.age_seconds))
    }

    /// Returns the settings for the directory.
    pub fn directory_config(&self) -> DirectoryConfig {
        DirectoryConfig {
            is_one_organization: self.sharing.across_domains,
            stale_login_limit: Duration::from_secs(self.login.cut_off_seconds),
        }
    }

    /// Returns the server's host name: the configured one, else the machine's, else `localhost`.
    pub fn host_name(&self) -> DomainName {
        let of_machine = || std::fs::read_to_string("/proc/sys/kernel/hostname").ok();
        let named = || of_machine()?.trim().parse().ok();
        let unnamed = || "localhost".parse().expect("a domain name");
        self.server.host_name.clone().or_else(named).unwrap_or_else(unnamed)
    }

    /// Returns the names by which others reach this installation, at least one.
    pub fn public_names(&self) -> Vec<DomainName> {
        let names = &self.server.public_names;
        if names.is_empty() { vec![self.host_name()] } else { names.clone() }
    }

    /// Returns the SRV name (RFC 6186, RFC 8314 §5.1) and port of each service that mail programs can use.
    /// Each port is either the service's standard port or the port that is configured in the section
    /// `public`. The returned port can differ from the listen port, because a load balancer may map one to
    /// the other.
    pub fn mail_services(&self) -> Vec<(&'static str, u16)> {
        let smtp = &self.smtp;
        let imap = &self.imap;
        let pop3 = &self.pop3;
        let public = &self.public;
        let services = [
            ("submissions", public.submissions_port, &smtp.submissions),
            ("submission", 587, &smtp.submission),
            ("imaps", public.imaps_port, &imap.imaps),
            ("imap", 143, &imap.imap),
            ("pop3s", 995, &pop3.pop3s),
        ];
        let open = services.into_iter().filter(|(_, _, listen)| !listen.is_empty());
        // RFC 8620 §2.2.
        let jmap = public.jmap && public.serves_jmap() && public.jmap_url.is_none();
        open.map(|(service, port, _)| (service, port)).chain(jmap.then_some(("jmap", 443))).collect()
    }

    /// Returns the key and the listen addresses of each listener that serves clients or other mail servers.
    pub(super) fn client_listeners(&self) -> [(&'static str, &Vec<SocketAddr>); 11] {
        [
            ("smtp.mx", &self.smtp.mx),
            ("smtp.submission", &self.smtp.submission),
            ("smtp.submissions", &self.smtp.submissions),
            ("smtp.lmtp", &self.smtp.lmtp),
            ("imap.imap", &self.imap.imap),
            ("imap.imaps", &self.imap.imaps),
            ("pop3.pop3", &self.pop3.pop3),
            ("pop3.pop3s", &self.pop3.pop3s),
            ("managesieve.listen", &self.managesieve.listen),
            ("public.https", &self.public.https),
            ("public.http", &self.public.http),
        ]
    }

    /// Returns all listen addresses, each with its setting.
    pub fn listen_addresses(&self) -> Vec<(&'static str, SocketAddr)> {
        let internal = [
            ("http.listen", &self.http.listen),
            ("http.tls_listen", &self.http.tls_listen),
            ("monitoring.listen", &self.monitoring.listen),
            ("cluster.listen", &self.cluster.listen),
        ];
        let listeners = self.client_listeners().into_iter().chain(internal);
        listeners.flat_map(|(key, addresses)| addresses.iter().map(move |address| (key, *address))).collect()
    }

    /// Returns whether message bodies are stored apart from the metadata. That is the case if the bodies are
    /// in a bucket, in a folder outside the data folder, or shared by a cluster.
    pub(super) fn has_separate_bodies(&self) -> bool {
        self.metadata.engine != MetadataEngine::Local || !self.bodies.is_within(&self.server.data)
    }

    /// Returns whether this is a node with a region, in a cluster that uses only Raft. Such regions can change
    /// their roles while they run.
    pub fn has_raft_region(&self) -> bool {
        self.cluster.region.is_some()
            && self.metadata.engine == MetadataEngine::Raft
            && self.metadata.move_to.is_none()
    }

    /// Makes `standby.bodies` the body store, and `[bodies]` the place of the standby's copy. Called while the
    /// region of `standby.bodies` is the primary region.
    pub fn use_own_bodies(&mut self) {
        if let Some(own) = &self.standby.bodies {
            let own = self.bodies.moved_to(own);
            self.standby.former_bodies = Some(std::mem::replace(&mut self.bodies, own));
            self.standby.is_promoted = true;
        }
    }

    /// Returns the settings of the body store.
    pub fn body_store(&self) -> BodyStoreConfig {
        let folder = self.bodies.bucket().is_none().then(|| self.bodies.folder(&self.server.data));
        let max_repacked_octets = self.repack.extra_octets;
        let is_separate = self.has_separate_bodies();
        let mut store = BodyStoreConfig {
            folder,
            max_repacked_octets,
            sweep_octets_per_second: self.repack.octets_per_second,
            ..self.bodies.store_config(is_separate)
        };
        if self.backup.store == BackupStore::Bodies && !is_separate && self.bodies.grace_seconds.is_none() {
            store.shortened_delay = Some(store.deletion_delay);
            store.deletion_delay = Duration::from_secs(BACKUPS_GRACE_SECONDS);
        }
        store
    }

    /// Returns the secret files in the configuration, as pairs of setting name and path.
    pub fn secret_files(&self) -> Vec<(&'static str, PathBuf)> {
        let rspamd = self.filters.learning.rspamd_password.as_ref().and_then(|source| source.file());
        let fixed = [
            ("cluster.secret_file", &self.cluster.secret_file),
            ("failover.secret_file", &self.failover.secret_file),
            ("bodies.credentials_file", &self.bodies.credentials_file),
            ("backup.credentials_file", &self.backup.credentials_file),
            ("filters.learning.rspamd_password_file", &rspamd),
            ("acme.account_key_file", &self.acme.account_key_file),
            ("acme.dns.key_file", &self.acme.dns.key_file),
        ];
        let fixed = fixed.into_iter().filter_map(|(setting, path)| Some((setting, path.clone()?)));
        let fixed =
            fixed.chain(self.dns.zone.iter().map(|zone| ("dns.zone.key_file", zone.key_file.clone())));
        let standby =
            self.standby.credentials_file().map(|path| ("standby.bodies.credentials_file", path.into()));
        let routes = self.outbound.route.iter().filter_map(|route| route.route_config().relay?.login);
        let routes =
            routes.filter_map(|login| Some(("outbound.route.password_file", login.password.file()?)));
        let directories = self.login.ldap.iter().filter_map(LdapSection::password_file);
        let directories = directories.map(|file| ("login.ldap.search_password_file", file));
        let databases = self.login.sql.iter().filter_map(SqlSection::password_file);
        let directories = directories.chain(databases.map(|file| ("login.sql.password_file", file)));
        let providers = self.login.oidc.iter().filter_map(OidcSection::secret_file);
        let directories = directories.chain(providers.map(|file| ("login.oidc.client_secret_file", file)));
        let consoles =
            self.login.oidc.iter().filter_map(|provider| provider.console()?.secret.as_ref()?.file());
        let directories = directories.chain(consoles.map(|file| ("login.oidc.console_secret_file", file)));
        fixed.chain(standby).chain(routes).chain(directories).collect()
    }

    /// Returns the files with CA certificates that a start reads, as pairs of setting name and path.
    pub fn authority_files(&self) -> Vec<(&'static str, PathBuf)> {
        let login = self.login.login_config();
        let routes = self.outbound.route.iter().map(|route| route.route_config().authority);
        let mut files = vec![
            ("bodies.authority", self.bodies.bucket().and_then(|bucket| bucket.ca_file)),
            ("push.authority", self.push.authority.clone().filter(|_| self.push.enabled)),
            ("webhooks.authority", self.webhooks.authority.clone()),
            ("import.authority", self.import.authority.clone()),
        ];
        files.extend(routes.map(|file| ("outbound.route.authority", file)));
        files.extend(login.ldap.into_iter().map(|one| ("login.ldap.authority", one.authority)));
        files.extend(login.sql.into_iter().map(|one| ("login.sql.authority", one.authority)));
        files.extend(login.identity_providers.into_iter().map(|one| ("login.oidc.authority", one.authority)));
        files.into_iter().filter_map(|(setting, file)| Some((setting, file?))).collect()
    }

    /// Returns the path of the admin API token.
    pub fn token_file(&self) -> PathBuf {
        self.http.token_file.clone().unwrap_or_else(|| self.server.data.join("admin.token"))
    }
}
