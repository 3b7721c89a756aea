//! The description of the API.

use sterna_node_api::routes::{ALL, RouteId};

use crate::http::{openapi, routes};

#[test]
fn openapi_document_has_valid_names_and_references() {
    let document = openapi::document();
    let schemas = document["components"]["schemas"].as_object().expect("schemas");
    let is_name = |one: char| one.is_ascii_alphanumeric() || "._-".contains(one);
    assert!(schemas.keys().all(|name| name.chars().all(is_name)), "{:?}", schemas.keys());
    let text = document.to_string();
    let references = text.split("\"$ref\":\"#").skip(1).filter_map(|rest| rest.split('"').next());
    let broken: Vec<&str> = references.filter(|pointer| document.pointer(pointer).is_none()).collect();
    assert!(broken.is_empty() && schemas.len() > 40, "{broken:?}");
    let session = &document["paths"]["/session"];
    assert!(["get", "post", "delete"].iter().all(|method| session[method].is_object()), "{session}");
    let page = &document["paths"]["/domains"]["get"]["responses"]["200"]["content"]["application/json"];
    assert_eq!(page["schema"]["$ref"], "#/components/schemas/DomainViewPage");
}

#[test]
fn client_uses_only_described_routes() {
    let document = openapi::document();
    for RouteId { method, path } in ALL {
        assert!(document["paths"][path][method.as_str().to_lowercase()].is_object(), "{method} {path}");
    }
}

#[test]
fn audit_rules_name_existing_parameters() {
    let document = openapi::document();
    for route in routes::table() {
        let operation = &document["paths"][route.path][route.method.as_str().to_lowercase()];
        let described = operation["parameters"].as_array().expect("parameters");
        for name in route.audit.query_parameters {
            let exists = described.iter().any(|one| one["in"] == "query" && one["name"] == *name);
            assert!(exists, "{} {} has no ?{name}", route.method, route.path);
        }
        if let Some(name) = route.audit.path_parameter {
            assert!(route.path.contains(&format!("{{{name}}}")), "{} has no {name}", route.path);
        }
    }
}
