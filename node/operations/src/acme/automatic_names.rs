//! The names that get certificates without being listed in `[acme]`: those at which a domain serves pages by HTTPS,
//! and the name for mail programs. Each has a certificate of its own, so that one that fails holds up no other.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use sterna_node_config::Config;
use sterna_storage_auxiliary::certificates::IssuedCertificate;
use tokio::sync::Notify;

/// Maximum certificates for the automatic names of autoconfig, autodiscover and MTA-STS. A handshake may
/// compare the requested name with each.
///
/// Past the limit: further names get no certificate unless `[acme]` lists them. The doctor warns.
pub(super) const ACME_AUTOMATIC_NAMES: usize = 300;
/// First labels of the names at which a domain serves pages.
pub(super) const PAGE_LABELS: [&str; 3] = ["autoconfig", "autodiscover", "mta-sts"];

/// Returns whether the name is one at which a domain serves pages.
pub(super) fn is_page(name: &str) -> bool {
    name.split_once('.').is_some_and(|(label, _)| PAGE_LABELS.contains(&label))
}

/// Distinguishes automatic names from others.
#[derive(Default)]
pub(super) struct AutomaticNames {
    /// Whether the server has a public HTTPS port.
    pub(super) serves_pages: bool,
    /// `public.host_name`
    pub(super) client_host: Option<String>,
    /// The names in the configured certificates.
    listed: BTreeSet<String>,
}

impl AutomaticNames {
    pub(super) fn of(config: &Config) -> Self {
        if !config.acme.automatic_names {
            return Self::default();
        }
        Self {
            serves_pages: !config.public.https.is_empty(),
            client_host: config.public.host_name.as_ref().map(ToString::to_string),
            listed: config.acme.certificates(&config.public_names()).into_iter().flatten().collect(),
        }
    }

    /// Returns whether the name is automatic, provided that its domain exists.
    pub(super) fn includes(&self, name: &str) -> bool {
        let is_used = (self.serves_pages && is_page(name)) || self.client_host.as_deref() == Some(name);
        is_used && !self.listed.contains(name)
    }

    /// Returns whether a configured certificate covers the name by a wildcard, or will once it is issued.
    pub(super) fn has_wildcard(&self, name: &str) -> bool {
        name.split_once('.').is_some_and(|(_, parent)| self.listed.contains(&format!("*.{parent}")))
    }

    /// Returns whether a certificate is that of an automatic name.
    pub(super) fn owns(&self, certificate: &IssuedCertificate) -> bool {
        matches!(&certificate.names[..], [name] if self.includes(name))
    }
}

/// What must happen to the certificate of an automatic name.
pub(super) struct NameTask {
    /// The chain that was stored when the task was made. If it has changed, another node has done the task.
    pub(super) chain: Option<String>,
    /// Whether to order a certificate. If not, the stored one is deleted.
    pub(super) is_needed: bool,
    /// Whether to retry a failed order without waiting for its backoff.
    pub(super) is_asked: bool,
}

/// The tasks that wait on this node. A task that is lost is found again.
#[derive(Default)]
pub(super) struct NameTasks {
    waiting: Mutex<BTreeMap<String, NameTask>>,
    /// Notified for each new task.
    pub(super) added: Notify,
}

impl NameTasks {
    pub(super) fn add(&self, name: String, task: NameTask) {
        self.waiting.lock().insert(name, task);
        self.added.notify_one();
    }

    pub(super) fn take(&self) -> Option<(String, NameTask)> {
        self.waiting.lock().pop_first()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn automatic_names_need_https_and_no_listing() {
        let names = ["autoconfig.a.example", "mta-sts.a.example", "imap.a.example", "www.a.example"];
        let included = |public: &str, acme: &str| {
            let config = Config::parse(&format!("[public]\n{public}\n[acme]\nenabled = true\n{acme}"));
            let automatic = AutomaticNames::of(&config.expect("valid"));
            names.map(|name| automatic.includes(name))
        };
        let https = "https = [\"[::]:443\"]";
        assert_eq!(included(https, ""), [true, true, false, false]);
        assert_eq!(included("host_name = \"imap.a.example\"", ""), [false, false, true, false]);
        assert_eq!(included(https, "names = [\"autoconfig.a.example\"]"), [false, true, false, false]);
        assert_eq!(included(https, "automatic_names = false"), [false; 4]);
    }

    #[test]
    fn listed_wildcard_covers_one_label() {
        let automatic = AutomaticNames { listed: ["*.a.example".to_owned()].into(), ..Default::default() };
        assert!(automatic.has_wildcard("autoconfig.a.example"));
        assert!(!automatic.has_wildcard("autoconfig.b.a.example"));
    }
}
