//! Compares the submissions of an account with their pieces, totals and log; see [`sterna_storage_kv::consistency`].

use sterna_storage_kv::consistency::{Fault, Inspection};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Result};

use super::records::{
    DELIVERY_STATUSES, ENVELOPES, LogPosition, SUBMISSION_CHANGES, SUBMISSION_TOTALS, SUBMISSIONS, Statuses,
    Totals, pieces,
};

pub(crate) async fn inspect_account(mail: &mut Inspection<'_>, account: AccountId) -> Result<()> {
    let findings = mail.findings();
    let stored = mail.get(SUBMISSION_TOTALS.at(account)).await?.unwrap_or_default();
    let mut totals = Totals::default();
    let mut submissions = SUBMISSIONS.rows_in(SUBMISSIONS.of(account).range());
    while let Some((key, (_, id), record)) = submissions.next(mail).await? {
        let mut statuses = Vec::new();
        let mut stored = DELIVERY_STATUSES.scan_in(pieces(&DELIVERY_STATUSES, account, id));
        while let Some((_, piece)) = stored.next(mail).await? {
            statuses.extend_from_slice(&piece);
        }
        if Statuses::decode(&statuses).is_ok() && mail.has(&ENVELOPES.key(account, id, 0)).await? {
            totals.count += 1;
            totals.octets += record.octets;
        } else {
            mail.lose(key);
        }
    }
    for table in [&ENVELOPES, &DELIVERY_STATUSES] {
        let mut rows = table.rows_in(table.of(account).range());
        while let Some((key, (_, id, _), _)) = rows.next(mail).await? {
            if !mail.has(&SUBMISSIONS.key(account, id)).await? {
                mail.remove(key, None);
            }
        }
    }
    let mut last: Option<LogPosition> = None;
    let mut has_gap = false;
    let mut log = SUBMISSION_CHANGES.rows_in(SUBMISSION_CHANGES.of(account).range());
    while let Some((_, _, change)) = log.next(mail).await? {
        has_gap |= last.is_some_and(|last| last.sequence + 1 != change.position.sequence);
        last = Some(change.position);
    }
    let is_sound = (stored.count, stored.octets) == (totals.count, totals.octets)
        && last.is_none_or(|last| last == stored.end)
        && !has_gap
        && mail.findings() == findings;
    if !is_sound {
        // No client knows this position, so each reads the list again.
        let sequence = stored.end.sequence.max(last.unwrap_or_default().sequence) + 1;
        totals.end = LogPosition { sequence, tag: rand::random() };
        mail.replace(SUBMISSION_TOTALS.at(account), &totals, Fault::Wrong, None);
        mail.clear_range(SUBMISSION_CHANGES.of(account).range()).await?;
    }
    Ok(())
}
