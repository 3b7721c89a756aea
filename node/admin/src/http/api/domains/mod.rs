//! What belongs to a domain: logo, keys, DNS records, scripts, reports and settings.

pub(crate) mod brand;
pub(crate) mod deletion;
pub(crate) mod dkim;
pub(crate) mod dns_publish;
pub(crate) mod dns_records;
pub(crate) mod domain_alias;
pub(crate) mod domain_summary;
pub(crate) mod relay_recipients;
pub(crate) mod report;
pub(crate) mod scripts;
pub(crate) mod settings;
