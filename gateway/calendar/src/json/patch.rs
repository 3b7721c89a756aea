//! Applies and computes a PatchObject (JSCalendar §1.5.9).

use serde_json::{Map, Value};

/// A JSON object.
pub type Json = Map<String, Value>;

/// Octets of a name that a computed patch repeats in order to remove its member.
const NAME_OCTETS: usize = 255;

/// Applies all entries that it can, and returns the paths of the others. A missing map at the top level, and a
/// missing entry of `recurrenceOverrides`, count as empty.
pub fn apply<'p>(object: &mut Json, patch: &'p Json) -> Vec<&'p str> {
    let is_nested =
        |path: &str| path.match_indices('/').take(8).any(|(at, _)| patch.contains_key(&path[..at]));
    let failed = patch.iter().filter(|(path, value)| is_nested(path) || set(object, path, value).is_none());
    failed.map(|(path, _)| path.as_str()).collect()
}

fn set(mut object: &mut Json, path: &str, value: &Value) -> Option<()> {
    let mut tokens: Vec<String> =
        path.splitn(9, '/').map(|it| it.replace("~1", "/").replace("~0", "~")).collect();
    let last = tokens.pop()?;
    let may_be_missing = tokens.len() == 1 || tokens.len() == 2 && tokens[0] == "recurrenceOverrides";
    for token in tokens {
        if may_be_missing && !object.contains_key(&token) {
            if value.is_null() {
                return Some(());
            }
            object.insert(token.clone(), Json::new().into());
        }
        object = object.get_mut(&token)?.as_object_mut()?;
    }
    match value {
        Value::Null => object.remove(&last),
        _ => object.insert(last, value.clone()),
    };
    Some(())
}

/// Returns the names at the top level that have different values.
pub fn changed<'j>(old: &'j Json, new: &'j Json) -> impl Iterator<Item = &'j str> {
    let removed = old.keys().filter(|name| !new.contains_key(*name));
    let different = new.iter().filter(|(name, value)| old.get(*name) != Some(value)).map(|(name, _)| name);
    removed.chain(different).map(String::as_str)
}

/// Returns the patch that turns `old` into `new`. Its size follows that of `new`.
pub(super) fn between(old: &Json, new: &Json) -> Json {
    let mut patch = Json::new();
    add_differences(&mut patch, "", old, new);
    patch
}

fn add_differences(patch: &mut Json, prefix: &str, old: &Json, new: &Json) {
    for name in changed(old, new) {
        let path = format!("{prefix}{}", name.replace('~', "~0").replace('/', "~1"));
        match (old.get(name), new.get(name)) {
            (Some(Value::Object(old)), Some(Value::Object(new)))
                if prefix.matches('/').count() < 2
                    && name.len() <= NAME_OCTETS
                    && old.len() <= 2 * new.len() + 2
                    && old.keys().all(|name| name.len() <= NAME_OCTETS) =>
            {
                add_differences(patch, &format!("{path}/"), old, new);
            }
            (_, value) => drop(patch.insert(path, value.cloned().unwrap_or_default())),
        }
    }
}

/// Returns a member that is a string.
pub(super) fn text<'j>(object: &'j Json, name: &str) -> Option<&'j str> {
    object.get(name)?.as_str()
}

/// Returns the members of a member that is an object.
pub(super) fn members<'j>(
    object: &'j Json,
    name: &str,
) -> impl Iterator<Item = (&'j String, &'j Value)> + use<'j> {
    object.get(name).and_then(Value::as_object).into_iter().flatten()
}

/// Returns the objects in a member that maps ids to objects.
pub(super) fn entries_mut<'j>(
    object: &'j mut Json,
    name: &str,
) -> impl Iterator<Item = &'j mut Json> + use<'j> {
    let entries = object.get_mut(name).and_then(Value::as_object_mut).into_iter().flatten();
    entries.filter_map(|(_, entry)| entry.as_object_mut())
}
