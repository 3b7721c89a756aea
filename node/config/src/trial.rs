//! A trial copy: an installation that `sterna backup restore --all --trial` has restored beside its original. A file
//! in the data folder marks it, so that it stays harmless with the original's configuration.

use std::io;
use std::path::Path;

use sterna_gateway_checks::filters::FiltersConfig;

use super::bodies::BodiesSection;
use super::data_folder;
use super::failover::FailoverSection;
use super::ldap::LdapSection;
use super::metadata::MetadataSection;
use super::sections::ClusterSection;
use super::settings::Config;
use super::standby::StandbySection;

/// Name of the mark in the data folder.
const MARK: &str = "trial";

/// Tells the operator what a trial copy is.
pub const NOTICE: &str = "this is a trial copy from a backup: it sends no mail, makes no backups, and runs as a \
                          single server with the bodies in its data folder";

/// Returns whether a data folder belongs to a trial copy. A caller that may not read the folder cannot run
/// anything in it.
pub fn is_marked(data: &Path) -> io::Result<bool> {
    match data.join(MARK).try_exists() {
        Err(error)
            if matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::NotADirectory) =>
        {
            Ok(false)
        }
        exists => exists,
    }
}

/// Marks a data folder durably, and creates it if necessary.
pub fn mark(data: &Path) -> io::Result<()> {
    data_folder::make_folder(data)?;
    data_folder::create(&data.join(MARK), format!("{NOTICE}\n").as_bytes())
}

impl Config {
    /// Removes all settings that would change something outside the data folder. Mail, `sendmail`, webhooks and
    /// imports have no such setting, and check [`Config::is_trial`].
    pub fn confine_to_trial(&mut self) {
        // Every section is named, so that a new one needs a decision.
        let Self {
            is_trial,
            metadata,
            cluster,
            standby,
            failover,
            bodies,
            backup,
            acme,
            dns,
            push,
            reports,
            doctor,
            scrub,
            repack,
            filters,
            monitoring,
            login,
            server: _,
            log: _,
            tls: _,
            smtp: _,
            sendmail: _,
            imap: _,
            pop3: _,
            managesieve: _,
            public: _,
            scim: _,
            import: _,
            webhooks: _,
            proxy_protocol: _,
            http: _,
            dkim: _,
            policy: _,
            outbound: _,
            queue: _,
            trace: _,
            sharing: _,
            audit: _,
            search: _,
            retention: _,
            limits: _,
        } = self;
        *is_trial = true;
        *metadata = MetadataSection::default();
        *cluster = ClusterSection::default();
        *standby = StandbySection::default();
        *failover = FailoverSection::default();
        backup.original_bodies.get_or_insert_with(|| Box::new(bodies.clone()));
        *bodies = bodies.moved_to(&BodiesSection::default());
        backup.is_read_only = true;
        backup.interval_seconds = 0;
        acme.enabled = false;
        dns.zone.clear();
        push.enabled = false;
        reports.send = false;
        scrub.backups = false;
        repack.automatic = Some(false);
        doctor.daily = false;
        doctor.outbound_domain = None;
        // Filters learn from what they scan, and milters may archive it.
        *filters = FiltersConfig::default();
        monitoring.opentelemetry = None;
        login.ldap.iter_mut().for_each(LdapSection::stop_sync);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trial_keeps_no_setting_that_writes_elsewhere() {
        let kept = "[server]\nhost_name = \"mx.example.org\"\n[queue]\nentries = 7\n";
        let removed = r#"
            [metadata]
            engine = "raft"
            [cluster]
            listen = ["192.0.2.1:8426"]
            address = "192.0.2.1:8426"
            region = "north"
            standby = true
            [bodies]
            folder = "/mnt/south"
            [standby]
            bodies = { folder = "/mnt/north" }
            [failover]
            witness = "192.0.2.2:8428"
            secret_file = "/secret"
            [dns]
            zone = [{ names = ["example.org"], server = "192.0.2.53:53", key_file = "/key" }]
            [reports]
            send = true
            [filters]
            learning = { spamd = "192.0.2.3:783" }
            [monitoring]
            opentelemetry = { endpoint = "http://192.0.2.4:4318" }
        "#;
        let [mut plain, mut full] =
            [kept.to_owned(), format!("{kept}{removed}")].map(|text| Config::parse(&text).expect("valid"));
        full.acme.enabled = true;
        plain.confine_to_trial();
        full.confine_to_trial();
        // The copy only reads there.
        assert_ne!(full.backup.original_bodies.take(), plain.backup.original_bodies.take());
        assert_eq!(full, plain);
        assert_eq!(full.queue.entries, 7);
        assert!(!full.push.enabled && !full.acme.enabled && !full.reports.send && full.dns.zone.is_empty());
    }
}
