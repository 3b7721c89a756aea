//! The worker that erases the objects that a data loss has left.

use std::time::Duration;

use sterna_node_cluster::stores::Stores;
use sterna_node_operations::backups::BackupService;
use sterna_node_operations::doctor::are_orphans_announced;
use sterna_storage_auxiliary::doctor::DoctorStore;
use sterna_storage_bodies::HeldMail;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, Worker};
use sterna_storage_types::{Result, boxed};

/// Interval at which a node checks for a new data loss, and whether the orphans are due or gone.
const SEARCH_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Returns the worker. Only the primary region may run it.
pub(crate) fn worker(stores: Stores, backups: Option<BackupService>) -> Worker {
    Worker::calling("orphan_search", SEARCH_INTERVAL, (stores, backups), |state, shards| {
        Box::pin(async move {
            let (stores, backups) = &*state;
            if !shards.owned().contains(Shard::of_job("orphan_search")) {
                return Ok(Outcome::CAUGHT_UP);
            }
            let doctor = DoctorStore::new(stores.mail_db.clone());
            let is_announced = are_orphans_announced(&doctor, &stores.directory).await?;
            if stores.bodies.search_orphans(is_announced).await? {
                let held = held_mail(stores, backups.as_ref()).await?;
                stores.bodies.erase_orphans(&held).await?;
            }
            Ok(Outcome::CAUGHT_UP)
        })
    })
    .on_duty(Duty::Scrub)
    .in_background()
    .waiting_first()
    .on_failure(FailureLog::Debug("cannot look for orphans, will be retried"))
}

/// Collects the holds of the directory, and those that only the backup target knows.
#[boxed]
async fn held_mail(stores: &Stores, backups: Option<&BackupService>) -> Result<HeldMail> {
    let mut accounts = match backups {
        Some(backups) => backups.listed_holds().await?,
        None => Vec::new(),
    };
    for id in stores.directory.held_accounts().await? {
        accounts.push((id, stores.directory.account(id).await?.map(|account| account.domain)));
    }
    let mut held = HeldMail::default();
    for (account, domain) in accounts {
        held.accounts.insert(account);
        if let Some(domain) = domain
            && held.domains.insert(domain)
        {
            let company = stores.directory.company_domains(domain).await?;
            held.domains.extend(company.iter().map(|domain| domain.id));
        }
    }
    Ok(held)
}
