//! Clients that learn of changes only from sync tokens or from `/changes`, a page at a time.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sterna_cluster_tests::dav_client::DavClient;
use sterna_cluster_tests::jmap_client::JmapClient;

use crate::support::calendars::query;

/// A user's clients on one node.
pub(super) struct Clients {
    pub(super) dav: DavClient,
    pub(super) jmap: JmapClient,
}

impl Clients {
    /// Calls a method in an account. An error is its type.
    pub(super) fn call(&self, account: &str, method: &str, mut arguments: Value) -> Result<Value, String> {
        arguments["accountId"] = account.into();
        let using = ["core", "contacts", "calendars"].map(|name| format!("urn:ietf:params:jmap:{name}"));
        let request = json!({"using": using, "methodCalls": [[method, arguments, "0"]]});
        let response = self.jmap.request(&request.to_string()).expect("a response").swap_remove(0);
        response["type"].as_str().map(str::to_owned).map_or(Ok(response), Err)
    }
}

/// What a client follows.
#[derive(Debug, Clone)]
pub(super) enum Subject {
    /// The collection with this path.
    Dav(String),
    /// The objects of one type in an account.
    Jmap { account: String, kind: &'static str },
}

/// The ETag of each path, or the JSON of each id.
type Objects = BTreeMap<String, String>;

/// A state or token, and the objects at that point.
#[derive(Debug, Default)]
struct Replica {
    state: String,
    objects: Objects,
}

#[derive(Debug)]
pub(super) struct Follower {
    /// The index of its user.
    pub(super) user: usize,
    subject: Subject,
    /// Whether another account has the objects. Only then may the server refuse a request.
    is_guest: bool,
    replica: Replica,
}

fn text(value: &Value) -> String {
    value.as_str().expect("a string").to_owned()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// Returns the objects with these ids, or all for `null`.
fn load(clients: &Clients, account: &str, kind: &str, ids: &Value) -> Result<Replica, String> {
    let found = clients.call(account, &format!("{kind}/get"), json!({ "ids": ids }))?;
    let objects = list(&found["list"]).iter().map(|object| (text(&object["id"]), object.to_string()));
    Ok(Replica { state: text(&found["state"]), objects: objects.collect() })
}

impl Follower {
    pub(super) fn new(user: usize, subject: Subject, is_guest: bool) -> Self {
        Self { user, subject, is_guest, replica: Replica::default() }
    }

    /// Applies at most `limit` changes. Returns whether more follow.
    pub(super) fn step(&mut self, clients: &Clients, limit: usize) -> bool {
        let had_state = !self.replica.state.is_empty();
        let stepped = match self.subject.clone() {
            Subject::Dav(path) => self.sync(&clients.dav, &path, limit),
            Subject::Jmap { account, kind } => self.apply_changes(clients, &account, kind, limit),
        };
        stepped.unwrap_or_else(|refusal| {
            assert!(self.is_guest, "{refusal} for {self:?}");
            self.replica = Replica::default();
            had_state
        })
    }

    fn sync(&mut self, client: &DavClient, path: &str, limit: usize) -> Result<bool, String> {
        let page = client.sync(path, &self.replica.state, Some(limit)).map_err(|reply| {
            assert!([403, 404].contains(&reply.status), "{reply:?}");
            format!("{reply:?}")
        })?;
        assert!(page.changed.len() + page.deleted.len() <= limit, "{page:?} exceeds the limit of {limit}");
        self.replica.objects.retain(|path, _| !page.deleted.contains(path));
        self.replica.objects.extend(page.changed);
        self.replica.state = page.token;
        Ok(page.is_truncated)
    }

    fn apply_changes(
        &mut self,
        clients: &Clients,
        account: &str,
        kind: &str,
        limit: usize,
    ) -> Result<bool, String> {
        if self.replica.state.is_empty() {
            self.replica = load(clients, account, kind, &Value::Null)?;
            return Ok(false);
        }
        let arguments = json!({"sinceState": self.replica.state, "maxChanges": limit});
        let page = clients.call(account, &format!("{kind}/changes"), arguments)?;
        let changed = [list(&page["created"]), list(&page["updated"])].concat();
        assert!(
            changed.len() + list(&page["destroyed"]).len() <= limit,
            "{page} exceeds the limit of {limit}"
        );
        self.replica.objects.retain(|id, _| !list(&page["destroyed"]).contains(&json!(id)));
        self.replica.objects.extend(load(clients, account, kind, &json!(changed))?.objects);
        self.replica.state = text(&page["newState"]);
        Ok(page["hasMoreChanges"] == true)
    }

    /// Catches up, and returns its objects and those of a fresh client.
    pub(super) fn compare(&mut self, clients: &Clients, limit: usize) -> (Objects, Objects) {
        assert!((0..1_000).any(|_| !self.step(clients, limit)), "the changes do not end for {self:?}");
        let fresh = match &self.subject {
            Subject::Dav(path) => {
                query(&clients.dav, path).map(|all| all.into_iter().map(|one| (one.path, one.etag)).collect())
            }
            Subject::Jmap { account, kind } => {
                load(clients, account, kind, &Value::Null).ok().map(|all| all.objects)
            }
        };
        assert!(fresh.is_some() || self.is_guest, "a fresh client is refused: {self:?}");
        (self.replica.objects.clone(), fresh.unwrap_or_default())
    }
}
