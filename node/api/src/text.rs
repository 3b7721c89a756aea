//! Texts that a client can translate. Each phrase has a key, which is its English form with `{name}` in
//! place of each value.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A part of a text. The parts of a text are joined by colons.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Phrase {
    /// The English form, with `{name}` in place of each value. `{value}` alone needs no translation.
    pub key: String,
    /// The values, by name.
    pub values: BTreeMap<String, String>,
}

/// An English text with its phrases. [`text!`](crate::text!) creates one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Text {
    /// The whole text.
    pub english: String,
    /// Its parts.
    pub phrases: Vec<Phrase>,
}

/// Creates a [`Text`] from a literal and its values, which are written as `name` or `name = value`. A test
/// requires a translation of each literal in `node/languages/zh.json`.
#[macro_export]
macro_rules! text {
    (@value $name:ident) => { $name.to_string() };
    (@value $name:ident $value:expr) => { $value.to_string() };
    ($key:literal $(, $name:ident $(= $value:expr)?)* $(,)?) => {{
        $(let $name = $crate::text!(@value $name $($value)?);)*
        // With `concat!`, the literal cannot capture variables, so the compiler finds missing values.
        let english = ::std::fmt::format(format_args!(concat!($key) $(, $name = $name)*));
        $crate::Text::new(english, $key, [$((stringify!($name), $name)),*])
    }};
}

impl Text {
    /// Creates a text of one phrase. Use [`text!`](crate::text!) instead.
    pub fn new<const N: usize>(english: String, key: &str, values: [(&str, String); N]) -> Self {
        let values = values.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        Self { english, phrases: vec![Phrase { key: key.to_owned(), values }] }
    }

    /// Creates a text that is not translated, such as a name or the error of another program.
    pub fn verbatim(value: impl fmt::Display) -> Self {
        Self::new(value.to_string(), "{value}", [("value", value.to_string())])
    }

    /// Appends a colon and another text.
    #[must_use]
    pub fn then(mut self, next: Self) -> Self {
        self.english = format!("{}: {}", self.english, next.english);
        self.phrases.extend(next.phrases);
        self
    }
}
