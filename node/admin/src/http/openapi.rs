//! The description of the API in OpenAPI 3.1. It is derived from the types of the handlers, so that it always
//! matches the handlers.

use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};
use sterna_node_api::LimitedRoleName;
use sterna_node_api::{ErrorReply, ExportedMessageView, ImportedMessageView, ProblemView, UploadView};
use sterna_storage_directory::LimitedRole;

use super::access::Access;
use super::mail_access::MailAccess;
use super::problem;
use super::routes::{self, Route};

/// Tag of the routes that need no login.
const OPEN: &str = "Without a login";

/// Describes all routes.
pub fn document() -> Value {
    let mut settings = SchemaSettings::draft2020_12();
    settings.definitions_path = "/components/schemas".into();
    let mut generator = settings.into_generator();
    let error = generator.subschema_for::<ErrorReply>();
    let details = generator.subschema_for::<ProblemView>();
    // The lines within a stream of messages have no place in an operation, so only its text names them.
    generator.subschema_for::<ImportedMessageView>();
    generator.subschema_for::<ExportedMessageView>();
    generator.subschema_for::<UploadView>();
    let mut paths = Map::new();
    let mut tags = Vec::new();
    for section in routes::sections() {
        tags.push(json!({ "name": section.title, "description": section.introduction }));
        for route in section.routes {
            let path = paths.entry(route.path).or_insert_with(|| json!({}));
            path[route.method.as_str().to_lowercase()] = operation(&route, section.title, &mut generator);
        }
    }
    // The routes of regions have two sections with one title.
    tags.dedup();
    paths.insert(
        "/openapi.json".into(),
        json!({ "get": {
        "operationId": "get_openapi_json",
        "summary": "Returns the description of this API in OpenAPI 3.1",
        "tags": [OPEN],
        "security": [],
        "responses": { "200": { "description": "Success", "content": { "application/json": {} } } },
    } }),
    );
    let mut document = json!({
        "openapi": "3.1.0",
        "info": { "title": "Sterna admin API", "version": "1" },
        "servers": [{ "url": "/v1" }],
        "tags": tags,
        "paths": paths,
        "security": [{ "token": [] }, { "session": [], "csrf": [] }],
        "components": {
            "schemas": generator.take_definitions(true),
            "responses": { "error": {
                "description": "The request has failed",
                "content": { "application/json": { "schema": error }, problem::MEDIA_TYPE: { "schema": details } },
            } },
            "securitySchemes": {
                "token": { "type": "http", "scheme": "bearer", "description": "The admin token" },
                "session": { "type": "apiKey", "in": "cookie", "name": "sterna_session" },
                "csrf": { "type": "apiKey", "in": "header", "name": "X-CSRF-Token" },
            },
        },
    });
    limit_integers(&mut document);
    document
}

/// Adds the minimum and maximum to the schema of each integer type, because JSON numbers have no range of
/// their own.
fn limit_integers(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(limit_integers),
        Value::Object(fields) => {
            let (least, greatest) = match fields.get("format").and_then(Value::as_str) {
                Some("uint32") => (json!(0), json!(u32::MAX)),
                Some("uint64" | "uint") => (json!(0), json!(u64::MAX)),
                Some("int64") => (json!(i64::MIN), json!(i64::MAX)),
                _ => return fields.values_mut().for_each(limit_integers),
            };
            fields.entry("minimum").or_insert(least);
            fields.entry("maximum").or_insert(greatest);
        }
        _ => {}
    }
}

fn operation(route: &Route, tag: &str, generator: &mut SchemaGenerator) -> Value {
    let described = (route.description)(generator);
    let names = route.path.split('{').skip(1).filter_map(|rest| rest.split('}').next());
    let mut parameters: Vec<Value> = names
        .zip(described.path)
        .map(|(name, schema)| json!({ "name": name, "in": "path", "required": true, "schema": schema }))
        .collect();
    parameters.extend(described.parameters);
    let mut operation = json!({
        "operationId": id(route),
        "summary": route.summary,
        "description": description(route),
        "tags": [tag],
        "parameters": parameters,
        "responses": { "default": { "$ref": "#/components/responses/error" } },
    });
    if route.access == Access::Anyone {
        operation["security"] = json!([]);
    }
    if let Some(body) = described.request {
        operation["requestBody"] = body;
    }
    if let Some((status, content)) = described.response {
        operation["responses"][status.to_string()] = json!({ "description": "Success", "content": content });
        if described.is_tagged {
            let text = "Revision of the object. Send it in If-Match to make a change conditional.";
            let tag = json!({ "description": text, "required": true, "schema": { "type": "string" } });
            operation["responses"][status.to_string()]["headers"] = json!({ "ETag": tag });
        }
    }
    operation
}

/// Returns the operation id, which generated clients use as a name, for example `patch_accounts_address`.
fn id(route: &Route) -> String {
    let words = route.path.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty());
    let method = route.method.as_str().to_lowercase();
    std::iter::once(method.as_str()).chain(words).collect::<Vec<_>>().join("_")
}

/// Returns up to three paragraphs: the callers, the details and the errors.
fn description(route: &Route) -> String {
    let mut text = format!("For {}.{}", callers(route.access), mail_access(route));
    if !route.limited.is_empty() {
        let name = |role: &LimitedRole| json!(LimitedRoleName::from(*role)).to_string().replace('"', "`");
        let names: Vec<String> = route.limited.iter().map(name).collect();
        text += &format!("\nAlso for these limited roles: {}.", names.join(", "));
    }
    for (index, line) in route.remarks.iter().map(|line| line.trim_start()).enumerate() {
        text += if index == 0 || line.starts_with("Errors: ") { "\n\n" } else { " " };
        text += line;
    }
    text
}

/// Returns a sentence, with a leading space, that says when administrators need the right `mail_access`.
fn mail_access(route: &Route) -> String {
    let condition = match route.mail_access {
        _ if route.access == Access::Own => return String::new(),
        _ if route.access == Access::Unattended => String::new(),
        MailAccess::Free => return String::new(),
        MailAccess::Always | MailAccess::ForOthers => String::new(),
        MailAccess::Except(_) | MailAccess::BySettings(_) => {
            format!(", except for `{}`", route.mail_access.free_fields().join("`, `"))
        }
        MailAccess::ToDelete if route.path.ends_with("{action}") => " for `cancel`".to_owned(),
        MailAccess::ToDelete => String::new(),
        MailAccess::IfInUse => " if mail already goes to the address".to_owned(),
    };
    format!(" Administrators need `mail_access`{condition}.")
}

fn callers(access: Access) -> &'static str {
    match access {
        Access::Server | Access::Limited => "administrators of the server",
        Access::Admins => "all administrators, who see and change what belongs to their domains",
        Access::Domain | Access::Address => "administrators of the domain",
        Access::Account => "administrators of the domain, and the account itself",
        Access::Group => "administrators of the domain, and the owners of the group",
        Access::Own => "the account itself, and the admin token",
        Access::Unattended => {
            "the account itself, the admin token, and administrators of the domain if the account is shared or \
             suspended"
        }
        Access::Anyone => "everyone, without a login",
        Access::Everyone | Access::EveryToken => "every account",
    }
}
