//! Typed tables. Each kind of stored data is declared once with [`tables!`](crate::tables): its key, its value, its
//! owner, and its fate in every operation (invariant I12, `docs/develop/decisions.md#tables`).
//!
//! Reading order: `declaration` (the macros), `part` and `value` (what keys and values consist of), `fate` with
//! [`facts`] and [`presets`], `schema` and `list` (tables without their types, for the operations), `prefix`, `row`
//! and `typed` (what the stores call).

mod declaration;
pub mod facts;
mod fate;
mod list;
mod part;
mod prefix;
pub mod presets;
mod row;
mod schema;
#[cfg(test)]
mod tests;
mod typed;
mod value;

pub use fate::{
    Backup, Deletion, Export, Fates, Merge, Migration, Rename, Reseal, Restore, Rotation, Sealed, Undelete,
};
pub use list::Tables;
pub use part::{Column, Leading, Part, PartRole, Parts, Rest, Text};
pub use prefix::{Divisible, Prefix};
pub use row::Row;
pub use schema::{DatabaseKind, OwnerKind, Schema, Stripe};
pub use typed::Table;
pub use value::{Counter, Value};

#[doc(hidden)]
pub use declaration::field;
