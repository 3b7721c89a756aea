//! The JSON of a response, together with its type.
//!
//! The server may be of an earlier or a later release than the client. So a [`Reply`] keeps the JSON as it
//! has arrived, and parses only the fields that the caller asks for.

use std::marker::PhantomData;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A response, or a part of one, that the API describes as a `T`. It serializes to the server's own JSON,
/// including fields that `T` lacks.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent, bound = "")]
pub struct Reply<T> {
    json: Value,
    #[serde(skip)]
    kind: PhantomData<fn() -> T>,
}

/// Returns a field of a [`Reply`] as a `Reply` of the field's type. The compiler checks that the field
/// exists. `field!(reply, outer.name)` reads `name` from the flattened field `outer`.
#[macro_export]
macro_rules! field {
    ($reply:expr, $flattened:ident.$name:ident) => {
        $reply.field(stringify!($name), |view| &view.$flattened.$name)
    };
    ($reply:expr, $name:ident) => {
        $reply.field(stringify!($name), |view| &view.$name)
    };
}

impl<T> Reply<T> {
    pub(super) fn new(json: Value) -> Self {
        Self { json, kind: PhantomData }
    }

    /// Returns the JSON as the server has sent it.
    pub fn json(&self) -> &Value {
        &self.json
    }

    /// Returns the JSON, so that the caller can add to it.
    pub fn into_json(self) -> Value {
        self.json
    }

    /// Returns the field `name`, which is `null` if the server has not sent it. The function only determines
    /// the field's type. Use [`field!`](crate::field), which derives both from one name.
    pub fn field<F>(&self, name: &str, _: fn(&T) -> &F) -> Reply<F> {
        Reply::new(self.json[name].clone())
    }

    /// Returns the text of a JSON string without validating it as a `T`, or an empty text for other values.
    pub fn text(&self) -> String {
        self.json.as_str().unwrap_or_default().to_owned()
    }
}

impl<T: DeserializeOwned> Reply<T> {
    /// Parses the whole value.
    pub fn parse(&self) -> serde_json::Result<T> {
        T::deserialize(&self.json)
    }
}

impl<T: DeserializeOwned + Default> Reply<T> {
    /// Parses the whole value, or returns the default if it is absent or not a `T`.
    pub fn or_default(&self) -> T {
        self.parse().unwrap_or_default()
    }
}

impl<T> Reply<Vec<T>> {
    /// Returns the items of a list; an absent list has none.
    pub fn items(self) -> Vec<Reply<T>> {
        match self.json {
            Value::Array(items) => items.into_iter().map(Reply::new).collect(),
            _ => Vec::new(),
        }
    }
}

impl<T> Reply<Option<T>> {
    /// Returns the value, unless it is absent or `null`.
    pub fn present(self) -> Option<Reply<T>> {
        (!self.json.is_null()).then(|| Reply::new(self.json))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::AccountDetails;

    #[test]
    fn reply_tolerates_unknown_and_missing_fields() {
        let sent = json!({ "name": "Ann", "messages": 2, "added_later": [1] });
        let reply = Reply::<AccountDetails>::deserialize(&sent).expect("any JSON");
        assert_eq!(serde_json::to_value(&reply).expect("JSON"), sent);
        assert_eq!(field!(reply, account.name).text(), "Ann");
        assert_eq!(field!(reply, messages).parse().expect("a number"), 2);
        assert!(field!(reply, account.quota_octets).present().is_none());
        assert!(field!(reply, account.forward).items().is_empty());
        assert!(!field!(reply, account.shared).or_default());
    }
}
