//! A row of the route table, and the functions that build one.

use std::sync::Arc;

use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodFilter, MethodRouter, on};

use crate::http::access::Access;
use crate::http::boxed_handler::BoxedHandler;
use crate::http::cost::Cost;
use crate::http::describe::{BodyKind, Described, Description};
use crate::http::mail_access::MailAccess;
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
    /// Whether the audit log records the changes of this route. It does not record the logout, or the routes
    /// that an import of thousands of messages calls.
    pub(in crate::http) is_recorded: bool,
    /// The path parameter that determines what a request does. The audit log records its value.
    pub(in crate::http) recorded_parameter: Option<&'static str>,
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
    pub(super) fn unrecorded(self) -> Self {
        Self { is_recorded: false, ..self }
    }

    pub(super) fn records_parameter(self, name: &'static str) -> Self {
        Self { recorded_parameter: Some(name), ..self }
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

/// Builds a row of the route table.
macro_rules! row {
    ($name:ident, $method:ident) => {
        pub(super) fn $name<H, T, A, S>(
            path: &'static str,
            access: Access,
            mail_access: MailAccess,
            summary: &'static str,
            handler: H,
        ) -> Route<S>
        where
            H: Handler<T, S> + Described<A>,
            T: 'static,
            S: Clone + Send + Sync + 'static,
        {
            let handler = on(MethodFilter::$method, BoxedHandler::new(handler));
            let description = <H as Described<A>>::describe;
            let body = <H as Described<A>>::BODY;
            let cost = match body {
                _ if <H as Described<A>>::IS_JOB => Cost::Job,
                BodyKind::Messages => Cost::Own,
                BodyKind::None | BodyKind::Json => Cost::Page,
            };
            Route {
                method: Method::$method,
                path,
                access,
                mail_access,
                is_recorded: true,
                recorded_parameter: None,
                shows_object: false,
                body,
                cost,
                summary,
                details: "",
                errors: "",
                description,
                handler,
            }
        }
    };
}
row!(get, GET);
row!(post, POST);
row!(put, PUT);
row!(patch, PATCH);
row!(delete, DELETE);
