//! The feed lists the steps that webhooks have not seen yet. It is written in the transaction that stores the
//! steps, and only while a webhook exists.

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::Result;

use super::keys;

/// Returns whether any webhook exists.
pub(crate) async fn has_subscribers(tx: &mut Transaction) -> Result<bool> {
    let first = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
    Ok(!tx.range(keys::subscribers(), first).collect().await?.is_empty())
}
