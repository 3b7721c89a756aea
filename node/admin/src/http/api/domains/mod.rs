//! What belongs to a domain: logo, keys, DNS records, scripts, reports and settings.

pub(in crate::http) mod brand;
pub(in crate::http) mod dkim;
pub(in crate::http) mod dns_publish;
pub(in crate::http) mod dns_records;
pub(in crate::http) mod domain_alias;
pub(in crate::http) mod domain_summary;
pub(in crate::http) mod relay_recipients;
pub(in crate::http) mod report;
pub(in crate::http) mod scripts;
pub(in crate::http) mod settings;
