//! The content of `witness.json`. Each cluster's entry has its own checksum, because every field at the top
//! is a cluster.

use std::collections::BTreeMap;

use serde::de::Error as _;
use serde_json::{Error, Result, Value};

use super::ledger::Promises;
use crate::checked_json;

/// The field that repeats an entry's name, so that the checksum covers it.
const CLUSTER: &str = "cluster";

/// Encodes the promises by cluster id.
pub(super) fn encode(all: &BTreeMap<String, Promises>) -> Result<Vec<u8>> {
    let mut entries = BTreeMap::new();
    for (cluster, promises) in all {
        let mut entry = serde_json::to_value(promises)?;
        entry[CLUSTER] = Value::from(cluster.as_str());
        entries.insert(cluster, serde_json::from_slice::<Value>(&checked_json::encode(&entry)?)?);
    }
    serde_json::to_vec_pretty(&entries)
}

/// Decodes the promises. Fails if an entry is damaged.
pub(super) fn decode(text: &[u8]) -> Result<BTreeMap<String, Promises>> {
    let mut all = BTreeMap::new();
    for (cluster, entry) in serde_json::from_slice::<BTreeMap<String, Value>>(text)? {
        if entry[CLUSTER].as_str().is_some_and(|stated| stated != cluster) {
            return Err(Error::custom("a cluster's id is damaged: see docs/operate/damage.md"));
        }
        all.insert(cluster, checked_json::decode::<Promises>(&serde_json::to_vec(&entry)?)?);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_witness_file_is_harmless_or_refused() {
        let released = br#"{"0a1b": {"epoch": 13, "successor": 2, "successors": [4, 5], "is_in_use": true}}"#;
        let all = decode(released).expect("decodes");
        let sound = encode(&all).expect("encodes");
        assert_eq!(decode(&sound).expect("decodes"), all);
        assert_eq!(serde_json::from_slice::<BTreeMap<String, Promises>>(&sound).expect("only clusters"), all);
        for bit in 0..8 * sound.len() {
            let mut changed = sound.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert!(decode(&changed).ok().is_none_or(|found| found == all), "bit {bit}");
        }
    }
}
