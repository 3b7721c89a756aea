//! Checks the claims of an ID token (OpenID Connect Core 1.0 §3.1.3.7), and reads the user's groups from them.

use serde_json::Value;

use super::console_config::{ConsoleConfig, GroupRole};
use super::token_claims::{Claims, text, texts};

/// Fails unless a token with a valid signature, issuer and lifetime was issued for this client and this login.
pub(super) fn check(claims: &Claims, client_id: &str, nonce: &str) -> Result<(), String> {
    let audience = texts(claims, &["aud"]);
    if !audience.contains(&client_id) {
        return Err(format!("its audience is {audience:?}, not the console's client id"));
    }
    let party = text(claims, "azp");
    if party.map_or(audience.len() > 1, |party| party != client_id) {
        return Err("it was issued to another client (azp)".into());
    }
    if text(claims, "nonce") != Some(nonce) {
        return Err("its nonce is not that of this login".into());
    }
    match text(claims, "sub").is_some() && claims.get("iat").is_some_and(Value::is_number) {
        true => Ok(()),
        false => Err("it lacks the claim sub or iat".into()),
    }
}

/// Returns the configured roles of the user's groups, or the reason why the groups are not known.
pub(super) fn roles(claims: &Claims, console: &ConsoleConfig) -> Result<Vec<GroupRole>, String> {
    if console.roles.is_empty() {
        return Ok(Vec::new());
    }
    let name = &console.groups_claim;
    let groups = match groups_claim(claims, name) {
        Some(Value::Array(groups)) => groups.as_slice(),
        Some(group @ Value::String(_)) => std::slice::from_ref(group),
        Some(_) => return Err(format!("the claim {name:?} is neither a text nor a list")),
        // Entra ID leaves the claim out if it would have more than 200 groups, and marks the token instead.
        None if claims.contains_key("hasgroups")
            || claims.get("_claim_names").is_some_and(|names| names.get(name).is_some()) =>
        {
            return Err(format!("the user has too many groups for the claim {name:?} (overage)"));
        }
        None if console.groups_claim_optional => &[],
        None => return Err(format!("the token has no claim {name:?}")),
    };
    let is_member = |role: &&GroupRole| groups.iter().any(|group| group.as_str() == Some(&role.group));
    Ok(console.roles.iter().filter(is_member).cloned().collect())
}

/// Returns the claim with this name, or else the value at this path, such as `realm_access.roles`.
pub(super) fn groups_claim<'c>(claims: &'c Claims, name: &str) -> Option<&'c Value> {
    let nested = || {
        let mut parts = name.split('.');
        let outer = claims.get(parts.next()?)?;
        parts.try_fold(outer, |value, part| value.get(part))
    };
    claims.get(name).or_else(nested).filter(|value| !value.is_null())
}
