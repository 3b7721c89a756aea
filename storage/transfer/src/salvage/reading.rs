//! The first step of a salvage: reads the damaged store and its backup. It shows what is in doubt before anything is
//! copied.

use std::path::Path;

use sterna_storage_kv::lsm::salvage::{Doubt, Found, Remains};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::table::Schema;
use sterna_storage_types::calendar::{DateTime, Day};
use sterna_storage_types::{BodyId, Error, Result, Timestamp, boxed};

use super::copy::backed_up;
use super::losses::Loss;
use super::tables::KnownTables;
use super::tally::LossKind;
use crate::backup::{BackedUpState, BackupTarget};
use crate::migrate::InstallationDatabases;

/// What a salvage has taken from the backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupUse {
    /// Nothing: there is no backup, or it has nothing that is lost.
    Nothing,
    /// Nothing, because the newest one is not known to be an earlier state of this store.
    Unrelated,
    /// Some of the backup of this time, before damage in it has ended that.
    Damaged(Timestamp),
    /// What the backup of this time has.
    Filled(Timestamp),
}

impl BackupUse {
    /// Returns the time of the backup that was used, in the form of RFC 3339.
    pub fn time(self) -> Option<String> {
        match self {
            Self::Nothing | Self::Unrelated => None,
            Self::Damaged(at) | Self::Filled(at) => Some(format_time(at)),
        }
    }
}

/// What is left of a store, with its gaps filled from the newest backup.
pub struct Reading {
    pub(super) remains: Remains,
    /// The newest backup, if it fits the store.
    pub(super) state: Option<BackedUpState>,
    pub(super) backup: BackupUse,
    /// The losses that may concern any key.
    pub(super) general_losses: Vec<Loss>,
    /// Why a withdrawal of access may be lost that no single account or credential can be blamed for. The operator
    /// must then make an [`AccessChoice`](super::AccessChoice).
    pub access_doubts: Vec<String>,
}

#[boxed]
impl Reading {
    /// Reads the store in the folder `store`, which the caller has locked, and blocks its thread meanwhile. `scratch`
    /// becomes a folder with temporary files, which the caller deletes.
    pub async fn new(store: &Path, scratch: &Path, backups: Option<&BackupTarget>) -> Result<Self> {
        let mut remains = Remains::read(store, scratch)?;
        let (state, backup) = fill(&mut remains, backups).await?;
        remains.finish()?;
        let tables = KnownTables::new();
        let backed_up_at =
            state.as_ref().map(|state| state.at).filter(|at| backup != BackupUse::Damaged(*at));
        let general_losses = general_losses(&remains, &tables, backed_up_at)?;
        let access_doubts = access_doubts(&remains, &tables, &general_losses)?;
        Ok(Self { remains, state, backup, general_losses, access_doubts })
    }
}

/// Fills the gaps from the newest backup. Returns that, unless it does not fit the store.
async fn fill(
    remains: &mut Remains,
    backups: Option<&BackupTarget>,
) -> Result<(Option<BackedUpState>, BackupUse)> {
    let Some(target) = backups else { return Ok((None, BackupUse::Nothing)) };
    let Some(state) = target.newest_state().await? else { return Ok((None, BackupUse::Nothing)) };
    let InstallationDatabases { mail, config } = &state.databases;
    match remains.had_state(mail, state.version).await {
        Ok(true) => {}
        Ok(false) | Err(Error::Corrupt(_) | Error::NotFound(_)) => return Ok((None, BackupUse::Unrelated)),
        Err(error) => return Err(error),
    }
    let part =
        |(range, role)| (range, if role == DatabaseRole::Mail { mail.clone() } else { config.clone() });
    let parts: Vec<_> = backed_up().into_iter().map(part).collect();
    let used = match remains.fill(&parts, state.version).await {
        Ok(true) => BackupUse::Filled(state.at),
        Ok(false) => BackupUse::Nothing,
        Err(Error::Corrupt(_) | Error::NotFound(_)) => BackupUse::Damaged(state.at),
        Err(error) => return Err(error),
    };
    Ok((Some(state), used))
}

fn general_losses(
    remains: &Remains,
    tables: &KnownTables,
    backed_up_at: Option<Timestamp>,
) -> Result<Vec<Loss>> {
    let gaps = remains.gaps();
    let mut losses = Vec::new();
    let mut add_since = |kind, cause: &str, lost: u64| {
        let since = match last_arrival(remains, tables, lost)?.max(backed_up_at) {
            Some(at) => format!("after {}", format_time(at)),
            None => "of any time".into(),
        };
        losses.push(Loss::general(kind, format!("{cause}, so mail and changes {since} may be missing")));
        Ok::<_, Error>(())
    };
    if let Some(lost) = gaps.first_lost_commit() {
        add_since(LossKind::Commits, "commits are lost", lost)?;
    }
    if gaps.may_lack_end() {
        add_since(LossKind::Unverified, "the end of the log cannot be checked", u64::MAX)?;
    }
    if gaps.may_lack_tables() {
        let text = "the manifest is lost, so a table with mail and changes of any time may be missing";
        losses.push(Loss::general(LossKind::Unverified, text.into()));
    }
    Ok(losses)
}

/// Returns the arrival of the last message that is known to precede the version `lost`.
fn last_arrival(remains: &Remains, tables: &KnownTables, lost: u64) -> Result<Option<Timestamp>> {
    let mut last = None;
    let mut rest = tables.bodies.range();
    while !rest.is_empty() {
        let page = remains.page(&mut rest)?;
        let earlier = page.iter().filter(|found| found.version < lost && tables.bodies.has(&found.key));
        last =
            last.max(earlier.filter_map(|found| found.key.last_chunk().map(|id| BodyId(*id).time())).max());
    }
    Ok(last)
}

fn access_doubts(remains: &Remains, tables: &KnownTables, general: &[Loss]) -> Result<Vec<String>> {
    if !has_any(remains, tables.accounts, &|_| true)? && !has_any(remains, tables.domains, &|_| true)? {
        // The repair can only bring them back disabled.
        return Ok(Vec::new());
    }
    let mut doubts: Vec<_> = general.iter().map(|loss| loss.text.clone()).collect();
    for table in tables.rules.into_iter().filter(|table| remains.has_gap(&table.range())) {
        if has_any(remains, table, &|found| found.doubt == Some(Doubt::LostBlock))? {
            doubts.push(format!("a record of {} may have lost its last change", table.name));
        }
    }
    Ok(doubts)
}

fn has_any(remains: &Remains, table: &Schema, is_wanted: &dyn Fn(&Found) -> bool) -> Result<bool> {
    let mut rest = table.range();
    while !rest.is_empty() {
        if remains.page(&mut rest)?.iter().any(|found| table.has(&found.key) && is_wanted(found)) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn format_time(at: Timestamp) -> String {
    let DateTime { day: Day { year, month, day }, hour, minute, second } = DateTime::from_timestamp(at);
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}Z")
}
