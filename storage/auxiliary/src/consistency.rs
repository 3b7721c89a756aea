//! Compares the periods of the trace and the backlogs of webhooks with what they list; see
//! [`sterna_storage_kv::consistency`].

use std::collections::BTreeMap;

use sterna_storage_kv::consistency::{Fault, Inspection, Scan};
use sterna_storage_kv::table::Counter;
use sterna_storage_types::{Result, boxed};

use crate::trace::log::{AUDIT, Log, TRACE};
use crate::webhooks::tables::{Counted, DUE_WEBHOOKS, WEBHOOK_COUNTERS, WEBHOOK_EVENTS};

/// Inspects the tables of this crate.
#[boxed]
pub async fn inspect(mail: &mut Inspection<'_>) -> Result<()> {
    inspect_periods(mail, &TRACE).await?;
    inspect_periods(mail, &AUDIT).await?;
    inspect_backlogs(mail).await
}

/// A period that is not listed would never expire. Its size is only an estimate, so it is not compared.
async fn inspect_periods(mail: &mut Inspection<'_>, log: &'static Log) -> Result<()> {
    for table in [log.steps.schema(), log.terms.schema()] {
        let mut rest = table.range();
        while let Some((key, _)) = mail.first(rest.clone()).await? {
            let Some(period) = key[table.prefix.len()..].first_chunk().copied().map(u32::from_be_bytes)
            else {
                break;
            };
            let ranges = [log.steps.of(period).range(), log.terms.of(period).range()];
            rest.begin = ranges[usize::from(table.name == log.terms.schema().name)].end.clone();
            if mail.has(&log.periods.key(period)).await? {
                continue;
            }
            let mut octets = 0;
            for range in ranges {
                let mut pairs = Scan::new(None, range);
                while let Some((key, value)) = pairs.next(mail).await? {
                    octets += (key.len() + value.len()) as u64;
                }
            }
            let now = Counter(mail.now().await?.as_millis().max(0).cast_unsigned());
            mail.replace(log.periods.at(period), &now, Fault::Missing, None);
            mail.set(log.sizes.at(period), &Counter(octets));
        }
    }
    Ok(())
}

async fn inspect_backlogs(mail: &mut Inspection<'_>) -> Result<()> {
    let mut backlogs = BTreeMap::<_, (u64, u64)>::new();
    let mut counters = WEBHOOK_COUNTERS.rows();
    while let Some((_, (webhook, _), _)) = counters.next(mail).await? {
        backlogs.entry(webhook).or_default();
    }
    let mut events = WEBHOOK_EVENTS.scan();
    while let Some((key, value)) = events.next(mail).await? {
        let (count, octets) = backlogs.entry(WEBHOOK_EVENTS.parse(&key)?.0).or_default();
        *count += 1;
        *octets += value.len() as u64;
    }
    for (webhook, (count, octets)) in backlogs {
        mail.require_count(WEBHOOK_COUNTERS.key(webhook, Counted::Events), count).await?;
        mail.require_count(WEBHOOK_COUNTERS.key(webhook, Counted::Octets), octets).await?;
        if count > 0 && !mail.has(&DUE_WEBHOOKS.key(webhook)).await? {
            mail.replace(DUE_WEBHOOKS.at(webhook), &Counter(0), Fault::Missing, None);
        }
    }
    Ok(())
}
