//! Derives the description of a route from the argument types and the result type of its handler.

use axum::Json;
use axum::body::Body;
use axum::extract::{Extension, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use bytes::Bytes;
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

const JSON: &str = "application/json";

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

impl Operation {
    /// Adds a parameter for each field of a query.
    fn add_query(&mut self, schema: Schema) {
        let schema = schema.to_value();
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
        self.parameters.extend(parameters);
    }

    fn set_json_body(&mut self, schema: Schema, is_required: bool) {
        self.request = Some(json!({ "required": is_required, "content": content(JSON, schema) }));
    }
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
    /// The type that this argument reads from the query, or `Otherwise` if it does not read the query.
    type Query<Otherwise>;
    /// The same for the body.
    type Body<Otherwise>;

    /// Adds to the description the parts of the request that this argument reads. By default it adds nothing.
    fn describe(_: &mut SchemaGenerator, _: &mut Operation) {}
}

/// An argument of a handler that adds nothing to the description of its route.
pub(super) trait UndescribedArgument {}

impl<S> UndescribedArgument for State<S> {}
impl<T> UndescribedArgument for Extension<T> {}
impl UndescribedArgument for Caller {}
impl UndescribedArgument for HeaderMap {}

impl<T: UndescribedArgument> Argument for T {
    const BODY: BodyKind = BodyKind::None;
    type Query<Otherwise> = Otherwise;
    type Body<Otherwise> = Otherwise;
}

impl Argument for Body {
    const BODY: BodyKind = BodyKind::Messages;
    type Query<Otherwise> = Otherwise;
    type Body<Otherwise> = Bytes;

    fn describe(_: &mut SchemaGenerator, operation: &mut Operation) {
        // The body is optional, because an empty body is a valid request with no messages.
        operation.request = Some(json!({ "content": { "application/octet-stream": {} } }));
    }
}

impl<T: JsonSchema> Argument for ApiJson<T> {
    const BODY: BodyKind = BodyKind::Json;
    type Query<Otherwise> = Otherwise;
    type Body<Otherwise> = T;

    fn describe(generator: &mut SchemaGenerator, operation: &mut Operation) {
        operation.set_json_body(generator.subschema_for::<T>(), true);
    }
}

impl<T: JsonSchema> Argument for OptionalJson<T> {
    const BODY: BodyKind = BodyKind::Json;
    type Query<Otherwise> = Otherwise;
    type Body<Otherwise> = T;

    fn describe(generator: &mut SchemaGenerator, operation: &mut Operation) {
        operation.set_json_body(generator.subschema_for::<T>(), false);
    }
}

impl<T: JsonSchema> Argument for ApiQuery<T> {
    const BODY: BodyKind = BodyKind::None;
    type Query<Otherwise> = T;
    type Body<Otherwise> = Otherwise;

    fn describe(generator: &mut SchemaGenerator, operation: &mut Operation) {
        operation.add_query(T::json_schema(generator));
    }
}

impl Argument for IfMatch {
    const BODY: BodyKind = BodyKind::None;
    type Query<Otherwise> = Otherwise;
    type Body<Otherwise> = Otherwise;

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
    type Query<Otherwise> = Otherwise;
    type Body<Otherwise> = Otherwise;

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
    /// The type of a successful response.
    type Response;

    /// Returns the status code of a successful response, and the response's content by media type.
    fn describe(generator: &mut SchemaGenerator) -> (u16, Value);
}

impl<T: JsonSchema> Answer for Json<T> {
    type Response = T;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        (200, content(JSON, generator.subschema_for::<T>()))
    }
}

impl<T: JsonSchema> Answer for Created<T> {
    type Response = T;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        (201, content(JSON, generator.subschema_for::<T>()))
    }
}

impl<T: JsonSchema> Answer for Lines<T> {
    const IS_JOB: bool = true;
    type Response = ProgressLine<T>;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        (200, content("application/x-ndjson", generator.subschema_for::<ProgressLine<T>>()))
    }
}

impl Answer for Messages {
    type Response = Bytes;

    fn describe(_: &mut SchemaGenerator) -> (u16, Value) {
        (200, json!({ "application/octet-stream": {} }))
    }
}

impl<T: Answer> Answer for Tagged<T> {
    const IS_TAGGED: bool = true;
    const IS_JOB: bool = T::IS_JOB;
    type Response = T::Response;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        T::describe(generator)
    }
}

/// A result of a handler that adds nothing to the description of the result inside it.
pub(super) trait UndescribedWrapper {
    type Inner: Answer;
}

impl<T: Answer> UndescribedWrapper for ApiResult<T> {
    type Inner = T;
}

impl<T: Answer> UndescribedWrapper for Naming<T> {
    type Inner = T;
}

impl<T: Answer> UndescribedWrapper for (HeaderMap, T) {
    type Inner = T;
}

impl<T: Answer> UndescribedWrapper for ([(HeaderName, HeaderValue); 1], T) {
    type Inner = T;
}

impl<W: UndescribedWrapper> Answer for W {
    const IS_TAGGED: bool = W::Inner::IS_TAGGED;
    const IS_JOB: bool = W::Inner::IS_JOB;
    type Response = <W::Inner as Answer>::Response;

    fn describe(generator: &mut SchemaGenerator) -> (u16, Value) {
        W::Inner::describe(generator)
    }
}

fn content(media_type: &str, schema: Schema) -> Value {
    json!({ media_type: { "schema": schema } })
}

/// A handler for which all arguments and the result can be described.
pub(super) trait Described<Arguments> {
    /// What the handler reads from the body.
    const BODY: BodyKind;
    /// Whether the handler starts a job.
    const IS_JOB: bool;
    /// The type of the query, as the route's declaration must state it.
    type Query;
    /// The same for the body.
    type Body;
    /// The same for the response.
    type Response;

    /// Describes the handler.
    fn describe(generator: &mut SchemaGenerator) -> Operation;
}

/// Expands to the `Query` or `Body` of the first argument that reads it, or to `()`.
macro_rules! read_by {
    ($part:ident:) => { () };
    ($part:ident: $first:ident $($other:ident)*) => { <$first as Argument>::$part<read_by!($part: $($other)*)> };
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
            type Query = read_by!(Query: $($argument)*);
            type Body = read_by!(Body: $($argument)*);
            type Response = <R::Output as Answer>::Response;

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
