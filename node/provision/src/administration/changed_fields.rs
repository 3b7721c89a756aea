//! What the log says about a change.

use serde::Serialize;

/// Returns the names of the fields that a change sets, never their values.
pub fn changed_fields(change: &impl Serialize) -> String {
    match serde_json::to_value(change) {
        Ok(serde_json::Value::Object(fields)) => fields.keys().cloned().collect::<Vec<_>>().join(","),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use sterna_node_api::AccountChange;

    use super::*;

    #[test]
    fn changed_fields_contain_no_values() {
        let change = AccountChange {
            password: Some(Some("secret".into())),
            forward: Some(Vec::new()),
            ..AccountChange::default()
        };
        let fields = changed_fields(&change);
        assert!(fields == "forward,password" || fields == "password,forward", "{fields}");
    }
}
