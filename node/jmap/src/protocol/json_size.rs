//! Measures JSON before it is parsed, copied or written. A parsed value can take a hundred times the memory
//! of its text: `{"":0}` takes 640 octets.

use std::cell::Cell;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use sterna_gateway_net::json::is_reserved;

/// Memory of one node of the B-tree in which an object keeps its members.
const NODE_OCTETS: usize = 640;
/// Members in a full node. The nodes of a larger object are at least half full.
const NODE_MEMBERS: usize = 11;
/// Longest text of a number, of `null` and of a boolean.
const SCALAR_TEXT_OCTETS: usize = 24;

/// Memory of an identifier in an array.
pub(crate) const ID_OCTETS: usize = 2 * size_of::<Value>() + 64;
/// Memory of an object in an array, if it has a few short members.
pub(crate) const SMALL_OBJECT_OCTETS: usize = 1024;

/// Returns the memory of an allocation, which the allocator rounds up.
fn allocation_octets(octets: usize) -> usize {
    octets.next_multiple_of(16)
}

fn object_octets(members: usize) -> usize {
    match members {
        0 => 0,
        1..=NODE_MEMBERS => NODE_OCTETS,
        _ => NODE_OCTETS * (members / 5 + 1),
    }
}

/// Returns the memory of an object with these names, without that of its values.
pub(crate) fn names_octets<'n>(names: impl Iterator<Item = &'n String>) -> usize {
    let (members, octets) =
        names.fold((0, 0), |(members, octets), name| (members + 1, octets + allocation_octets(name.len())));
    object_octets(members) + octets
}

/// Returns the memory that a value has allocated.
pub(crate) fn memory_octets(value: &Value) -> usize {
    match value {
        Value::String(text) => allocation_octets(text.capacity()),
        Value::Array(items) => {
            items.capacity() * size_of::<Value>() + items.iter().map(memory_octets).sum::<usize>()
        }
        Value::Object(members) => {
            names_octets(members.keys()) + members.values().map(memory_octets).sum::<usize>()
        }
        _ => 0,
    }
}

/// Returns at least the length of a value's text.
pub(crate) fn text_octets(value: &Value) -> usize {
    match value {
        Value::String(text) => quoted_octets(text),
        Value::Array(items) => 2 + items.iter().map(|item| text_octets(item) + 1).sum::<usize>(),
        Value::Object(members) => {
            2 + members
                .iter()
                .map(|(name, value)| quoted_octets(name) + text_octets(value) + 2)
                .sum::<usize>()
        }
        _ => SCALAR_TEXT_OCTETS,
    }
}

/// Returns the length of a string with its quotes and escapes.
pub(crate) fn quoted_octets(text: &str) -> usize {
    let mut octets = text.len() + 2;
    for octet in text.as_bytes() {
        match *octet {
            b'"' | b'\\' | b'\x08' | b'\x0c' | b'\n' | b'\r' | b'\t' => octets += 1,
            0..0x20 => octets += 5,
            _ => {}
        }
    }
    octets
}

/// Returns the memory that the parsed text would take, without building any value. Returns `None` as soon as
/// that is more than `max_octets`. Fails if the text is not JSON.
pub(crate) fn parsed_octets(text: &[u8], max_octets: usize) -> serde_json::Result<Option<usize>> {
    let octets = Cell::new(0);
    let counter = Counter { octets: &octets, max_octets, is_key: false };
    let counted = counter.deserialize(&mut serde_json::Deserializer::from_slice(text));
    if octets.get() > max_octets { Ok(None) } else { counted.map(|()| Some(octets.get())) }
}

#[derive(Clone, Copy)]
struct Counter<'c> {
    octets: &'c Cell<usize>,
    max_octets: usize,
    is_key: bool,
}

impl Counter<'_> {
    fn add<E: Error>(self, octets: usize) -> Result<(), E> {
        self.octets.set(self.octets.get() + octets);
        if self.octets.get() > self.max_octets { Err(E::custom("too many values")) } else { Ok(()) }
    }
}

impl<'de> DeserializeSeed<'de> for Counter<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Counter<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E: Error>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E: Error>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E: Error>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E: Error>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        if self.is_key && is_reserved(text) {
            return Err(E::custom("a name is reserved"));
        }
        self.add(allocation_octets(text.len()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let mut count = 0;
        let mut capacity = 0;
        while items.next_element_seed(self)?.is_some() {
            count += 1;
            if count > capacity {
                // A `Vec` starts with four places, and doubles.
                let more = capacity.max(4);
                capacity += more;
                self.add::<A::Error>(more * size_of::<Value>())?;
            }
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        let mut count = 0;
        while members.next_entry_seed(Self { is_key: true, ..self }, self)?.is_some() {
            count += 1;
            self.add::<A::Error>(object_octets(count) - object_octets(count - 1))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn count_predicts_parsed_value_and_its_text() {
        let members: serde_json::Map<_, _> = (0..40).map(|at| (format!("k{at}"), json!([at]))).collect();
        for value in [
            json!(-1.234_567_890_123_456_7e-300),
            json!("a\u{1}\"\\\n\u{7f}é"),
            json!(vec![json!({"": 0}); 33]),
            json!([[], {}, [[null, true]], members]),
        ] {
            let text = value.to_string();
            let parsed: Value = serde_json::from_str(&text).expect("JSON");
            assert_eq!(parsed_octets(text.as_bytes(), 1 << 20).expect("JSON"), Some(memory_octets(&parsed)));
            assert!(text_octets(&parsed) >= text.len(), "{text}");
        }
    }

    #[test]
    fn count_stops_at_limit() {
        let unfinished = format!("[{}", r#"{"":0},"#.repeat(100));
        assert_eq!(parsed_octets(unfinished.as_bytes(), 10_000).expect("not read to its end"), None);
        assert!(parsed_octets(unfinished.as_bytes(), 1 << 20).is_err());
    }

    #[test]
    fn json_inside_string_is_refused() {
        assert!(parsed_octets(br#"{"\u0024serde_json::private::RawValue":"[0]"}"#, 1 << 20).is_err());
    }
}
