//! Merges the calendars and address books of all accounts from a former primary region.

use sterna_storage_directory::Directory;
use sterna_storage_groupware::{GroupwareStore, MergeRules, MergedHome};
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_types::{Error, Result, boxed};

use super::former::FormerPrimary;
use super::merge_accounts::Counterpart;

/// Applies the changes of the gap to `here`, unless this is a dry run. `directory` is that of this installation.
/// Returns what stays in the former region, and what is superseded.
/// The changes of an account that is purged here are dropped with it.
#[boxed]
pub async fn merge_groupware(
    former: &FormerPrimary,
    here: &GroupwareStore,
    directory: &Directory,
    rules: &dyn MergeRules,
    is_dry_run: bool,
) -> Result<Vec<Unmerged>> {
    let mut unmerged = Vec::new();
    let mut merged = Vec::new();
    for (old, domain) in former.mail.retained_accounts().await? {
        if !former.groupware.has_data(old).await? {
            continue;
        }
        let (address, change) = match Counterpart::find(former, here.mail(), directory, old, domain).await? {
            Counterpart::Found(address, account, _) if !is_dry_run => {
                let MergedHome { applied, superseded, failed } =
                    here.merge(&former.groupware, old, account, rules).await?;
                merged.push((address.clone(), old, account));
                if applied + superseded > 0 {
                    tracing::info!(account = %address, applied, superseded, "calendars and contacts merged");
                }
                if failed == 0 {
                    continue;
                }
                (address, "are damaged in the former region: not all changes are merged")
            }
            Counterpart::Missing(address) => (address, "wait for their account. Create the account"),
            Counterpart::Found(..) | Counterpart::Purged(_) => continue,
        };
        unmerged.push(Unmerged::mail(format!("calendars and contacts of {address}"), change));
    }
    for (address, old, account) in merged {
        let object = format!("calendars and contacts of {address}");
        let superseded = match here.finish_merge(&former.groupware, old, account, rules).await {
            // Damage in one room must keep neither other accounts nor mail from being merged.
            Err(Error::Corrupt(_)) => {
                unmerged.push(Unmerged::change(object, "damaged here: not checked for double bookings"));
                continue;
            }
            superseded => superseded?,
        };
        if superseded > 0 {
            let change = match rules.is_room(account).await? {
                true => format!("{superseded} declined or superseded: both regions have booked the room"),
                false => format!(
                    "{superseded} superseded: both regions have changed them. The other versions are kept"
                ),
            };
            unmerged.push(Unmerged::change(object, change));
        }
    }
    Ok(unmerged)
}
