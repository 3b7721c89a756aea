//! Expands the rows of [`sterna_node_api::routes`] into the routes of the server. The router enforces their rights.

use std::sync::Arc;

use axum::extract::FromRef;
use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodFilter, MethodRouter, on};
use bytes::Bytes;
use sterna_node_api::finding::Finding;
use sterna_node_api::routes::{self as declared, Changed, QUEUE_FILTER, RouteId};
use sterna_node_api::*;
use sterna_storage_directory::LimitedRole::{Auditor, Helpdesk, Legal, PasswordLinks};
use sterna_storage_directory::{Account, Domain, LimitedRole};

use super::access::Access;
use super::api::people::filter::{FilterChange, FilterView};
use super::api::*;
use super::auth;
use super::boxed_handler::{BoxedHandler, ResponseFuture};
use super::cost::Cost;
use super::describe::{BodyKind, Described, Description};
use super::mail_access::MailAccess;
use super::recorded_changes::AuditRules;
use super::state::{ApiState, ListenerKind, RegionState};

/// Expands the rows of a subject into an array of [`Section`]s. `()` means no query or no body.
macro_rules! sections {
    ($($(#[doc = $introduction:literal])* $title:literal {$(
        $(#[doc = $text:literal])+
        $name:ident $(($($segments:tt)*))?
        $(query($query:ty $({ $($fields:tt)+ })?))? $(filter($filter:ty))?
        $(body($body:ty $(as $sent:ty)?))? $(raw($raw:ty))?
        -> $response:ty $(as $read:ty)? = $method:ident $path:literal
        => $handler:path, $access:ident, $mail_access:ident $(($free:expr))?
        $(, $option:ident $(($value:expr))?)*;
    )*})*) => {
        [$(Section {
            title: $title,
            introduction: concat!($($introduction),*).trim_start(),
            routes: vec![$(
                row::<($($query)? $($filter)?), ($($body)? $($raw)?), $response, _, _, _, _>(
                    declared::$name(),
                    Access::$access,
                    MailAccess::$mail_access $(($free))?,
                    &[$($text),+],
                    $handler,
                )$(.$option($($value)?))*
            ),*],
        }),*]
    };
}

/// Returns all routes by subject, in the order of the API reference.
#[allow(unused_parens)]
pub(super) fn sections() -> Vec<Section> {
    let mut all: Vec<Section> = Vec::new();
    macro_rules! add {
        ($($rows:tt)*) => {
            // A function for each subject keeps the stack small.
            let subject = || sections! { $($rows)* };
            all.extend(subject());
        };
    }
    sterna_node_api::all_routes!(add);
    all
}

/// Returns the routes that need a login or the admin token.
pub(super) fn table() -> Vec<Route> {
    let all = sections().into_iter().flat_map(|section| section.routes);
    all.filter(|route| route.access != Access::Anyone).collect()
}

/// Returns the routes that need no login. The public port knows no admin token, so it gives no proof.
pub(super) fn open(listener: ListenerKind) -> Vec<Route> {
    let all = sections().into_iter().flat_map(|section| section.routes);
    all.filter(|route| route.access == Access::Anyone)
        .filter(|route| listener == ListenerKind::Private || route.path != declared::proof().path)
        .collect()
}

/// Returns the routes that a backup region serves even while the primary region does not answer.
#[allow(unused_parens)]
pub(super) fn region<S>() -> Vec<Route<S>>
where
    S: Clone + Send + Sync + 'static,
    RegionState: FromRef<S>,
{
    let [section] = sterna_node_api::backup_region_routes!(sections);
    section.routes
}

/// The routes of one subject.
pub(super) struct Section<S = Arc<ApiState>> {
    /// Heading in the API reference, and tag in the OpenAPI document.
    pub(super) title: &'static str,
    /// What holds for all these routes; may be empty.
    pub(super) introduction: &'static str,
    pub(super) routes: Vec<Route<S>>,
}

/// A route of the API.
pub(super) struct Route<S = Arc<ApiState>> {
    pub(super) method: Method,
    /// Path below `/v1`.
    pub(super) path: &'static str,
    /// Callers that may use the route.
    pub(super) access: Access,
    /// The limited roles that may use it too.
    pub(super) limited: &'static [LimitedRole],
    /// When the caller also needs the right `mail_access`.
    pub(super) mail_access: MailAccess,
    /// What the audit log records of its requests.
    pub(super) audit: AuditRules,
    /// Whether the route shows the object that the routes at and below its path change. The audit log and the
    /// check of `mail_access` compare the values of that object.
    pub(super) shows_object: bool,
    /// What the handler reads from the request's body.
    pub(super) body: BodyKind,
    /// What a request takes from the budget.
    pub(super) cost: Cost,
    /// What the route does, in a few words, for the API reference and the audit log.
    pub(super) summary: &'static str,
    /// The lines that follow the summary: details, and then errors. Each begins with a space.
    pub(super) remarks: &'static [&'static str],
    /// Describes the route's request and response.
    pub(super) description: Description,
    pub(super) handler: MethodRouter<S>,
}

/// The options of a row.
impl<S> Route<S> {
    /// Opens the route to these limited roles.
    fn also(self, limited: &'static [LimitedRole]) -> Self {
        Self { limited, ..self }
    }

    /// Keeps the route's changes out of the audit log.
    fn unrecorded(mut self) -> Self {
        self.audit.is_unrecorded = true;
        self
    }

    /// Sets [`AuditRules::previews`].
    fn previews(mut self) -> Self {
        self.audit.previews = true;
        self
    }

    /// Sets [`AuditRules::path_parameter`].
    fn records_parameter(mut self, name: &'static str) -> Self {
        self.audit.path_parameter = Some(name);
        self
    }

    /// Sets [`AuditRules::query_parameters`].
    fn records_query(mut self, names: &'static [&'static str]) -> Self {
        self.audit.query_parameters = names;
        self
    }

    /// Sets [`AuditRules::is_private`].
    fn private(mut self) -> Self {
        self.audit.is_private = true;
        self
    }

    /// Sets [`AuditRules::records_forwards`].
    fn records_forwards(mut self) -> Self {
        self.audit.records_forwards = true;
        self
    }

    /// Sets [`AuditRules::renames`].
    fn renames(mut self) -> Self {
        self.audit.renames = true;
        self
    }

    fn shows_object(self) -> Self {
        Self { shows_object: true, ..self }
    }

    /// Marks a route with [`Cost::Urgent`].
    fn urgent(self) -> Self {
        Self { cost: Cost::Urgent, ..self }
    }

    /// Marks a route with [`Cost::Own`].
    fn limits_itself(self) -> Self {
        Self { cost: Cost::Own, ..self }
    }
}

/// A handler, and what its types say about its route.
struct DescribedHandler<S> {
    handler: BoxedHandler<S>,
    description: Description,
    body: BodyKind,
    is_job: bool,
}

/// Builds the route of a row. It does not compile unless the handler has the declared types.
fn row<Query, Body, Response, H, T, A, S>(
    id: RouteId,
    access: Access,
    mail_access: MailAccess,
    text: &'static [&'static str],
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
    untyped_row(id, access, mail_access, text, handler)
}

fn untyped_row<S: Clone + Send + Sync + 'static>(
    RouteId { method, path }: RouteId,
    access: Access,
    mail_access: MailAccess,
    text: &'static [&'static str],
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
        limited: &[],
        mail_access,
        audit: AuditRules::default(),
        shows_object: false,
        body,
        cost,
        summary: text[0].trim_start().trim_end_matches('.'),
        remarks: &text[1..],
        description,
        handler: on(filter, handler),
    }
}
