//! Checks of table declarations, and of a database against them.

use std::collections::BTreeSet;

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use crate::foundationdb::stripes::selecting_offset;
use crate::key::{KeyReader, subspace};
use crate::table::{
    Backup, Deletion, Export, Fates, Merge, Migration, OwnerKind, Rename, Restore, Schema, Stripe, Tables,
    Undelete,
};
use crate::{Database, KeyRange, PageOptions, Pager};

/// Asserts that each key is the octets beside it, that each table has one of the keys, and that the declarations have
/// no [`problems`].
#[track_caller]
pub fn assert_keys(tables: &Tables, keys: &[(Bytes, &[u8])]) {
    let mut found = problems(tables);
    let mut lacking = tables.to_vec();
    for (key, expected) in keys {
        if key != expected {
            found.push(format!("{} should be {}", key.escape_ascii(), expected.escape_ascii()));
        }
        match tables.find(key) {
            Some(table) => lacking.retain(|other| !std::ptr::eq(*other, table)),
            None => found.push(format!("{} is of no table", key.escape_ascii())),
        }
    }
    found.extend(lacking.iter().map(|table| format!("{}: has no sample key", label(table))));
    assert!(found.is_empty(), "\n{}", found.join("\n"));
}

/// Describes each table whose stripe is not that of the stored format, whose fates do not fit its key and owner, or
/// whose keys another table may have too.
pub fn problems(tables: &Tables) -> Vec<String> {
    let tables = tables.to_vec();
    let patterns: Vec<_> = tables.iter().map(|table| pattern(table)).collect();
    let mut found = Vec::new();
    for (at, table) in tables.iter().enumerate() {
        let mut own = misfits(table);
        let offset = stored_stripe(&patterns[at]);
        if declared_stripe(table) != Some(offset) {
            own.push(format!("the octet at offset {offset} selects its stripe"));
        }
        for (other, its) in tables.iter().zip(&patterns).take(at) {
            if overlap((table, &patterns[at]), (other, its)) {
                own.push(format!("overlaps with {}", label(other)));
            }
        }
        found.extend(own.iter().map(|problem| format!("{}: {problem}", label(table))));
    }
    found
}

/// What a database contains.
#[derive(Debug, Default)]
pub struct Contents {
    /// The tables that have a pair, each with its file.
    pub filled: BTreeSet<(&'static str, &'static str)>,
    /// The keys that are of no table, or whose values their table cannot decode.
    pub strays: Vec<Bytes>,
}

/// Reads all pairs of a database.
#[boxed]
pub async fn contents(database: &Database, tables: &Tables) -> Result<Contents> {
    let mut contents = Contents::default();
    let mut pager = Pager::new(KeyRange::new(vec![0], vec![subspace::ENGINE]), PageOptions::pairs(1000));
    while let Some(page) = pager.next(database).await? {
        for (key, value) in page {
            match tables.find(&key).filter(|table| table.recode.is_none_or(|recode| recode(&value).is_ok())) {
                Some(table) => drop(contents.filled.insert((table.name, table.file))),
                None => contents.strays.push(key),
            }
        }
    }
    Ok(contents)
}

fn label(table: &Schema) -> String {
    format!("{} in {}", table.name, table.file)
}

/// What a key may have at one position.
enum Cell {
    /// One of these octets.
    Octet(BTreeSet<u8>),
    /// A part of this type, whose length varies.
    Variable(&'static str),
}

fn pattern(table: &Schema) -> Vec<Cell> {
    let fixed = |octet: &u8| Cell::Octet(BTreeSet::from([*octet]));
    let mut cells: Vec<_> = table.prefix.iter().map(fixed).collect();
    for column in table.columns {
        let is_valid = |octet: &u8| (column.skip)(&mut KeyReader::whole(&[*octet])).is_ok();
        match column.octets {
            Some(1) => cells.push(Cell::Octet((0..=u8::MAX).filter(is_valid).collect())),
            Some(length) => cells.extend((0..length).map(|_| Cell::Octet((0..=u8::MAX).collect()))),
            None => cells.push(Cell::Variable(column.type_name)),
        }
        cells.extend(column.suffix.iter().map(fixed));
    }
    cells
}

/// Returns whether a key may be of both tables, or a range of one may have keys of the other by surprise.
fn overlap((one, ones): (&Schema, &[Cell]), (other, others): (&Schema, &[Cell])) -> bool {
    if one.file == other.file && one.reserved.is_empty() != other.reserved.is_empty() {
        return false;
    }
    for cells in ones.iter().zip(others) {
        match cells {
            (Cell::Octet(one), Cell::Octet(other)) if one.is_disjoint(other) => return false,
            (Cell::Octet(_), Cell::Octet(_)) => {}
            (Cell::Variable(one), Cell::Variable(other)) if one == other => {}
            _ => return true,
        }
    }
    // A table may continue the keys of one that is declared beside it, or of one that has a single key.
    let shorter = if ones.len() < others.len() { one } else { other };
    ones.len() == others.len() || (one.file != other.file && !shorter.columns.is_empty())
}

fn stored_stripe(pattern: &[Cell]) -> usize {
    let lowest = |cell: &Cell| match cell {
        Cell::Octet(octets) => octets.first().copied().unwrap_or(0),
        Cell::Variable(_) => 0,
    };
    selecting_offset(&pattern.iter().map(lowest).collect::<Vec<_>>())
}

fn declared_stripe(table: &Schema) -> Option<usize> {
    match table.stripe {
        Stripe::Subspace => Some(0),
        Stripe::Kind => Some(1),
        Stripe::Offset(offset) => Some(offset),
        Stripe::Part(name) => {
            let position = table.columns.iter().position(|column| column.name == name)?;
            Some(table.offset_of(position)? + table.columns[position].octets? - 1)
        }
    }
}

/// Describes the fates that cannot hold for this key and owner.
fn misfits(table: &Schema) -> Vec<String> {
    let Fates { backup, migration, restore, merge, deletion, undelete, rename, export, .. } = table.fates;
    let is_accounts = table.owner == OwnerKind::Account;
    let is_owned = table.owner != OwnerKind::Installation;
    let has_range = table.owned_range(0).is_some();
    let lacks_reason = backup == Backup::Dropped("")
        || matches!(migration, Migration::Dropped("") | Migration::OnlyLive(""))
        || matches!(restore, Restore::Dropped("") | Restore::Reported(""))
        || matches!(merge, Merge::Dropped(""))
        || matches!(deletion, Deletion::Expires("") | Deletion::Kept(""))
        || matches!(undelete, Undelete::Dropped("") | Undelete::Cleared(""))
        || rename == Rename::Dropped("")
        || matches!(export, Export::Dropped("") | Export::Reported(""));
    let rules = [
        (lacks_reason, "a reason is empty"),
        (is_accounts && restore == Restore::Unaffected, "a restore affects the data of an account"),
        (is_owned && deletion == Deletion::Unaffected, "a deletion affects the data of its owner"),
        (
            restore == Restore::Copied && !(is_accounts && has_range),
            "`Copied` needs keys that begin with the account",
        ),
        (deletion == Deletion::Cleared && !has_range, "`Cleared` needs keys that begin with the owner"),
        (
            matches!(undelete, Undelete::Cleared(_)) && !(is_accounts && has_range),
            "`Cleared` needs keys that begin with the account",
        ),
    ];
    rules.iter().filter(|(is_broken, _)| *is_broken).map(|(_, text)| (*text).to_owned()).collect()
}
