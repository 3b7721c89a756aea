//! Reads JSON by the rules of JSON Schema, so that the API accepts what its OpenAPI document describes. Serde
//! differs from these rules in two ways. First, it accepts an array of field values in place of an object.
//! Such an array would change its meaning when a field is added to the struct. Second, Serde refuses `1.0` as
//! an integer.

use std::fmt;

use serde::Deserialize;
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};

/// A value that was read by the rules of JSON Schema, including all its nested values.
pub(super) struct DocumentedJson<T>(pub(super) T);

impl<'de, T: DeserializeOwned> Deserialize<'de> for DocumentedJson<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(Documented(deserializer)).map(Self)
    }
}

/// A wrapper that implements each of Serde's deserialization traits. Forwards all calls unchanged, except for
/// [`Deserializer::deserialize_struct`] and [`Visitor::visit_f64`].
struct Documented<T>(T);

macro_rules! pass_on {
    ($($method:ident($($name:ident: $kind:ty),*);)*) => {
        $(fn $method<V: Visitor<'de>>(self, $($name: $kind,)* visitor: V) -> Result<V::Value, D::Error> {
            self.0.$method($($name,)* Documented(visitor))
        })*
    };
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Documented<D> {
    type Error = D::Error;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.0.deserialize_map(Documented(visitor))
    }

    fn is_human_readable(&self) -> bool {
        self.0.is_human_readable()
    }

    pass_on! {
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

macro_rules! pass_values_on {
    ($($method:ident($kind:ty);)*) => {
        $(fn $method<E: Error>(self, value: $kind) -> Result<V::Value, E> {
            self.0.$method(value)
        })*
    };
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Documented<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    pass_values_on! {
        visit_bool(bool);
        visit_i64(i64);
        visit_u64(u64);
        visit_str(&str);
        visit_borrowed_str(&'de str);
        visit_string(String);
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<V::Value, E> {
        // A whole number is passed on as an integer. Visitors that expect a float accept integers too.
        const ABOVE_U64: f64 = 18_446_744_073_709_551_616.0;
        // The parser rounds the integers just below `i64::MIN` to this.
        const BELOW_I64: f64 = -9_223_372_036_854_775_808.0;
        match value.fract() == 0.0 {
            true if (0.0..ABOVE_U64).contains(&value) => self.0.visit_u64(value as u64),
            true if value > BELOW_I64 && value < 0.0 => self.0.visit_i64(value as i64),
            _ => self.0.visit_f64(value),
        }
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        self.0.visit_none()
    }

    fn visit_unit<E: Error>(self) -> Result<V::Value, E> {
        self.0.visit_unit()
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<V::Value, D::Error> {
        self.0.visit_some(Documented(deserializer))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<V::Value, D::Error> {
        self.0.visit_newtype_struct(Documented(deserializer))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<V::Value, A::Error> {
        self.0.visit_seq(Documented(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<V::Value, A::Error> {
        self.0.visit_map(Documented(entries))
    }

    fn visit_enum<A: EnumAccess<'de>>(self, variant: A) -> Result<V::Value, A::Error> {
        self.0.visit_enum(Documented(variant))
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Documented<S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<S::Value, D::Error> {
        self.0.deserialize(Documented(deserializer))
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Documented<A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.0.next_element_seed(Documented(seed))
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Documented<A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.0.next_key_seed(Documented(seed))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.0.next_value_seed(Documented(seed))
    }
}

impl<'de, A: EnumAccess<'de>> EnumAccess<'de> for Documented<A> {
    type Error = A::Error;
    type Variant = Documented<A::Variant>;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self::Variant), A::Error> {
        self.0.variant_seed(Documented(seed)).map(|(value, variant)| (value, Documented(variant)))
    }
}

impl<'de, A: VariantAccess<'de>> VariantAccess<'de> for Documented<A> {
    type Error = A::Error;

    fn unit_variant(self) -> Result<(), A::Error> {
        self.0.unit_variant()
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, A::Error> {
        self.0.newtype_variant_seed(Documented(seed))
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, A::Error> {
        self.0.tuple_variant(length, Documented(visitor))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, A::Error> {
        self.0.struct_variant(fields, Documented(visitor))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Deserialize)]
    struct Outer {
        inner: Vec<Inner>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct Inner {
        count: Option<u32>,
    }

    fn read(text: &str) -> Result<Outer, serde_json::Error> {
        serde_json::from_str::<DocumentedJson<Outer>>(text).map(|read| read.0)
    }

    #[test]
    fn array_is_no_struct() {
        let expected = Outer { inner: vec![Inner { count: Some(1) }, Inner { count: None }] };
        assert_eq!(read(r#"{"inner": [{"count": 1}, {}]}"#).expect("objects"), expected);
        for array in [r#"[[{"count": 1}]]"#, r#"{"inner": [[1]]}"#] {
            assert!(serde_json::from_str::<Outer>(array).is_ok(), "Serde alone accepts {array}");
            assert!(read(array).expect_err(array).to_string().contains("expected struct"));
        }
    }

    #[test]
    fn integer_below_minimum_is_not_rounded() {
        let read = |number: &str| serde_json::from_str::<DocumentedJson<i64>>(number).ok().map(|read| read.0);
        assert_eq!(read("-9223372036854775808"), Some(i64::MIN));
        assert_eq!(read("-9223372036854775809"), None);
        assert_eq!(read("-2.0"), Some(-2));
    }

    #[test]
    fn whole_number_with_fraction_is_integer() {
        let count = |number: &str| read(&format!(r#"{{"inner": [{{"count": {number}}}]}}"#));
        assert_eq!(count("2.0").expect("an integer").inner, [Inner { count: Some(2) }]);
        for wrong in ["2.5", "-1.0", "1e10", "1e300"] {
            assert!(count(wrong).is_err(), "{wrong}");
        }
    }
}
