//! The PatchObject of an update (RFC 8620 §5.3).

use serde_json::{Map, Value};

use super::error::SetError;
use super::error_type::ErrorType;

/// One entry of a PatchObject.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Patch {
    /// The key, as the client has written it.
    pub(crate) path: String,
    /// The tokens of the JSON pointer; at least one.
    tokens: Vec<String>,
    pub(crate) value: Value,
}

/// Maximum tokens of a path. No object is nested more deeply outside of arrays.
const PATH_TOKENS: usize = 8;

pub(crate) fn invalid_patch(why: impl Into<String>) -> SetError {
    SetError::new(ErrorType::InvalidPatch, why)
}

impl Patch {
    /// Reads a PatchObject. Fails if one path is the prefix of another.
    pub(crate) fn parse_all(object: Value) -> Result<Vec<Self>, SetError> {
        let Value::Object(object) = object else { return Err(invalid_patch("not an object")) };
        let mut patches = Vec::with_capacity(object.len());
        for (path, value) in object {
            let unescaped = |token: &str| token.replace("~1", "/").replace("~0", "~");
            let tokens: Vec<String> = path.split('/').take(PATH_TOKENS + 1).map(unescaped).collect();
            if tokens.len() > PATH_TOKENS {
                return Err(invalid_patch(format!("{path} does not exist")));
            }
            patches.push(Self { path, tokens, value });
        }
        patches.sort_unstable_by(|one, other| one.tokens.cmp(&other.tokens));
        match patches.windows(2).find(|pair| pair[1].tokens.starts_with(&pair[0].tokens)) {
            Some(pair) => Err(invalid_patch(format!("{} is a prefix of {}", pair[0].path, pair[1].path))),
            None => Ok(patches),
        }
    }

    pub(crate) fn property(&self) -> &str {
        &self.tokens[0]
    }

    /// Returns the tokens after the property.
    pub(crate) fn keys(&self) -> &[String] {
        &self.tokens[1..]
    }

    /// Returns whether the patch would leave `object` as it is. Fails if its path leads into an array, or
    /// through something that does not exist.
    fn keeps(&self, object: &Value) -> Result<bool, SetError> {
        let mut current = object;
        for token in &self.tokens {
            if !current.is_object() {
                return Err(invalid_patch(format!("{} does not exist", self.path)));
            }
            current = &current[token.as_str()];
        }
        Ok(*current == self.value)
    }
}

/// Applies patches to an object. Fails if a path leads into an array, or through something that does not exist.
pub(crate) fn apply(object: &mut Map<String, Value>, patches: Vec<Patch>) -> Result<(), SetError> {
    for Patch { path, mut tokens, value } in patches {
        let name = tokens.pop().unwrap_or_default();
        let parent =
            tokens.iter().try_fold(&mut *object, |parent, token| parent.get_mut(token)?.as_object_mut());
        let parent = parent.ok_or_else(|| invalid_patch(format!("{path} does not exist")))?;
        match value {
            Value::Null => parent.remove(&name),
            value => parent.insert(name, value),
        };
    }
    Ok(())
}

/// Returns the properties in which `new` differs from `old`, with null for those that it lacks.
pub(crate) fn differences(old: &Map<String, Value>, new: &Map<String, Value>) -> Map<String, Value> {
    let mut changed = Map::new();
    for name in old.keys().chain(new.keys().filter(|name| !old.contains_key(*name))) {
        let value = new.get(name).unwrap_or(&Value::Null);
        if old.get(name).unwrap_or(&Value::Null) != value {
            changed.insert(name.clone(), value.clone());
        }
    }
    changed
}

/// Fails if one of the patches would change `object`, which has the properties that a client cannot set.
pub(crate) fn check_unchanged(patches: &[Patch], object: &Value) -> Result<(), SetError> {
    let mut changed = Vec::new();
    for patch in patches {
        if object.get(patch.property()).is_none() || !patch.keeps(object)? {
            changed.push(patch.path.as_str());
        }
    }
    match changed.is_empty() {
        true => Ok(()),
        false => Err(SetError::invalid(changed, "these properties cannot be changed")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn error(patch: Value) -> Value {
        let object = json!({"size": 7, "to": [{"name": "a"}], "rights": {"a/b": true}});
        let checked = Patch::parse_all(patch).and_then(|patches| check_unchanged(&patches, &object));
        checked.err().map_or(Value::Null, |error| error.into_value()["type"].take())
    }

    #[test]
    fn only_identical_values_leave_object_unchanged() {
        assert_eq!(error(json!({"size": 7, "rights/a~1b": true, "rights/c": null})), Value::Null);
        for changing in [json!({"size": 8}), json!({"rights/a~1b": null}), json!({"unknown": null})] {
            assert_eq!(error(changing), "invalidProperties");
        }
        let nested = json!({"rights": {}, "rights-": 1, "rights/c": null});
        for invalid in [json!([]), json!({"to/0/name": "a"}), json!({"rights/c/d": 1}), nested] {
            assert_eq!(error(invalid), "invalidPatch");
        }
    }
}
