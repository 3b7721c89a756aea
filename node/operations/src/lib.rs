//! Services that keep an installation in order: certificates, DKIM keys and other DNS records, checks, scheduled
//! backups, webhooks, the audit log, the rules for changing domains, and the documents by which mail programs and
//! other servers find their settings.

pub mod acme;
pub mod audit_log;
pub mod audited_acts;
pub mod backups;
pub mod client_setup;
pub mod dkim;
pub mod dns_advice;
pub mod doctor;
pub mod domain_rules;
pub mod folder_access;
pub mod forwardings;
pub mod guarded_client;
pub mod host_records;
pub mod hsts;
pub mod issued;
pub mod log_views;
mod published;
pub mod tls_policy;
pub mod webhooks;
pub mod zone;
