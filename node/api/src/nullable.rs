//! Reads the fields of an update request: `null` removes a value, and an absent field keeps it.

use serde::de::value::UnitDeserializer;
use serde::{Deserialize, Deserializer};

/// Reads a field that is present. If `T` has no `null`, then `null` counts as absent.
pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    let given = Option::<T>::deserialize(deserializer)?;
    Ok(given.or_else(|| T::deserialize(UnitDeserializer::<D::Error>::new()).ok()))
}
