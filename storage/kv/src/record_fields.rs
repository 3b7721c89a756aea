//! Reads a struct in postcard format. The input may have been written before the struct's last fields were
//! added.

use postcard::{Deserializer as Postcard, Error, Result};
use serde::de::{DeserializeOwned, DeserializeSeed, Deserializer, SeqAccess, Visitor};

/// Decodes a struct. If the input ends early, the missing fields get their `#[serde(default)]`; a missing
/// field without a default is an error. Octets after the last known field are ignored, because they are
/// fields that a later release added.
pub(super) fn read<T: DeserializeOwned>(input: &[u8]) -> Result<T> {
    T::deserialize(Fields { input, left: 0 })
}

/// The fields of the outermost struct. `left` is how many are still to be read.
struct Fields<'de> {
    input: &'de [u8],
    left: usize,
}

impl<'de> SeqAccess<'de> for Fields<'de> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        if self.left == 0 || self.input.is_empty() {
            return Ok(None);
        }
        let mut field = Postcard::from_bytes(self.input);
        let value = seed.deserialize(&mut field)?;
        (self.input, self.left) = (field.finalize()?, self.left - 1);
        Ok(Some(value))
    }
}

/// Everything except a struct is passed on to postcard's deserializer.
macro_rules! as_postcard {
    ($($method:ident($($name:ident: $kind:ty),*);)*) => {
        $(fn $method<V: Visitor<'de>>(self, $($name: $kind,)* visitor: V) -> Result<V::Value> {
            Postcard::from_bytes(self.input).$method($($name,)* visitor)
        })*
    };
}

impl<'de> Deserializer<'de> for Fields<'de> {
    type Error = Error;

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_seq(Self { left: fields.len(), ..self })
    }

    as_postcard! {
        deserialize_any();
        deserialize_bool();
        deserialize_i8();
        deserialize_i16();
        deserialize_i32();
        deserialize_i64();
        deserialize_u8();
        deserialize_u16();
        deserialize_u32();
        deserialize_u64();
        deserialize_f32();
        deserialize_f64();
        deserialize_char();
        deserialize_str();
        deserialize_string();
        deserialize_bytes();
        deserialize_byte_buf();
        deserialize_option();
        deserialize_unit();
        deserialize_unit_struct(name: &'static str);
        deserialize_newtype_struct(name: &'static str);
        deserialize_seq();
        deserialize_tuple(length: usize);
        deserialize_tuple_struct(name: &'static str, length: usize);
        deserialize_map();
        deserialize_enum(name: &'static str, variants: &'static [&'static str]);
        deserialize_identifier();
        deserialize_ignored_any();
    }
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};

    use crate::record::Record;

    #[derive(Serialize, Deserialize, Debug, PartialEq)]
    struct Released {
        name: String,
        size: u64,
    }

    #[derive(Serialize, Deserialize, Debug, PartialEq)]
    struct Extended {
        name: String,
        size: u64,
        #[serde(default)]
        region: Option<String>,
        #[serde(default)]
        seen: Vec<u8>,
    }

    impl Record for Released {
        const VERSION: u8 = 1;
    }

    impl Record for Extended {
        const VERSION: u8 = 1;
    }

    fn released() -> Released {
        Released { name: "ann".into(), size: 300 }
    }

    #[test]
    fn missing_last_fields_get_their_defaults() {
        let read = Extended::decode(&released().encode()).expect("an older record is readable");
        assert_eq!(read, Extended { name: "ann".into(), size: 300, region: None, seen: Vec::new() });
    }

    #[test]
    fn older_version_ignores_later_fields() {
        let later =
            Extended { name: "ann".into(), size: 300, region: Some("north".into()), seen: vec![1, 2] };
        assert_eq!(Released::decode(&later.encode()).expect("a later record is readable"), released());
        assert_eq!(Extended::decode(&later.encode()).expect("decodes"), later);
    }

    #[test]
    fn truncated_record_is_corrupt() {
        let later =
            Extended { name: "ann".into(), size: 300, region: Some("north".into()), seen: vec![1, 2] };
        let whole = later.encode();
        // A truncated record is valid only if it ends between two fields, where an older record would end.
        let readable: Vec<_> =
            (1..whole.len()).filter(|length| Extended::decode(&whole[..*length]).is_ok()).collect();
        let region = released().encode().len();
        assert_eq!(readable, [region, region + 7]);
    }
}
