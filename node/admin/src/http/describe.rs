//! Derives the description of a route from the argument types and the result type of its handler.

use axum::Json;
use axum::body::Body;
use axum::extract::{Extension, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Value, json};
use sterna_node_api::ProgressLine;
use sterna_node_api::text_schemas::AddressText;
use sterna_storage_types::{Address, DomainName};

use super::caller::Caller;
use super::entity_tag::{IfMatch, Tagged};
use super::error::ApiResult;
use super::extract::{ApiJson, ApiPath, ApiQuery, OptionalJson};
use super::reply::{Created, Lines, Messages, Naming};

/// The part of a route's description that is derived from its handler.
#[derive(Default)]
pub(super) struct Operation {
    /// Schemas of the parameters in the path, in their order.
    pub(super) path: Vec<Schema>,
    /// Parameters in the query and in headers.
    pub(super) parameters: Vec<Value>,
    /// Body of the request.
    pub(super) request: Option<Value>,
    /// Status code of a successful response, and the response's content by media type.
    pub(super) response: Option<(u16, Value)>,
    /// Whether a successful response has an `ETag`.
    pub(super) is_tagged: bool,
}

/// Describes a handler.
pub(super) type Description = fn(&mut SchemaGenerator) -> Operation;

/// What a handler reads from the body of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyKind {
    /// Nothing.
    None,
    /// A JSON value.
    Json,
    /// Messages, or a file. The handler reserves their memory itself, as they arrive.
    Messages,
}

impl BodyKind {
    const fn or(self, other: Self) -> Self {
        match self {
            Self::None => other,
            _ => self,
        }
    }
}

/// An argument of a handler.
pub(super) trait Argument {
    /// What this argument reads from the body. The handler gets no other body.
    const BODY: BodyKind;

    /// Adds to the description the parts of the request that this argument reads. By default it adds nothing.
    fn describe(_: &mut SchemaGenerator, _: &mut Operation) {}
}

impl<S> Argument for State<S> {
    const BODY: BodyKind = BodyKind::None;
}

impl<T> Argument for Extension<T> {
    const BODY: BodyKind = BodyKind::None;
}

impl Argument for Caller {
    const BODY: BodyKind = BodyKind::None;
}

impl Argument for HeaderMap {
    const BODY: BodyKind = BodyKind::None;
}

impl Argument for Body {
    const BODY: BodyKind = BodyKind::Messages;

    fn describe(_: &mut SchemaGenerator, operation: &mut Operation) {
        // The body is optional, because an empty body is a valid request with no messages.
        operation.request = Some(json!({ "content": { "application/octet-stream": {} } }));
    }
}

impl<T: JsonSchema> Argument for ApiJson<T> {
    const BODY: BodyKind = BodyKind::Json;

    fn describe(generator: &mut SchemaGenerator, operation: &mut Operation) {
        operation.request = Some(json!({ "required": true, "content": content::<T>(generator) }));
    }
}

impl<T: JsonSchema> Argument for OptionalJson<T> {
    const BODY: BodyKind = BodyKind::Json;

    fn describe(generator: &mut SchemaGenerator, operation: &mut Operation) {
        operation.request = Some(json!({ "required": false, "content": content::<T>(generator) }));
    }
}

impl<T: JsonSchema> Argument for ApiQuery<T> {
    const BODY: BodyKind = BodyKind::None;

    fn describe(generator: &mut SchemaGenerator, operation: &mut Operation) {
        let schema = T::json_schema(generator).to_value();
        let properties = schema["properties"].as_object().cloned().unwrap_or_default();
        let required = schema["required"].as_array().cloned().unwrap_or_default();
        let parameters = properties.into_iter().map(|(name, mut schema)| {
            let description = schema.as_object_mut().and_then(|schema| schema.remove("description"));
            let is_required = required.iter().any(|one| one == name.as_str());
            json!({
                "name": name,
                "in": "query",
                "description": description,
                "required": is_required,
                "schema": schema,
            })
        });
        operation.parameters.extend(parameters);
    }
}

impl Argument for IfMatch {
    const BODY: BodyKind = BodyKind::None;

    fn describe(_: &mut SchemaGenerator, operation: &mut Operation) {
        operation.parameters.push(json!({
            "name": "If-Match",
            "in": "header",
            "description": "An `ETag` of the object. The request fails with 412 if the tag is outdated.",
            "required": false,
            "schema": { "type": "string" },
        }));
    }
}

impl<T: PathParameters> Argument for ApiPath<T> {
    const BODY: BodyKind = BodyKind::None;

    fn describe(generator: &mut SchemaGenerator, operation: &mut Operation) {
        operation.path = T::schemas(generator);
    }
}

/// The parameters that a handler reads from the path.
pub(super) trait PathParameters {
    /// Returns a schema for each parameter.
    fn schemas(generator: &mut SchemaGenerator) -> Vec<Schema>;
}

/// Maps each type of path parameter to the type that provides its schema.
macro_rules! path_parameters {
    ($($parameter:ty: $schema:ty;)*) => {
        $(impl PathParameters for $parameter {
            fn schemas(generator: &mut SchemaGenerator) -> Vec<Schema> {
                vec![<$schema>::json_schema(generator)]
            }
        })*
    };
}
path_parameters! {
    String: String;
    u64: u64;
    u32: u32;
    Address: AddressText;
    DomainName: DomainName;
}

impl<A: PathParameters, B: PathParameters> PathParameters for (A, B) {
    fn schemas(generator: &mut SchemaGenerator) -> Vec<Schema> {
        [A::schemas(generator), B::schemas(generator)].concat()
    }
}

impl<A: PathParameters, B: PathParameters, C: PathParameters> PathParameters for (A, B, C) {
    fn schemas(generator: &mut SchemaGenerator) -> Vec<Schema> {
        [<(A, B)>::schemas(generator), C::schemas(generator)].concat()
    }
}

/// The result of a handler.
pub(super) trait Answer {
    /// Whether the response has an `ETag`.
    const IS_TAGGED: bool = false;
    /// Whether the response reports the progress of a job.
    const IS_JOB: bool = false;

    /// Returns the status code of a successful response, and the response's content by media type.
    fn describe(generator: &mut SchemaGenerator) -> (u16, Value);
}

impl<T: JsonSchema> Answer for Json<T> {
    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        (200, content::<T>(generator))
    }
}

impl<T: JsonSchema> Answer for Created<T> {
    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        (201, content::<T>(generator))
    }
}

impl<T: Answer> Answer for ([(HeaderName, HeaderValue); 1], T) {
    const IS_JOB: bool = T::IS_JOB;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        T::describe(generator)
    }
}

impl<T: JsonSchema> Answer for Lines<T> {
    const IS_JOB: bool = true;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        let schema = generator.subschema_for::<ProgressLine<T>>();
        (200, json!({ "application/x-ndjson": { "schema": schema } }))
    }
}

impl Answer for Messages {
    fn describe(_: &mut SchemaGenerator) -> (u16, Value) {
        (200, json!({ "application/octet-stream": {} }))
    }
}

impl<T: Answer> Answer for Tagged<T> {
    const IS_TAGGED: bool = true;
    const IS_JOB: bool = T::IS_JOB;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        T::describe(generator)
    }
}

impl<T: Answer> Answer for Naming<T> {
    const IS_TAGGED: bool = T::IS_TAGGED;
    const IS_JOB: bool = T::IS_JOB;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        T::describe(generator)
    }
}

impl<T: Answer> Answer for ApiResult<T> {
    const IS_TAGGED: bool = T::IS_TAGGED;
    const IS_JOB: bool = T::IS_JOB;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        T::describe(generator)
    }
}

fn content<T: JsonSchema>(generator: &mut SchemaGenerator) -> Value {
    json!({ "application/json": { "schema": generator.subschema_for::<T>() } })
}

/// A handler for which all arguments and the result can be described.
pub(super) trait Described<Arguments> {
    /// What the handler reads from the body.
    const BODY: BodyKind;
    /// Whether the handler starts a job.
    const IS_JOB: bool;

    /// Describes the handler.
    fn describe(generator: &mut SchemaGenerator) -> Operation;
}

macro_rules! described {
    ($($argument:ident),*) => {
        impl<F, R, $($argument),*> Described<($($argument,)*)> for F
        where
            F: Fn($($argument),*) -> R,
            R: Future<Output: Answer>,
            $($argument: Argument),*
        {
            const BODY: BodyKind = BodyKind::None$(.or($argument::BODY))*;
            const IS_JOB: bool = <R::Output as Answer>::IS_JOB;

            fn describe(generator: &mut SchemaGenerator) -> Operation {
                let mut operation = Operation::default();
                $($argument::describe(generator, &mut operation);)*
                operation.response = Some(<R::Output as Answer>::describe(generator));
                operation.is_tagged = <R::Output as Answer>::IS_TAGGED;
                operation
            }
        }
    };
}
described!(A);
described!(A, B);
described!(A, B, C);
described!(A, B, C, D);
described!(A, B, C, D, E);
