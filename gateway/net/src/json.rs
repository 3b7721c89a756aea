//! Parses JSON from outside to a tree of at most 128 levels.
//!
//! `serde_json` has that limit, but its `Value` parses the string under a reserved name as JSON, and counts the levels
//! anew. A text of 200 kB can then overflow the stack. A dependency enables the feature that does this, `raw_value`.

use std::fmt;

use serde::de::{Deserialize, DeserializeOwned, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// A value without reserved names. Deserialize it in place of a `Value`.
#[derive(Debug, Clone)]
pub struct Bounded(pub Value);

/// Parses a text. A reserved name is the only error of the category `Data`.
pub fn value(text: &[u8]) -> serde_json::Result<Value> {
    serde_json::from_slice(text).map(|Bounded(value)| value)
}

/// Parses a text to a type that contains a `Value`.
pub fn from_slice<T: DeserializeOwned>(text: &[u8]) -> serde_json::Result<T> {
    serde_json::from_value(value(text)?)
}

/// Returns whether a name is reserved, or is a path that can lead to a reserved name.
pub fn is_reserved(name: &str) -> bool {
    name.contains("$serde_json::private::")
}

/// Returns whether a value has a reserved name, and so must not be passed to `serde_json::from_value`.
pub fn has_reserved_name(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_reserved_name),
        Value::Object(members) => {
            members.iter().any(|(name, value)| is_reserved(name) || has_reserved_name(value))
        }
        _ => false,
    }
}

impl<'de> Deserialize<'de> for Bounded {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Builder).map(Self)
    }
}

struct Builder;

impl<'de> Visitor<'de> for Builder {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("JSON")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut array = Vec::new();
        while let Some(Bounded(item)) = items.next_element()? {
            array.push(item);
        }
        Ok(Value::Array(array))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while let Some((name, Bounded(value))) = members.next_entry::<String, Bounded>()? {
            if is_reserved(&name) {
                return Err(A::Error::custom("a name is reserved"));
            }
            object.insert(name, value);
        }
        Ok(Value::Object(object))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_deep_or_reserved_json_is_refused() {
        let all = serde_json::json!({"a": [null, true, -1, u64::MAX, 0.5, "$serde_json::private::\n", {}]});
        assert_eq!(value(all.to_string().as_bytes()).expect("JSON"), all);
        assert!(value(("[".repeat(200) + &"]".repeat(200)).as_bytes()).is_err());
        let escaped = br#"[{"\u0024serde_json::private::RawValue":"1"}]"#;
        assert!(value(escaped).is_err_and(|error| error.is_data()));
    }
}
