//! Generates the reference page for the admin API from its OpenAPI document.

use std::collections::BTreeMap;

use serde_json::Value;
use sterna_node_admin::http::openapi;

use super::page::{code, compare, row};

const INTRODUCTION: &str = "# Routes of the admin API

The same as `GET /v1/openapi.json`. Paths are relative to `/v1`. [The guide](admin-api.md) explains credentials, lists,
long operations and the errors that every route can return. The admin token may use all routes. A route returns 404 if
the object in its path does not exist.
";

/// Methods, in the order in which the page lists the routes of one path.
const METHODS: [&str; 5] = ["get", "post", "put", "patch", "delete"];

#[test]
fn reference_page_of_api_is_current() {
    let document = openapi::document();
    let types = Types::new(&document["components"]["schemas"]);
    let titles = items(&document["tags"]).map(|tag| text(&tag["name"])).chain(["Types"]);
    let links: Vec<String> = titles.map(|title| link(title, title)).collect();
    let mut page = format!("{INTRODUCTION}\n{}\n", links.join(" ·\n"));
    let mut routes = 0;
    for tag in items(&document["tags"]) {
        page += &format!("\n## {}\n{}", text(&tag["name"]), paragraph(text(&tag["description"])));
        for (path, operations) in fields(&document["paths"]) {
            for method in METHODS.into_iter().filter(|method| operations[method]["tags"][0] == tag["name"]) {
                page += &format!("\n### {} {path}\n", method.to_uppercase());
                page += &route(&operations[method], &types);
                routes += 1;
            }
        }
    }
    let described: usize = fields(&document["paths"]).map(|(_, operations)| fields(operations).count()).sum();
    assert_eq!(routes, described, "every route is in a section");
    page += "\n## Types\n\nA field that is not marked as required may be absent from a request. Responses may \
             gain fields.\n";
    for (name, schema) in &types.listed {
        page += &format!("\n### {name}\n{}{}", paragraph(text(&schema["description"])), types.table(schema));
    }
    compare("api.md", &page);
}

/// Returns the text below the heading of a route.
fn route(operation: &Value, types: &Types<'_>) -> String {
    let summary = format!("{}. {}", text(&operation["summary"]), text(&operation["description"]));
    let mut page = paragraph(summary.trim_end()) + "\n";
    let request = &operation["requestBody"];
    if request.is_object() {
        let optional = if request["required"] == true { "" } else { ", optional" };
        page += &format!("- Request: {}{optional}\n", types.body(request));
    }
    for (status, response) in fields(&operation["responses"]).filter(|(status, _)| *status != "default") {
        let tagged = if response["headers"]["ETag"].is_object() { "; has an `ETag`" } else { "" };
        page += &format!("- Response {status}: {}{tagged}\n", types.body(response));
    }
    let mut rows = String::new();
    for parameter in items(&operation["parameters"]) {
        let name = text(&parameter["name"]);
        let kind = types.kind(&parameter["schema"]).replace(" or null", "");
        match text(&parameter["in"]) {
            "header" => page += &format!("- Accepts `{name}`\n"),
            "path" if parameter["schema"]["enum"].is_array() => page += &format!("- `{{{name}}}`: {kind}\n"),
            "path" => {}
            _ => {
                let required = if parameter["required"] == true { ", required" } else { "" };
                rows += &row(&[&code(name), &(kind + required), text(&parameter["description"])]);
            }
        }
    }
    page + &table("parameter", &rows)
}

/// The named schemas of the document.
struct Types<'d> {
    all: &'d Value,
    /// The types that get a heading. Strings, pages, progress lines and replies that only add a field to
    /// another type get none.
    listed: BTreeMap<&'d str, Value>,
}

/// A reply that adds one field to another type.
struct Addition {
    prefix: &'static str,
    suffix: &'static str,
    field: &'static str,
    /// Heading under which the page describes the field.
    heading: &'static str,
}

const ADDITIONS: [Addition; 2] = [
    Addition { prefix: "Changed", suffix: "", field: "in_force", heading: "WithPropagation" },
    Addition { prefix: "", suffix: "WithReferences", field: "references", heading: "WithReferences" },
];

/// Splits the name of a schema into the name of the inner type and the additions to it.
fn split_name(mut name: &str) -> (&str, Vec<&'static Addition>) {
    let mut found = Vec::new();
    for addition in &ADDITIONS {
        if let Some(inner) =
            name.strip_prefix(addition.prefix).and_then(|rest| rest.strip_suffix(addition.suffix))
        {
            name = inner;
            found.push(addition);
        }
    }
    (name, found)
}

impl<'d> Types<'d> {
    fn new(all: &'d Value) -> Self {
        let mut listed = BTreeMap::new();
        let is_listed = |name: &str| !name.ends_with("Page") && !name.ends_with("Progress");
        for (name, schema) in
            fields(all).filter(|(name, schema)| is_listed(name) && schema["type"] != "string")
        {
            let (inner, additions) = split_name(name);
            // The document has no schema for a type that occurs only with additions.
            let mut own = schema.clone();
            for Addition { field, heading, .. } in additions {
                let added = own["properties"].as_object_mut().and_then(|fields| fields.remove(*field));
                listed.insert(*heading, serde_json::json!({ "properties": { *field: added } }));
                own["description"] = Value::Null;
            }
            listed.insert(inner, all.get(inner).cloned().unwrap_or(own));
        }
        listed.remove("Empty");
        Self { all, listed }
    }

    /// Describes the body of a request or response.
    fn body(&self, message: &Value) -> String {
        let (media_type, content) = fields(&message["content"]).next().expect("a media type");
        match &content["schema"] {
            Value::Null => code(media_type),
            schema => self.kind(schema),
        }
    }

    /// Describes the type of a value, with links to named types.
    fn kind(&self, schema: &Value) -> String {
        if let Some(name) = text(&schema["$ref"]).strip_prefix("#/components/schemas/") {
            return self.named(name);
        }
        let choices: Vec<String> = match schema {
            _ if schema["anyOf"].is_array() => items(&schema["anyOf"]).map(|one| self.kind(one)).collect(),
            _ if schema["enum"].is_array() => {
                items(&schema["enum"]).map(|one| one.as_str().map_or_else(|| one.to_string(), code)).collect()
            }
            _ => {
                let kinds = schema["type"].as_str().into_iter().chain(items(&schema["type"]).map(text));
                kinds.map(|kind| self.plain(kind, schema)).collect()
            }
        };
        choices.join(" or ")
    }

    fn plain(&self, kind: &str, schema: &Value) -> String {
        match (kind, text(&schema["format"])) {
            ("array", _) => format!("list of {}", self.kind(&schema["items"])),
            ("string", "idn-email") => "address".to_owned(),
            ("string", "idn-hostname") => "domain".to_owned(),
            ("integer", _) if schema["minimum"] == 1 => format!("integer from 1 to {}", schema["maximum"]),
            _ => kind.to_owned(),
        }
    }

    fn named(&self, name: &str) -> String {
        let schema = &self.all[name];
        if schema["type"] == "string" {
            return self.kind(schema);
        }
        if name.ends_with("Page") {
            return format!("page of {}", self.kind(&schema["properties"]["items"]["items"]));
        }
        if name.ends_with("Progress") {
            let result = items(&schema["oneOf"]).find_map(|line| line["properties"].get("result"));
            return format!("long operation with the result {}", self.kind(result.expect("a result")));
        }
        let (inner, additions) = split_name(name);
        let shown = if inner == "Empty" { code("{}") } else { link(inner, inner) };
        let added: Vec<String> = additions.iter().map(|one| link(&code(one.field), one.heading)).collect();
        if added.is_empty() { shown } else { format!("{shown} with {}", added.join(" and ")) }
    }

    /// Returns the table of the fields of an object, or of the values of an enumeration.
    fn table(&self, schema: &Value) -> String {
        let field = |(name, field): (&String, &Value)| {
            let is_required = items(&schema["required"]).any(|one| one == name.as_str());
            let required = if is_required { ", required" } else { "" };
            row(&[&code(name), &(self.kind(field) + required), text(&field["description"])])
        };
        let value = |value: &Value| {
            let (name, kind) = match fields(&value["properties"]).next() {
                Some((name, inner)) => (format!("{{\"{name}\": …}}"), self.kind(inner)),
                None => (text(&value["const"]).to_owned(), self.kind(value)),
            };
            row(&[&code(&name), &kind, text(&value["description"])])
        };
        table("field", &fields(&schema["properties"]).map(field).collect::<String>())
            + &table("value", &items(&schema["oneOf"]).map(value).collect::<String>())
    }
}

/// Returns a table of names, types and descriptions, or nothing if it has no rows.
fn table(title: &str, rows: &str) -> String {
    match rows {
        "" => String::new(),
        _ => format!("\n{}{}{rows}", row(&[title, "type", ""]), row(&["---"; 3])),
    }
}

fn paragraph(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("\n{text}\n") }
}

fn link(text: &str, heading: &str) -> String {
    format!("[{text}](#{})", heading.to_lowercase().replace(' ', "-"))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}
