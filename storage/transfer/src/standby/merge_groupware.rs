//! Merges the calendars and address books of all accounts from a former primary region.

use sterna_storage_directory::Directory;
use sterna_storage_groupware::{GroupwareStore, MergeRules, MergedHome};
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_types::{AccountId, Error, Result, boxed};

use super::former::FormerPrimary;
use super::merge_accounts::Counterpart;

/// Applies the changes of the gap to `here`, unless this is a dry run. `directory` is that of this installation.
/// Returns what stays in the former region, and what is superseded. An error in one account is a line of that report.
/// Fails if a store is unavailable; the caller can merge mail all the same, but must keep the former data.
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
                let outcome = merge_account(former, here, rules, [old, account]).await;
                let Some(MergedHome { applied, superseded, failed }) = unless_failed(outcome, account)?
                else {
                    let object = format!("calendars and contacts of {address}");
                    unmerged
                        .push(Unmerged::mail(object, "have failed: not all changes are merged. See the log"));
                    continue;
                };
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
            Counterpart::Taken(address, cause) => {
                let object = format!("calendars and contacts of {address}");
                unmerged.push(Unmerged::mail(object, format!("wait, because {cause}")));
                continue;
            }
            Counterpart::Found(..) | Counterpart::Purged(_) => continue,
        };
        unmerged.push(Unmerged::mail(format!("calendars and contacts of {address}"), change));
    }
    for (address, old, account) in merged {
        let object = format!("calendars and contacts of {address}");
        let outcome = here.finish_merge(&former.groupware, old, account, rules).await;
        let Some(superseded) = unless_failed(outcome, account)? else {
            unmerged.push(Unmerged::change(object, "damaged here: not checked for double bookings"));
            continue;
        };
        let substitutes = here.merge_substitutes(&former.groupware, old, account).await;
        for name in unless_failed(substitutes, account)?.unwrap_or_default() {
            let change = format!("would have further readers here: the new ones are in {name}");
            unmerged.push(Unmerged::change(&object, change));
        }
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

/// Merges one account, given by its ids there and here. Waiting invitations that cannot be read count as failed, because
/// the merge of mail leaves them out.
async fn merge_account(
    former: &FormerPrimary,
    here: &GroupwareStore,
    rules: &dyn MergeRules,
    [old, account]: [AccountId; 2],
) -> Result<MergedHome> {
    let mut merged = here.merge(&former.groupware, old, account, rules).await?;
    merged.failed += u64::from(former.groupware.waiting_invitations(old).await.is_err());
    Ok(merged)
}

/// Logs an error that concerns only one account, so that the others are merged. Passes on that of a whole store.
fn unless_failed<T>(outcome: Result<T>, account: AccountId) -> Result<Option<T>> {
    match outcome {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.is_temporary() && !matches!(error, Error::Overloaded(_)) => Err(error),
        Err(error) => {
            // Meaning: the merge goes on with other accounts, and its report names this one.
            // Remedy: see `error`. The next merge tries the account again.
            tracing::error!(%account, %error, "cannot merge the calendars and contacts of an account");
            Ok(None)
        }
    }
}
