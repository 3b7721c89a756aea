//! A row of the route table, and the functions that build one.

use std::sync::Arc;

use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodFilter, MethodRouter, on};
use sterna_node_api::routes::{Declaration, RouteId};

use crate::http::access::Access;
use crate::http::boxed_handler::{BoxedHandler, ResponseFuture};
use crate::http::cost::Cost;
use crate::http::describe::{BodyKind, Described, Description};
use crate::http::mail_access::MailAccess;
use crate::http::recorded_changes::AuditRules;
use crate::http::state::ApiState;

/// The routes of one subject.
pub(in crate::http) struct Section {
    /// Heading in the API reference, and tag in the OpenAPI document.
    pub(in crate::http) title: &'static str,
    /// What holds for all these routes; may be empty.
    pub(in crate::http) introduction: &'static str,
    pub(in crate::http) routes: Vec<Route>,
}

/// A route of the API.
pub(in crate::http) struct Route<S = Arc<ApiState>> {
    pub(in crate::http) method: Method,
    /// Path below `/v1`.
    pub(in crate::http) path: &'static str,
    /// Callers that may use the route.
    pub(in crate::http) access: Access,
    /// When the caller also needs the right `mail_access`.
    pub(in crate::http) mail_access: MailAccess,
    /// What the audit log records of its requests.
    pub(in crate::http) audit: AuditRules,
    /// Whether the route shows the object that the routes at and below its path change. The audit log and the
    /// check of `mail_access` compare the values of that object.
    pub(in crate::http) shows_object: bool,
    /// What the handler reads from the request's body.
    pub(in crate::http) body: BodyKind,
    /// What a request takes from the budget.
    pub(in crate::http) cost: Cost,
    /// What the route does, in a few words, for the API reference.
    pub(in crate::http) summary: &'static str,
    /// What the summary and the types do not say; may be empty.
    pub(in crate::http) details: &'static str,
    /// The errors that are particular to the route; may be empty.
    pub(in crate::http) errors: &'static str,
    /// Describes the route's request and response.
    pub(in crate::http) description: Description,
    pub(in crate::http) handler: MethodRouter<S>,
}

impl<S> Route<S> {
    /// Keeps the route's changes out of the audit log.
    pub(super) fn unrecorded(mut self) -> Self {
        self.audit.is_unrecorded = true;
        self
    }

    /// Sets [`AuditRules::path_parameter`].
    pub(super) fn records_parameter(mut self, name: &'static str) -> Self {
        self.audit.path_parameter = Some(name);
        self
    }

    /// Sets [`AuditRules::query_parameters`].
    pub(super) fn records_query(mut self, names: &'static [&'static str]) -> Self {
        self.audit.query_parameters = names;
        self
    }

    /// Sets [`AuditRules::is_private`].
    pub(super) fn private(mut self) -> Self {
        self.audit.is_private = true;
        self
    }

    /// Sets [`AuditRules::renames`].
    pub(super) fn renames(mut self) -> Self {
        self.audit.renames = true;
        self
    }

    pub(super) fn shows_object(self) -> Self {
        Self { shows_object: true, ..self }
    }

    /// Marks a route with [`Cost::Urgent`].
    pub(super) fn urgent(self) -> Self {
        Self { cost: Cost::Urgent, ..self }
    }

    /// Marks a route with [`Cost::Own`].
    pub(super) fn limits_itself(self) -> Self {
        Self { cost: Cost::Own, ..self }
    }

    pub(super) fn details(self, details: &'static str) -> Self {
        Self { details, ..self }
    }

    pub(super) fn errors(self, errors: &'static str) -> Self {
        Self { errors, ..self }
    }
}

/// A handler, and what its types say about its route.
struct DescribedHandler<S> {
    handler: BoxedHandler<S>,
    description: Description,
    body: BodyKind,
    is_job: bool,
}

/// Builds a row of the route table. It does not compile unless the handler has the declared types.
pub(super) fn row<Query, Body, Response, H, T, A, S>(
    declaration: Declaration<Query, Body, Response>,
    access: Access,
    mail_access: MailAccess,
    summary: &'static str,
    handler: H,
) -> Route<S>
where
    H: Handler<T, S, Future = ResponseFuture> + Described<A, Query = Query, Body = Body, Response = Response>,
    T: 'static,
    S: Clone + Send + Sync + 'static,
{
    let handler = DescribedHandler {
        handler: BoxedHandler::new(handler),
        description: <H as Described<A>>::describe,
        body: <H as Described<A>>::BODY,
        is_job: <H as Described<A>>::IS_JOB,
    };
    untyped_row(declaration.id, access, mail_access, summary, handler)
}

fn untyped_row<S: Clone + Send + Sync + 'static>(
    RouteId { method, path }: RouteId,
    access: Access,
    mail_access: MailAccess,
    summary: &'static str,
    DescribedHandler { handler, description, body, is_job }: DescribedHandler<S>,
) -> Route<S> {
    let filter = MethodFilter::try_from(method.clone()).expect("routes have standard methods");
    let cost = match body {
        _ if is_job => Cost::Job,
        BodyKind::Messages => Cost::Own,
        BodyKind::None | BodyKind::Json => Cost::Page,
    };
    Route {
        method,
        path,
        access,
        mail_access,
        audit: AuditRules::default(),
        shows_object: false,
        body,
        cost,
        summary,
        details: "",
        errors: "",
        description,
        handler: on(filter, handler),
    }
}
