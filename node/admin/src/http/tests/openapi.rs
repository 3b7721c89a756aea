//! The description of the API.

use sterna_node_api::client::requests;

use crate::http::openapi;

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
    for (method, path) in requests::ROUTES {
        assert!(document["paths"][path][method.to_lowercase()].is_object(), "{method} {path}");
    }
}
