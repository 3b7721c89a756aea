//! Finds the records that the former primary region has changed, lets their store apply them, and reports the
//! rest.

use std::collections::BTreeSet;
use std::fmt::Debug;

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use super::baseline::Baseline;
use super::compared_range::ComparedRange;
use super::pairs::Pairs;
use super::unmerged::Unmerged;
use crate::Database;
use crate::table::facts::{EXISTS, Fact, Facts, digest};

/// A record that the former primary region has changed after the regions were separated.
pub struct Change {
    /// Its key.
    pub key: Bytes,
    /// Its value in the former region.
    pub former: Option<Bytes>,
    /// Its value here. It may change before it is used. For a report, it may be a [`Merger::retained`] one.
    pub here: Option<Bytes>,
    former_digests: BTreeSet<u64>,
    base_digests: BTreeSet<u64>,
    is_left_alone: bool,
}

#[boxed]
impl Change {
    /// Returns the change of a record that the former region has moved away from `key`, and that has the facts
    /// `former` there. The result has no values.
    pub async fn since(baseline: &Baseline, key: Bytes, former: &Facts) -> Result<Self> {
        let base_digests = baseline.digests(&key).await?;
        let former_digests = former.digests();
        Ok(Self { key, former: None, here: None, former_digests, base_digests, is_left_alone: false })
    }

    /// Returns whether [`Self::here`] is as it was at the promotion, or as an earlier merge has left it.
    pub fn is_left_alone(&self) -> bool {
        self.is_left_alone
    }

    /// Returns whether the record had this fact at the promotion, and has lost it in the former region. For the
    /// present value of a field, that means that only the former region has changed the field.
    pub fn removes(&self, name: &str, value: impl Debug) -> bool {
        self.removes_digest(digest(name, &value))
    }

    /// Like [`Self::removes`], for the digest of a fact.
    pub fn removes_digest(&self, digest: u64) -> bool {
        self.base_digests.contains(&digest) && !self.former_digests.contains(&digest)
    }

    /// Returns whether the record has gained this fact in the former region.
    pub fn adds(&self, name: &str, value: impl Debug) -> bool {
        let digest = digest(name, &value);
        !self.base_digests.contains(&digest) && self.former_digests.contains(&digest)
    }

    /// Returns whether the former region has deleted the record.
    pub fn is_deletion(&self) -> bool {
        self.removes(EXISTS, ())
    }

    /// Returns whether the former region has created the record.
    pub fn is_creation(&self) -> bool {
        self.adds(EXISTS, ())
    }

    /// Returns the value in the former region, or else the one here.
    pub fn value(&self) -> &[u8] {
        self.former.as_deref().or(self.here.as_deref()).unwrap_or_default()
    }

    /// Returns the names of the changed facts that differ here. A record that is gone here has none.
    fn unmerged(&self, former: &Facts, here: &Facts) -> BTreeSet<&'static str> {
        if here.list.is_empty() && !self.is_creation() {
            return BTreeSet::new();
        }
        let present = here.digests();
        let is_base = |fact: &Fact| self.base_digests.contains(&fact.digest);
        let lacking = former.list.iter().filter(|fact| !is_base(fact) && !present.contains(&fact.digest));
        let left =
            here.list.iter().filter(|fact| is_base(fact) && !self.former_digests.contains(&fact.digest));
        lacking.chain(left).filter(|fact| fact.is_reported).map(|fact| fact.name).collect()
    }

    /// Returns the baseline with the changes that are merged, so that no later merge applies them again.
    fn advanced(&self, former: &Facts, here: &Facts) -> BTreeSet<u64> {
        let present = here.digests();
        let merged = former.list.iter().filter(|fact| !fact.is_reported || present.contains(&fact.digest));
        let is_left = |digest: &u64| present.contains(digest) || self.former_digests.contains(digest);
        merged.map(|fact| fact.digest).chain(self.base_digests.iter().copied().filter(is_left)).collect()
    }
}

/// The part of a store in a merge.
#[boxed]
pub trait Merger: Sync {
    /// Applies those parts of a change that need no operator. Must be safe to repeat, also on several nodes at once.
    async fn apply(&self, change: &Change) -> Result<()>;

    /// Names the record in a report. Returns `None` if its change needs no line.
    async fn describe(&self, change: &Change) -> Result<Option<String>>;

    /// Returns whether the change is in force here, although under another key or with other octets.
    async fn has_equivalent(&self, _change: &Change) -> Result<bool> {
        Ok(false)
    }

    /// Returns the value that a record that was deleted here would have after an undelete.
    async fn retained(&self, _key: &Bytes) -> Result<Option<Bytes>> {
        Ok(None)
    }

    /// Applies changes that no record of the range shows, before those that do. Must be safe to repeat.
    async fn apply_first(&self, _baseline: &Baseline) -> Result<()> {
        Ok(())
    }

    /// Like [`Self::apply_first`], after the records.
    async fn apply_last(&self) -> Result<()> {
        Ok(())
    }
}

/// Logs and drops an error that another attempt would meet again, so that one change does not stop the merge.
pub fn unless_permanent(applied: Result<()>) -> Result<()> {
    match applied {
        Err(error) if !error.is_temporary() => {
            // Meaning: a merge leaves this change out.
            // Remedy: see `error`, and repeat the change.
            tracing::warn!(%error, "cannot apply a change of the former primary region");
            Ok(())
        }
        applied => applied,
    }
}

/// The comparison of one database with that of the former primary region.
#[derive(Clone, Copy)]
pub struct Comparison<'a> {
    /// The database of a node of the former region.
    pub former: &'a Database,
    /// The same database of this installation.
    pub here: &'a Database,
    /// Without a baseline, each difference is reported and none is applied.
    pub baseline: Option<&'a Baseline>,
    /// Whether changes are applied, and not only reported.
    pub applies: bool,
}

#[boxed]
impl Comparison<'_> {
    /// Merges a range, and returns what stays unmerged.
    pub async fn run(&self, range: ComparedRange, merger: &dyn Merger) -> Result<Vec<Unmerged>> {
        let applied = self.baseline.filter(|_| self.applies);
        if let Some(baseline) = applied {
            unless_permanent(merger.apply_first(baseline).await)?;
        }
        let mut former = Pairs::new(self.former, range.range());
        let mut here = Pairs::new(self.here, range.range());
        let mut unmerged = Vec::new();
        loop {
            let next = [former.peek().await?, here.peek().await?];
            let Some(key) = next.into_iter().flatten().min() else { break };
            let value = former.take(&key);
            let present = here.take(&key);
            if value != present
                && range.facts(&key, value.as_ref()).digests()
                    != range.facts(&key, present.as_ref()).digests()
            {
                unmerged.extend(self.merge_record(range, merger, key, value).await?);
            }
        }
        if applied.is_some() {
            unless_permanent(merger.apply_last().await)?;
        }
        Ok(unmerged)
    }

    async fn merge_record(
        &self,
        range: ComparedRange,
        merger: &dyn Merger,
        key: Bytes,
        value: Option<Bytes>,
    ) -> Result<Option<Unmerged>> {
        // The merge of an earlier record may have changed this one.
        let present = self.here.begin().get_snapshot(&key).await?;
        let former = range.facts(&key, value.as_ref());
        let here = range.facts(&key, present.as_ref());
        let identity = former.identity.as_ref().or(here.identity.as_ref()).unwrap_or(&key).clone();
        let base_digests = match self.baseline {
            Some(baseline) => baseline.digests(&identity).await?,
            None => here.digests(),
        };
        let former_digests = former.digests();
        if former_digests == base_digests {
            return Ok(None);
        }
        let is_left_alone = here.digests() == base_digests;
        let mut change =
            Change { key, former: value, here: present, former_digests, base_digests, is_left_alone };
        let applied = self.baseline.filter(|_| self.applies);
        if applied.is_some() {
            unless_permanent(merger.apply(&change).await)?;
            change.here = self.here.begin().get_snapshot(&change.key).await?;
        }
        if change.here.is_none() && change.former.is_some() && !change.is_creation() {
            change.here = merger.retained(&change.key).await?;
        }
        let here = match merger.has_equivalent(&change).await {
            Ok(true) => former.clone(),
            Err(error) if error.is_temporary() => return Err(error),
            Ok(false) | Err(_) => range.facts(&change.key, change.here.as_ref()),
        };
        if let Some(baseline) = applied {
            baseline.advance(&identity, &change.advanced(&former, &here)).await?;
        }
        let names = change.unmerged(&former, &here);
        if names.is_empty() {
            return Ok(None);
        }
        let object = match merger.describe(&change).await {
            Err(error) if error.is_temporary() => return Err(error),
            described => described.unwrap_or_else(|_| Some(format!("record {}", change.key.escape_ascii()))),
        };
        let fields = Vec::from_iter(names.iter().copied()).join(", ");
        let text = match (names.contains(EXISTS), change.is_creation(), self.baseline.is_some()) {
            (true, true, true) => "created".to_owned(),
            (true, false, true) => "deleted".to_owned(),
            (false, _, true) => format!("changed: {fields}"),
            (true, true, false) => "exists only in the former region".to_owned(),
            (true, false, false) => "exists only here".to_owned(),
            (false, _, false) => format!("differs: {fields}"),
        };
        Ok(object.map(|object| Unmerged::change(object, text)))
    }
}
