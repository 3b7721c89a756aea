//! Writes the audit log: which account or token made each change, what the change was, and where the request
//! came from.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use sterna_storage_auxiliary::trace::{Step, Term, TraceStore, TracedSteps};
use sterna_storage_types::boxed;

/// Longest value in the audit log, in octets. Longer values are shortened.
const AUDIT_VALUE_OCTETS: usize = 1_000;
/// One entry of the audit log lists at most this many changed fields, and at most this many affected objects.
/// The limit ensures that the entry fits into one stored value.
pub const AUDIT_VALUES: usize = 30;

/// How long a reply waits for its entry. A commit with an unknown result is retried beyond the request's timeout.
const AUDIT_WAIT: Duration = Duration::from_secs(15);

/// Actor of requests with the admin token.
pub const TOKEN_ACTOR: &str = "admin token";

/// Begins the name of a field whose new value is only for readers with the right to the account's mail.
pub const PRIVATE_FIELD: &str = "private ";

/// Longest name of a field, in octets. An entry that does not fit into one stored value would be lost.
const NAME_OCTETS: usize = 100;

/// An entry of the audit log. It records a change, or that an account has used a privilege.
#[derive(Debug, Default)]
pub struct RecordedChange {
    /// Address of the account, or [`TOKEN_ACTOR`].
    pub actor: String,
    /// IP address and `User-Agent` of the client.
    pub client: (String, String),
    /// Method and path of the route.
    pub action: String,
    /// What the route does, in a few words.
    pub summary: String,
    /// Addresses and domains that are affected.
    pub objects: Vec<String>,
    /// Old and new value of each field.
    pub values: BTreeMap<String, (Option<String>, Option<String>)>,
    /// Whether the action has given the actor access to the mail of an account.
    pub mail_access: bool,
}

/// Stores the change in the audit log. If that fails, writes the change to the server's log as an error
/// instead. After `AUDIT_WAIT` it continues in the background, since the change itself is made.
#[boxed]
pub async fn store(audit: &TraceStore, change: RecordedChange) {
    let RecordedChange { actor, client: (client, program), action, summary, objects, values, mail_access } =
        change;
    let id = audit.next_id();
    let text = |name: &str, value: &str| {
        (name[..name.floor_char_boundary(NAME_OCTETS)].to_owned(), shortened(value))
    };
    let mut details = vec![text("actor", &actor), text("client", &client), text("program", &program)];
    details.push(text("summary", &summary));
    details.extend(mail_access.then(|| text("mail_access", "yes")));
    details.extend(objects.iter().take(AUDIT_VALUES).map(|object| text("object", object)));
    for (field, (old, new)) in values.iter().take(AUDIT_VALUES) {
        details.extend(old.iter().map(|old| text(&format!("old {field}"), old)));
        // Sterna 1.1 shows each detail that begins with `new`.
        let name = if field.starts_with(PRIVATE_FIELD) { field.clone() } else { format!("new {field}") };
        details.extend(new.iter().map(|new| text(&name, new)));
    }
    let domains =
        objects.iter().filter_map(|object| object.rsplit_once('@')).map(|(_, domain)| domain.to_owned());
    // Only the first terms are stored.
    let mut terms = vec![Term::Actor(actor.clone())];
    terms.extend(domains.chain(objects.clone()).map(Term::Object));
    let mut seen = HashSet::new();
    terms.retain(|term| seen.insert(term.clone()));
    let step = Step { at: id.time(), name: action.clone(), details };
    let audit = audit.clone();
    let mut write = Box::pin(async move {
        let stored = audit.add(&[TracedSteps { id, steps: vec![step], terms }]).await;
        if let Err(error) = stored {
            // Meaning: the change is made, and only this line records it.
            // Remedy: see the lines on storage.
            tracing::error!(%error, actor, client, action, ?objects, "cannot store a change in the audit log");
        }
    });
    if tokio::time::timeout(AUDIT_WAIT, &mut write).await.is_err() {
        tokio::spawn(write);
    }
}

fn shortened(text: &str) -> String {
    let end = text.floor_char_boundary(AUDIT_VALUE_OCTETS);
    if end < text.len() { format!("{} …", &text[..end]) } else { text.to_owned() }
}
