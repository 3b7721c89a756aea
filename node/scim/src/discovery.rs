//! The documents that describe the service (RFC 7644 §4, RFC 7643 §5 to §7). `base` is the URL of the service.

use serde_json::{Value, json};

use crate::query::SCIM_PAGE_RESOURCES;
use crate::schema::{Attribute, ENTERPRISE_EXTENSION, EXTERNAL_ID, GROUP, ResourceType, Type, USER};

/// Returns the features of the service.
pub fn service_provider_config(base: &str) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ServiceProviderConfig"],
        "patch": { "supported": true },
        // authentik puts `maxOperations` operations into one PATCH, and all of them if it is 0.
        "bulk": { "supported": false, "maxOperations": 1000, "maxPayloadSize": 0 },
        "filter": { "supported": true, "maxResults": SCIM_PAGE_RESOURCES },
        "changePassword": { "supported": false },
        "sort": { "supported": false },
        "etag": { "supported": false },
        "authenticationSchemes": [{
            "type": "oauthbearertoken",
            "name": "API token",
            "description": "An API token of an administrator of the domain",
            "primary": true,
        }],
        "meta": { "resourceType": "ServiceProviderConfig", "location": format!("{base}/ServiceProviderConfig") },
    })
}

/// Returns the types of resources.
pub fn resource_types(base: &str) -> Vec<Value> {
    let describe = |kind: &ResourceType| {
        let mut described = json!({
            "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ResourceType"],
            "id": kind.name,
            "name": kind.name,
            "endpoint": format!("/{}", kind.endpoint),
            "schema": kind.schema,
            "meta": { "resourceType": "ResourceType", "location": format!("{base}/ResourceTypes/{}", kind.name) },
        });
        if let Some(extension) = kind.extension() {
            described["schemaExtensions"] = json!([{ "schema": extension.name, "required": false }]);
        }
        described
    };
    vec![describe(&USER), describe(&GROUP)]
}

/// Returns the schemas of all resources.
pub fn schemas(base: &str) -> Vec<Value> {
    let schema = |id: &str, name: &str, attributes: Vec<Value>| {
        json!({
            "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Schema"],
            "id": id,
            "name": name,
            "attributes": attributes,
            "meta": { "resourceType": "Schema", "location": format!("{base}/Schemas/{id}") },
        })
    };
    let mut schemas = Vec::new();
    for kind in [&USER, &GROUP] {
        let own =
            kind.attributes.iter().filter(|one| one.name != EXTERNAL_ID && !one.name.starts_with("urn:"));
        schemas.push(schema(
            kind.schema,
            kind.name,
            own.map(|one| describe(one, one.name == kind.unique)).collect(),
        ));
        if let Some(extension) = kind.extension() {
            let name = if extension.name == ENTERPRISE_EXTENSION { "EnterpriseUser" } else { "MailGroup" };
            schemas.push(schema(extension.name, name, describe_parts(extension)));
        }
    }
    schemas
}

fn describe_parts(attribute: &Attribute) -> Vec<Value> {
    attribute.sub_attributes().iter().map(|part| describe(part, false)).collect()
}

fn describe(attribute: &Attribute, is_unique: bool) -> Value {
    let mut described = json!({
        "name": attribute.name,
        "description": attribute.description,
        "type": match attribute.kind {
            Type::Text | Type::ExactText => "string",
            Type::Boolean => "boolean",
            Type::Reference => "reference",
            Type::Complex(_) | Type::List(_) => "complex",
        },
        "multiValued": matches!(attribute.kind, Type::List(_)),
        "required": is_unique,
        "caseExact": matches!(attribute.kind, Type::ExactText | Type::Reference),
        "mutability": "readWrite",
        "returned": "default",
        "uniqueness": if is_unique { "server" } else { "none" },
    });
    match attribute.kind {
        Type::Complex(_) | Type::List(_) => described["subAttributes"] = describe_parts(attribute).into(),
        Type::Reference => described["referenceTypes"] = json!([USER.name]),
        _ => {}
    }
    described
}
