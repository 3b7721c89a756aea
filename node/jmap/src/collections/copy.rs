//! Answers the `/copy` of a type of objects (RFC 8620 §5.4).

use futures::future::BoxFuture;
use serde_json::{Map, Value, json};
use sterna_node_groupware::Query;

use super::changes::states;
use super::items::{self, Found};
use crate::accounts;
use crate::objects::{CopyArguments, JMAP_OBJECTS_IN_SET, SetResults, check_state};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::account;
use crate::protocol::rights::Right;
use crate::request::{Request, Responses, arguments};

/// Creates a copy in the request's account, with the properties that the client has given besides `id`.
type Create =
    for<'r> fn(&'r Request<'_>, Found, Map<String, Value>) -> BoxFuture<'r, Result<Value, SetError>>;

/// How objects of a type are copied.
pub(crate) struct Copier {
    /// The right to read the source.
    pub(crate) right: Right,
    pub(crate) create: Create,
    /// The type's `/set`.
    pub(crate) set: for<'r> fn(&'r mut Request<'_>, Value) -> BoxFuture<'r, MethodResult>,
}

impl Copier {
    pub(crate) async fn copy(&self, request: &mut Request<'_>, given: Value) -> MethodResult<Responses> {
        let given: CopyArguments = arguments(given)?;
        let kind = self.right.collections().expect("a right on collections");
        if given.create.len() > JMAP_OBJECTS_IN_SET {
            return Err(MethodError::new(ErrorType::RequestTooLarge));
        }
        let target = request.account.clone();
        let from = &given.from_account_id;
        let source =
            accounts::open_source(request.context, &request.user, self.right, from, target.id).await?;
        let old = states(request, kind).await?.objects;
        check_state(given.if_in_state.as_deref(), &old)?;
        request.account = source.clone();
        check_state(given.if_from_in_state.as_deref(), &states(request, kind).await?.objects)?;
        let mut results = SetResults::default();
        let mut copied = Vec::new();
        let mut held = request.budget.hold(0).await?;
        for (key, mut properties) in given.create {
            let mut properties = properties.as_object_mut().map(std::mem::take).unwrap_or_default();
            let id = properties.remove("id").unwrap_or_default();
            request.account = source.clone();
            let original =
                items::find(request, kind, id.as_str().unwrap_or_default(), Query::with_content).await;
            request.account = target.clone();
            let created = match original {
                Ok(original) => (self.create)(request, original, properties).await,
                Err(error) => Err(error),
            };
            items::hold_result(&mut held, &created).await?;
            copied.extend(created.is_ok().then_some(id));
            results.create(request, key, created);
        }
        request.account = target;
        let new = states(request, kind).await.map_or_else(|_| old.clone(), |states| states.objects);
        let own = results.into_copy_response(&account(request.id()), from, &old, &new);
        let mut implicit_set = None;
        if given.on_success_destroy_original == Some(true) {
            request.account = source;
            let destroy = json!({"destroy": copied, "ifInState": given.destroy_from_if_in_state});
            implicit_set = Some((self.set)(request, destroy).await.unwrap_or_else(MethodError::into_value));
        }
        Ok(Responses { own, implicit_set })
    }
}
