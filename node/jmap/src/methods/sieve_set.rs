//! `SieveScript/set` and `SieveScript/validate` (RFC 9661 §2.4, §2.6). All changes of a call are one transaction.

use std::collections::HashMap;

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_delivery::scripts::parse_within_budget;
use sterna_gateway_login::Protocol;
use sterna_gateway_sieve::{SIEVE_SCRIPT_OCTETS, Script};
use sterna_storage_directory::{ACCOUNT_SCRIPTS, ScriptId, check_script_name};

use super::scripts::{Scripts, ShownScript};
use super::sieve_get::{LIST, hashes, object};
use crate::console_script::CONSOLE_SCRIPT;
use crate::objects::{SetArguments, SetResults};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::request::{Request, arguments};

/// Stored octets of a file for each octet of its content, at most. Quoted-printable takes three and its line breaks.
const ENCODED_PER_OCTET: u64 = 4;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    #[serde(flatten)]
    set: SetArguments,
    on_success_activate_script: Option<String>,
    on_success_deactivate_script: Option<bool>,
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    check_credential(request).await?;
    // Bulwark deactivates a script with null, as drafts of the RFC did.
    let is_draft_form = given.get("onSuccessActivateScript").is_some_and(Value::is_null)
        && ["create", "update", "destroy", "onSuccessDeactivateScript"]
            .iter()
            .all(|name| given.get(name).is_none());
    let mut given: Arguments = arguments(given)?;
    given.on_success_deactivate_script.get_or_insert(is_draft_form);
    let mut attempt = 0;
    loop {
        let (before, scripts) = Scripts::edit(request, attempt).await?;
        let old = LIST.publish(request, &hashes(&scripts)).await;
        given.set.check(&old)?;
        let mut edit = Edit { request, scripts, created: HashMap::new() };
        let results = Box::pin(edit.run(&given)).await;
        let Edit { scripts, created, .. } = edit;
        if scripts.commit(request, &before).await? {
            request.created.extend(created);
            let new = LIST.publish(request, &hashes(&scripts)).await;
            return Ok(results.into_value(&ids::account(request.id()), &old, &new));
        }
        attempt += 1;
    }
}

/// Fails for the webmail, and for an app password that does not work in ManageSieve. A script can go on forwarding
/// mail after the session has ended or the password is deleted.
async fn check_credential(request: &Request<'_>) -> MethodResult<()> {
    if request.mail_session.is_some() {
        return Err(MethodError::described(ErrorType::Forbidden, "change filters in My account"));
    }
    let refusal = "filters need an app password that also works for ManageSieve";
    request.check_app_password(Protocol::ManageSieve, refusal).await
}

/// One attempt of a call, on scripts in memory.
struct Edit<'r> {
    request: &'r Request<'r>,
    scripts: Scripts,
    /// The ids of the new scripts, by creation id.
    created: HashMap<String, String>,
}

impl Edit<'_> {
    async fn run(&mut self, given: &Arguments) -> SetResults {
        // What the client expects of each script, from what it had and what it has sent.
        let mut expected: HashMap<ScriptId, Map<String, Value>> =
            self.scripts.shown().iter().map(|script| (script.id, object(script))).collect();
        let mut results = SetResults::default();
        for (key, properties) in given.set.create.iter().flatten() {
            match self.create(properties).await {
                Ok(id) => {
                    self.created.insert(key.clone(), LIST.id(id));
                    expected.insert(id, properties.as_object().cloned().unwrap_or_default());
                }
                Err(error) => drop(results.not_created.insert(key.clone(), error.into_value())),
            }
        }
        for (key, patch) in given.set.update.iter().flatten() {
            match self.update(key, patch).await {
                Ok(id) => {
                    expected.entry(id).or_default().extend(patch.as_object().cloned().unwrap_or_default());
                    results.update(LIST.id(id), Ok(Value::Null));
                }
                Err(error) => results.update(key.clone(), Err(error)),
            }
        }
        for key in given.set.destroy.iter().flatten() {
            let id = self.id(key).map_or_else(|| key.clone(), |id| LIST.id(id));
            if !results.destroyed.contains(&id) {
                results.destroy(id, self.destroy(key));
            }
        }
        if [&results.not_created, &results.not_updated, &results.not_destroyed]
            .iter()
            .all(|map| map.is_empty())
        {
            self.activate(given);
        }
        self.report(&expected, &mut results);
        results
    }

    /// Reports the new scripts, and all properties that are not as the client expects.
    fn report(&self, expected: &HashMap<ScriptId, Map<String, Value>>, results: &mut SetResults) {
        for (key, id) in &self.created {
            results.created.insert(key.clone(), json!({"id": id}));
        }
        for script in self.scripts.shown() {
            let id = LIST.id(script.id);
            let mut changed = object(&script);
            changed.retain(|name, value| {
                expected.get(&script.id).and_then(|known| known.get(name)) != Some(value)
            });
            match self.created.iter().find(|(_, created)| **created == id) {
                Some((key, _)) => drop(results.created.insert(key.clone(), changed.into())),
                None if changed.is_empty() => {}
                None => results.update(id, Ok(changed.into())),
            }
        }
    }

    fn activate(&mut self, given: &Arguments) {
        let wanted = given.on_success_activate_script.as_deref().and_then(|key| self.find(key).ok());
        let wanted = wanted.map(|script| script.id);
        if wanted.is_some() || given.on_success_deactivate_script == Some(true) {
            self.scripts.activate(wanted);
        }
    }

    fn id(&self, key: &str) -> Option<ScriptId> {
        let own = key.strip_prefix('#').and_then(|key| self.created.get(key));
        LIST.parse_id(own.map(String::as_str).or_else(|| self.request.resolve(key))?)
    }

    fn find(&self, key: &str) -> Result<ShownScript<'_>, SetError> {
        let id = self.id(key).ok_or_else(SetError::not_found)?;
        self.scripts.shown().into_iter().find(|script| script.id == id).ok_or_else(SetError::not_found)
    }

    async fn create(&mut self, properties: &Value) -> Result<ScriptId, SetError> {
        let properties =
            properties.as_object().ok_or_else(|| SetError::invalid::<&str>([], "not an object"))?;
        check_properties(properties, &Map::from_iter([("isActive".to_owned(), false.into())]))?;
        if self.scripts.shown().len() >= ACCOUNT_SCRIPTS {
            return Err(SetError::new(ErrorType::OverQuota, format!("at most {ACCOUNT_SCRIPTS} scripts")));
        }
        let id = rand::random();
        let name = self.name(id, properties.get("name").unwrap_or(&Value::Null))?;
        let text =
            content(self.request, properties.get("blobId").and_then(Value::as_str).unwrap_or_default())
                .await?;
        self.scripts.put(id, name, text);
        Ok(id)
    }

    async fn update(&mut self, key: &str, patch: &Value) -> Result<ScriptId, SetError> {
        let script = self.find(key)?;
        let id = script.id;
        let patch = patch.as_object().filter(|patch| !patch.keys().any(|path| path.contains('/')));
        let patch = patch
            .ok_or_else(|| SetError::new(ErrorType::InvalidPatch, "properties can only be replaced whole"))?;
        let current = object(&script);
        check_properties(patch, &current)?;
        let changed = |name: &str| patch.get(name).filter(|value| current.get(name) != Some(value));
        if changed("name").or(changed("blobId")).is_none() {
            return Ok(id);
        }
        if script.has_note {
            return Err(belongs_to_note());
        }
        let name = changed("name").map_or_else(|| Ok(script.name.to_owned()), |name| self.name(id, name))?;
        let text = match changed("blobId") {
            Some(blob) => content(self.request, blob.as_str().unwrap_or_default()).await?,
            None => script.text.to_owned(),
        };
        self.scripts.put(id, name, text);
        Ok(id)
    }

    fn destroy(&mut self, key: &str) -> Result<(), SetError> {
        let ShownScript { id, is_active, has_note, .. } = self.find(key)?;
        if has_note {
            return Err(belongs_to_note());
        }
        if is_active {
            return Err(SetError::new(ErrorType::SieveIsActive, "deactivate the script first"));
        }
        self.scripts.remove(id);
        Ok(())
    }

    /// Returns the name for a script. With null, the server chooses one.
    fn name(&self, id: ScriptId, given: &Value) -> Result<String, SetError> {
        let name = given.as_str().map_or_else(|| format!("script-{}", LIST.id(id)), str::to_owned);
        check_script_name(&name).map_err(|error| SetError::invalid(["name"], error.to_string()))?;
        if name == CONSOLE_SCRIPT {
            return Err(SetError::invalid(["name"], "the name is reserved for the out-of-office reply"));
        }
        match self.scripts.shown().iter().find(|other| other.name == name && other.id != id) {
            Some(other) => {
                let error = SetError::new(ErrorType::AlreadyExists, "another script has this name");
                Err(error.with("existingId", LIST.id(other.id)))
            }
            None => Ok(name),
        }
    }
}

/// Fails unless each property can be set to a value of its type, or has its value in `current`.
fn check_properties(given: &Map<String, Value>, current: &Map<String, Value>) -> Result<(), SetError> {
    let is_valid = |name: &str, value: &Value| match name {
        "name" => value.is_null() || value.is_string(),
        "blobId" => value.is_string(),
        name => current.get(name) == Some(value),
    };
    let invalid: Vec<&str> =
        given.iter().filter(|(name, value)| !is_valid(name, value)).map(|(name, _)| &**name).collect();
    match invalid.is_empty() {
        true => Ok(()),
        false => Err(SetError::invalid(invalid, "the property cannot be set to this value")),
    }
}

/// Returns the error for a change of the console's script (RFC 9661 §4).
fn belongs_to_note() -> SetError {
    SetError::new(ErrorType::Forbidden, "only VacationResponse/set and the console change this script")
}

/// Reads a file, and checks that it is a valid script.
async fn content(request: &Request<'_>, blob_id: &str) -> Result<String, SetError> {
    let missing = || SetError::invalid(["blobId"], "there is no such file");
    let too_large =
        || SetError::new(ErrorType::TooLarge, format!("a script has at most {SIEVE_SCRIPT_OCTETS} octets"));
    let invalid = |why: String| SetError::new(ErrorType::InvalidSieve, why);
    let blobs = request.blobs();
    let blob = blobs.open(&blobs.id(blob_id).ok_or_else(missing)?).await?.ok_or_else(missing)?;
    if blob.stored_octets() > SIEVE_SCRIPT_OCTETS as u64 * ENCODED_PER_OCTET {
        return Err(too_large());
    }
    let (octets, _memory) = blobs.load_owned(blob).await?;
    if octets.len() > SIEVE_SCRIPT_OCTETS {
        return Err(too_large());
    }
    let text = String::from_utf8(octets).ok().filter(|text| !text.is_empty());
    let text = text.ok_or_else(|| invalid("a script is UTF-8, and not empty".to_owned()))?;
    let parsed = parse_within_budget(&text, || Script::parse(&text).map(drop)).await?;
    parsed.map_err(|error| invalid(error.to_string()))?;
    Ok(text)
}

pub(crate) async fn validate(request: &mut Request<'_>, given: Value) -> MethodResult {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct ValidateArguments {
        blob_id: String,
    }
    let ValidateArguments { blob_id } = arguments(given)?;
    let error = content(request, &blob_id).await.err().map(SetError::into_value);
    Ok(json!({"accountId": ids::account(request.id()), "error": error}))
}
