//! Arguments taken from earlier responses of the same request (RFC 8620 §3.7).

use serde::Deserialize;
use serde_json::{Map, Value};

use super::error::{MethodError, MethodResult};
use crate::limits;

/// A response: name, arguments, call id.
pub(super) type Response = (String, Value, String);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ResultReference {
    result_of: String,
    name: String,
    path: String,
}

/// Resolves result references: an argument named `#name` becomes `name`, with the value that it refers to.
pub(super) fn resolve(
    arguments: Map<String, Value>,
    responses: &[Response],
) -> MethodResult<Map<String, Value>> {
    if !arguments.keys().any(|name| name.starts_with('#')) {
        return Ok(arguments);
    }
    let mut resolved = Map::new();
    for (name, value) in arguments {
        let (name, value) = match name.strip_prefix('#') {
            Some(name) => (name.to_owned(), find(value, responses)?),
            None => (name, value),
        };
        if resolved.contains_key(&name) {
            return Err(MethodError::invalid(format!("{name} is given twice")));
        }
        resolved.insert(name, value);
    }
    Ok(resolved)
}

fn find(reference: Value, responses: &[Response]) -> MethodResult {
    let invalid = |why: String| MethodError::described("invalidResultReference", why);
    let ResultReference { result_of, name, path } =
        serde_json::from_value(reference).map_err(|error| invalid(error.to_string()))?;
    let response = responses.iter().find(|(_, _, call)| *call == result_of);
    let Some((_, arguments, _)) = response.filter(|(found, ..)| *found == name) else {
        return Err(invalid(format!("no response {name} for call {result_of}")));
    };
    evaluate(arguments, &path).ok_or_else(|| invalid(format!("cannot resolve the path {path}")))
}

/// Follows a JSON Pointer (RFC 6901). `*` stands for all items of an array, and results that are arrays
/// themselves are flattened.
fn evaluate(value: &Value, path: &str) -> Option<Value> {
    if path.is_empty() {
        return Some(value.clone());
    }
    let (token, rest) = split(path)?;
    match value {
        Value::Array(items) if token == "*" => {
            let mut found = Vec::new();
            for item in items {
                match evaluate(item, rest)? {
                    Value::Array(inner) => found.extend(inner),
                    single => found.push(single),
                }
                if found.len() > limits::JMAP_QUERY_IDS {
                    return None;
                }
            }
            Some(Value::Array(found))
        }
        Value::Array(items) => evaluate(items.get(token.parse::<usize>().ok()?)?, rest),
        Value::Object(fields) => evaluate(fields.get(&token.replace("~1", "/").replace("~0", "~"))?, rest),
        _ => None,
    }
}

/// Splits off the first token of a pointer.
fn split(path: &str) -> Option<(&str, &str)> {
    let path = path.strip_prefix('/')?;
    Some(path.find('/').map_or((path, ""), |end| path.split_at(end)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn resolved(reference: Value) -> MethodResult<Value> {
        let list = json!({"list": [{"id": "t1", "emailIds": ["a", "b"]}, {"id": "t2", "emailIds": ["c"]}], "x/y~": [5]});
        let responses = [("Thread/get".to_owned(), list, "t1".to_owned())];
        let arguments = Map::from_iter([("#ids".to_owned(), reference)]);
        resolve(arguments, &responses).map(|arguments| arguments["ids"].clone())
    }

    fn reference(path: &str) -> Value {
        json!({"resultOf": "t1", "name": "Thread/get", "path": path})
    }

    /// The example of RFC 8620 §3.7.
    #[test]
    fn references_map_through_arrays() {
        assert_eq!(resolved(reference("/list/*/emailIds")), Ok(json!(["a", "b", "c"])));
        assert_eq!(resolved(reference("/list/*/id")), Ok(json!(["t1", "t2"])));
        assert_eq!(resolved(reference("/list/1/emailIds/0")), Ok(json!("c")));
        assert_eq!(resolved(reference("/x~1y~0/0")), Ok(json!(5)));
    }

    #[test]
    fn wrong_references_are_rejected() {
        for wrong in ["/list/*/no", "/list/7", "list", "/list/x", "/list/0/id/x"] {
            assert!(resolved(reference(wrong)).is_err(), "{wrong}");
        }
        for wrong in [
            json!(null),
            json!({"resultOf": "t0", "name": "Thread/get", "path": ""}),
            json!({"resultOf": "t1", "name": "Email/get", "path": ""}),
        ] {
            assert!(resolved(wrong).is_err());
        }
        let twice = Map::from_iter([("#ids".to_owned(), reference("/list")), ("ids".to_owned(), json!([]))]);
        assert!(resolve(twice, &[]).is_err());
    }
}
