//! Reads and applies `JSPROP` lines (RFC 9555 §3.2.1), which set a value of JSON at a pointer. The tokens of the
//! pointer and the levels of the value share one limit, so no number of lines makes an object deeper than that.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use super::cost::{JSON_LEVELS, JSON_NAME_OCTETS};
use super::text::unescaped;
use crate::content::Property;

/// serde_json reads the string under a name with this prefix as JSON, with a new limit on its depth.
const RESERVED_NAME: &str = "$serde_json::";

/// Returns the pointer of a `JSPROP` line, if that is its only parameter.
pub fn pointer(line: &Property) -> Option<String> {
    let [parameter] = &line.parameters[..] else { return None };
    let [value] = &parameter.values[..] else { return None };
    (line.is("JSPROP") && parameter.is("JSPTR") && value.len() <= JSON_NAME_OCTETS).then(|| unescaped(value))
}

/// A `JSPROP` line that has been read.
pub struct Extension {
    /// At least one.
    tokens: Vec<String>,
    value: Value,
}

impl Extension {
    /// Returns `None` for another line, and for one that is malformed or too deep.
    pub fn read(line: &Property) -> Option<Self> {
        let pointer = pointer(line).filter(|pointer| !pointer.contains(RESERVED_NAME))?;
        let tokens = pointer.strip_prefix('/').unwrap_or(&pointer).split('/');
        let levels = Levels(JSON_LEVELS.checked_sub(tokens.clone().count())?);
        let text = unescaped(&line.value);
        let mut reader = serde_json::Deserializer::from_str(&text);
        let value = levels.deserialize(&mut reader).ok()?;
        reader.end().ok()?;
        Some(Self { tokens: tokens.map(|it| it.replace("~1", "/").replace("~0", "~")).collect(), value })
    }

    /// Returns the property at the top level that it changes.
    pub fn property(&self) -> &str {
        &self.tokens[0]
    }

    /// Sets the value, if its parent exists.
    pub fn apply(mut self, object: &mut Value) {
        let name = self.tokens.pop().unwrap_or_default();
        match self.tokens.iter().try_fold(object, |parent, token| child(parent, token)) {
            Some(Value::Object(parent)) => drop(parent.insert(name, self.value)),
            Some(parent) => {
                if let Some(item) = child(parent, &name) {
                    *item = self.value;
                }
            }
            None => {}
        }
    }
}

fn child<'v>(parent: &'v mut Value, token: &str) -> Option<&'v mut Value> {
    match parent {
        Value::Array(items) => items.get_mut(token.parse::<usize>().ok()?),
        _ => parent.get_mut(token),
    }
}

/// Reads a value that may have this many levels inside it.
#[derive(Clone, Copy)]
struct Levels(usize);

/// Reads a member or an item of such a value.
struct Inside(Levels);

impl<'de> DeserializeSeed<'de> for Levels {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<Value, D::Error> {
        reader.deserialize_any(self)
    }
}

impl<'de> DeserializeSeed<'de> for Inside {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<Value, D::Error> {
        let Self(Levels(levels)) = self;
        Levels(levels.checked_sub(1).ok_or_else(|| D::Error::custom("too deep"))?).deserialize(reader)
    }
}

impl<'de> Visitor<'de> for Levels {
    type Value = Value;

    fn expecting(&self, output: &mut fmt::Formatter<'_>) -> fmt::Result {
        output.write_str("JSON")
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
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(Inside(self))? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while let Some(name) = members.next_key::<String>()? {
            if name.starts_with(RESERVED_NAME) {
                return Err(A::Error::custom("a reserved name"));
            }
            object.insert(name, members.next_value_seed(Inside(self))?);
        }
        Ok(Value::Object(object))
    }
}
