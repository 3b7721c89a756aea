//! The configuration: a typed value, fully checked before any port is bound. Each error names its setting and
//! line. `sterna.example.toml` in this package documents every setting.
//!
//! Reading order: `settings` (the whole file), `sections`, `tls`, `acme`, `proxy_protocol`, `public`,
//! `outbound_route`, `bucket`, `bodies`, `standby`, `failover`, `backup`, `scrub`, `search`, `sendmail`, `sharing`, `push`,
//! `reports`, `dkim`, `doctor`, `ldap`, `sql`, `oidc`, `opentelemetry`, `audit` and `trace` (the modules from `sections` to
//! `trace` define the sections of the file), `toml_text` and `load` (read a file), `environment` (variables
//! that replace settings), `validate` (ranges, combinations, warnings), `trial` (what a trial copy ignores),
//! `dependent` (settings without effect), `error`, `right_form` (how to write a value), `catalogue` (where a
//! setting can be set), `cluster_values`, `layers` (file over cluster) and `live` (changes while a node runs).

mod acme;
mod audit;
mod backup;
mod bodies;
mod bucket;
mod cluster_values;
mod dependent;
mod dkim;
mod doctor;
mod environment;
mod error;
mod failover;
mod import;
mod layers;
mod ldap;
mod ldap_sync;
mod live;
mod load;
mod metadata;
mod oidc;
mod opentelemetry;
mod outbound_route;
mod proxy_protocol;
mod public;
mod push;
mod repack;
mod reports;
mod retention;
mod right_form;
mod scim;
mod scrub;
mod search;
mod sections;
mod sendmail;
mod settings;
mod shared_credentials;
mod sharing;
mod sql;
mod standby;
#[cfg(test)]
mod tests;
mod tls;
mod trace;
mod validate;
mod webhooks;

pub mod body_storage;
pub mod catalogue;
pub mod cluster_key;
pub mod data_folder;
pub mod mail_servers;
pub mod toml_text;
pub mod trial;

pub use acme::{AcmeDnsSection, AcmeDomain, AcmeSection, CertificateName, ChallengeKind};
pub use audit::AuditSection;
pub use backup::{BackupLocation, BackupSection, BackupStore};
pub use bodies::{BodiesSection, StoreKind};
pub use bucket::CredentialsSource;
pub use cluster_values::{ClusterValues, SEALED, flatten};
pub use dkim::{DkimSection, ZoneSection};
pub use doctor::DoctorSection;
pub use error::{ConfigError, ConfigErrors};
pub use failover::FailoverSection;
pub use import::ImportSection;
pub use ldap::LdapSection;
pub use ldap_sync::{LdapSource, LdapSyncSection};
pub use live::{Commit, LiveConfig};
pub use metadata::{MetadataEngine, MetadataSection, NO_FOUNDATIONDB};
pub use oidc::OidcSection;
pub use opentelemetry::OpenTelemetrySection;
pub use outbound_route::RouteSection;
pub use proxy_protocol::ProxyProtocolSection;
pub use public::PublicSection;
pub use push::PushSection;
pub use repack::RepackSection;
pub use reports::ReportsSection;
pub use retention::RetentionSection;
pub use right_form::typed_value;
pub use scim::ScimSection;
pub use scrub::ScrubSection;
pub use search::SearchSection;
pub use sections::{
    ClusterSection, DnsSection, HttpSection, ImapSection, LimitsSection, LogFormat, LogSection, LoginSection,
    ManageSieveSection, MonitoringSection, OutboundSection, Pop3Section, QueueSection, ServerSection,
    SmtpSection,
};
pub use sendmail::SendmailSection;
pub use settings::Config;
pub use sharing::SharingSection;
pub use sql::SqlSection;
pub use standby::StandbySection;
pub use tls::{DomainCertificate, TlsSection};
pub use trace::TraceSection;
pub use webhooks::WebhooksSection;
