//! Goes through the changes of a former primary region in their order. The commit that applies one also records its
//! number, so a merge can be repeated, also with the data of another former node.

use std::collections::HashMap;

use sterna_storage_kv::{PageOptions, Pager, Transaction};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use super::apply::{Separation, Verdict};
use super::gap;
use crate::home::Home;
use crate::store::GroupwareStore;
use crate::tables::OBJECT_VERSIONS;

/// The numbers of changes in the merge of an account's collections.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MergedHome {
    /// In force now.
    pub applied: u64,
    /// Not in force, because this installation has a later change. The objects among them are in the history.
    pub superseded: u64,
    /// Left out, because the first of them is damaged in the former region.
    pub failed: u64,
}

/// How far the log of a former region is known here.
struct Position {
    /// The id of the former region's era.
    era: u64,
    /// The last change that both regions have.
    base: u64,
    /// The last change that is merged.
    merged: u64,
    /// The former region's last change.
    last: u64,
}

impl Home<'_> {
    fn merged_through(&self, era: u64) -> u64 {
        self.record.merged.iter().find(|(id, _)| *id == era).map_or(0, |(_, sequence)| *sequence)
    }
}

#[boxed]
impl GroupwareStore {
    /// Applies the changes of the account `old` in a former primary region to `account`, which may be closed. Quotas are
    /// ignored. Only what the former region had yet to send is sent. Damage is counted and is no error, so that it
    /// keeps neither other accounts nor mail from being merged.
    pub async fn merge(&self, former: &Self, old: AccountId, account: AccountId) -> Result<MergedHome> {
        match self.merge_changes(former, old, account).await {
            Err(Error::Corrupt(_)) => Ok(MergedHome { failed: 1, ..MergedHome::default() }),
            merged => merged,
        }
    }

    async fn merge_changes(&self, former: &Self, old: AccountId, account: AccountId) -> Result<MergedHome> {
        let Position { era, base, merged, last } = self.position(former, old, account).await?;
        let mut totals = MergedHome::default();
        if last <= merged {
            return Ok(totals);
        }
        let separation = self.separation(account, base).await?;
        let places = gap::list(former, old, merged).await?;
        let mut left = places.len() as u64;
        for (sequence, place) in places {
            let change = match former.open(&mut former.begin(), old).await?.change_at(place).await {
                // The position stays, so that the data of another node can bring the rest.
                Err(Error::Corrupt(_)) => return Ok(MergedHome { failed: left, ..totals }),
                change => change?,
            };
            left -= 1;
            let edit = self.edit();
            let apply = async |tx: &mut Transaction| {
                let mut home = edit.open_retained(tx, account).await?;
                if home.merged_through(era) >= sequence {
                    return Ok(Verdict::Internal);
                }
                let verdict = home.apply(&separation, &change).await?;
                home.home.record.merged.retain(|(id, _)| *id != era);
                home.home.record.merged.push((era, sequence));
                home.save();
                Ok(verdict)
            };
            let verdict = edit.run(apply).await?;
            totals.applied += u64::from(verdict == Verdict::Applied);
            totals.superseded += u64::from(verdict == Verdict::Superseded);
        }
        Ok(totals)
    }

    async fn position(&self, former: &Self, old: AccountId, account: AccountId) -> Result<Position> {
        let mut tx = former.begin();
        let source = former.open(&mut tx, old).await?;
        let era = source.era();
        let last = source.record.sequence;
        let mut tx = self.begin();
        let home = self.open(&mut tx, account).await?;
        let next = home.record.eras.iter().find(|own| own.losses > era.losses);
        let next = next.ok_or(Error::Invalid("no promotion is recorded".into()))?;
        let base = if account == old { next.base } else { 0 };
        Ok(Position { era: era.id, base, merged: base.max(home.merged_through(era.id)), last })
    }

    async fn separation(&self, account: AccountId, base: u64) -> Result<Separation> {
        let mut deleted = HashMap::new();
        let mut pager = Pager::new(OBJECT_VERSIONS.of(account).after(Some(base)), PageOptions::pairs(1_000));
        while let Some(pairs) = pager.next(self.mail.database()).await? {
            let versions = OBJECT_VERSIONS.values(&pairs)?.into_iter().filter(|version| version.is_deleted);
            deleted.extend(versions.map(|version| (version.object, version.ended)));
        }
        Ok(Separation { base, deleted })
    }
}
