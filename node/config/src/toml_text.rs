//! Reads a TOML text into a typed value, with the results and errors of `toml::from_str`.
//!
//! That function compiles the code of each struct three times: for tables, for dates, and for values with their
//! position. For the configuration this is over a megabyte of machine code. So this module walks tables and
//! arrays itself, and leaves only the other values to the crate.

use std::fmt;
use std::ops::Range;

use serde::de::{
    self, DeserializeOwned, DeserializeSeed, Deserializer, Expected, MapAccess, SeqAccess, Visitor,
};
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue, Error, ValueDeserializer};

/// Parses a text. `T` must not contain a TOML date or a `Spanned`.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    let root = DeTable::parse(text)?;
    let root = Node(Spanned::new(root.span(), DeValue::Table(root.into_inner())));
    T::deserialize(root).map_err(|mut error| {
        error.set_input(Some(text));
        error
    })
}

/// A key or a value of the text.
struct Node<'de>(Spanned<DeValue<'de>>);

impl<'de> Node<'de> {
    /// Reads the node with `seed`. An error without a position gets that of the node.
    fn read<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        let span = self.0.span();
        seed.deserialize(self).map_err(|error| locate(error, span))
    }
}

impl<'de> Deserializer<'de> for Node<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        ValueDeserializer::from(self.0).deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        ValueDeserializer::from(self.0).deserialize_enum(name, variants, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let span = self.0.span();
        let result = match self.0.into_inner() {
            DeValue::Table(table) => visitor.visit_map(Entries { rest: table.into_iter(), value: None }),
            DeValue::Array(array) => visitor.visit_seq(Items(array.into_iter())),
            other => Err(wrong_type(Spanned::new(span.clone(), other), &visitor)),
        };
        result.map_err(|error| locate(error, span))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_map(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_map(visitor)
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0.get_ref() {
            DeValue::String(name) => visitor.visit_str(name),
            _ => Err(wrong_type(self.0, &visitor)),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let span = self.0.span();
        visitor.visit_newtype_struct(self).map_err(|error| locate(error, span))
    }

    serde::forward_to_deserialize_any! {
        bool u8 u16 u32 u64 u128 i8 i16 i32 i64 i128 f32 f64 char str string bytes byte_buf
        unit unit_struct tuple tuple_struct ignored_any
    }
}

/// The entries of a table.
struct Entries<'de> {
    rest: toml::map::IntoIter<Spanned<DeString<'de>>, Spanned<DeValue<'de>>>,
    /// The value of the key that was read last.
    value: Option<Node<'de>>,
}

impl<'de> MapAccess<'de> for Entries<'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        let Some((key, value)) = self.rest.next() else { return Ok(None) };
        self.value = Some(Node(value));
        Node(Spanned::new(key.span(), DeValue::String(key.into_inner()))).read(seed).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.value.take().expect("Serde reads a key before its value").read(seed)
    }
}

/// The items of an array.
struct Items<'de>(std::vec::IntoIter<Spanned<DeValue<'de>>>);

impl<'de> SeqAccess<'de> for Items<'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        self.0.next().map(|item| seed.deserialize(Node(item))).transpose()
    }
}

/// A visitor that accepts no value. Only the deserializers of `toml` can give an error a position, so errors
/// are made by passing this visitor to one.
enum Refuse<'a> {
    /// Fails with Serde's text for a wrong type.
    Expecting(&'a dyn Expected),
    /// Fails with this text, if the value is a Boolean.
    With(&'a str),
}

impl Visitor<'_> for Refuse<'_> {
    type Value = std::convert::Infallible;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Expecting(expected) => expected.fmt(f),
            Self::With(_) => Ok(()),
        }
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Self::Value, E> {
        Err(match self {
            Self::Expecting(expected) => E::invalid_type(de::Unexpected::Bool(value), expected),
            Self::With(text) => E::custom(text),
        })
    }
}

fn wrong_type(value: Spanned<DeValue<'_>>, expected: &dyn Expected) -> Error {
    let Err(error) = ValueDeserializer::from(value).deserialize_any(Refuse::Expecting(expected));
    error
}

/// Gives an error a position, unless it has one.
fn locate(error: Error, span: Range<usize>) -> Error {
    if error.span().is_some() {
        return error;
    }
    let place = ValueDeserializer::from(Spanned::new(span, DeValue::Boolean(true)));
    let Err(located) = place.deserialize_any(Refuse::With(error.message()));
    located
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::net::SocketAddr;

    use serde::Deserialize;

    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    struct File {
        one: Option<Section>,
        many: Vec<Section>,
        named: BTreeMap<Word, Section>,
        words: Vec<Word>,
        mode: Option<Mode>,
        listen: Option<SocketAddr>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Section {
        port: u16,
        word: Option<Word>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    enum Mode {
        Off,
        Limit(u8),
    }

    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    #[serde(try_from = "String")]
    struct Word(String);

    impl TryFrom<String> for Word {
        type Error = &'static str;

        fn try_from(text: String) -> Result<Self, Self::Error> {
            if text.is_empty() { Err("an empty word") } else { Ok(Self(text)) }
        }
    }

    #[test]
    fn values_and_errors_equal_those_of_toml() {
        for text in [
            "",
            "mode = 'Off'\nlisten = '[::]:25'\nwords = ['a']\n[one]\nport = 1\n[[many]]\nport = 2\nword = 'b'",
            "mode = { Limit = 3 }\n[named.a]\nport = 1",
            "one = [1, 'a']",
            "one = []",
            "one = 5",
            "one = true",
            "many = 'a'",
            "unknown = 1",
            "mode = 'On'",
            "listen = 'here'",
            "words = ['a',\n '']",
            "words = ['a',\n 1]",
            "\n[one]",
            "[one]\nport = 70000",
            "[one]\nport = 1\nword = ''",
            "[one]\nport = 1\nprot = 2",
            "[[one]]\nport = 1",
            "[many]\nport = 1",
            "[[many]]\nport = 1\n[[many]]",
            "[named.'']\nport = 1",
            "[one",
        ] {
            let shown = |error: toml::de::Error| (error.span(), error.to_string());
            let expected = toml::from_str::<File>(text).map_err(shown);
            assert_eq!(super::parse::<File>(text).map_err(shown), expected, "{text}");
        }
    }
}
