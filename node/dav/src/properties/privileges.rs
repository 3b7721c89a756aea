//! The privileges that exist, and how they contain each other (RFC 3744 §3 and §5.3, RFC 4791 §6.1, RFC 6638 §6.3).

use crate::codec::element::{CALDAV, DAV, Element, dav, element};

/// The namespace and the name of a privilege, the privilege that contains it, and its description.
const PRIVILEGES: [(&str, &str, &str, &str); 18] = [
    (DAV, "read", "all", "Read"),
    (DAV, "read-acl", "read", "Read the list of rights"),
    (DAV, "read-current-user-privilege-set", "read", "Read one's own rights"),
    (CALDAV, "read-free-busy", "read", "Read busy times"),
    (DAV, "write", "all", "Write"),
    (DAV, "write-content", "write", "Change objects"),
    (DAV, "write-properties", "write", "Change properties"),
    (DAV, "bind", "write", "Add members"),
    (DAV, "unbind", "write", "Remove members"),
    (DAV, "write-acl", "all", "Share"),
    (CALDAV, "schedule-deliver", "all", "Deliver messages about meetings"),
    (CALDAV, "schedule-deliver-invite", "schedule-deliver", "Deliver invitations"),
    (CALDAV, "schedule-deliver-reply", "schedule-deliver", "Deliver answers"),
    (CALDAV, "schedule-query-freebusy", "schedule-deliver", "Query busy times"),
    (CALDAV, "schedule-send", "all", "Send messages about meetings"),
    (CALDAV, "schedule-send-invite", "schedule-send", "Send invitations"),
    (CALDAV, "schedule-send-reply", "schedule-send", "Send answers"),
    (CALDAV, "schedule-send-freebusy", "schedule-send", "Ask for busy times"),
];

/// Returns the child of `supported-privilege-set`. `has_caldav` adds the privileges of calendars.
pub(super) fn supported(has_caldav: bool) -> Element {
    with_parts(dav("all"), "All", has_caldav)
}

fn with_parts(privilege: Element, description: &str, has_caldav: bool) -> Element {
    let parts: Vec<_> = PRIVILEGES
        .into_iter()
        .filter(|(namespace, _, whole, _)| {
            *whole == privilege.name.local && (has_caldav || *namespace == DAV)
        })
        .map(|(namespace, local, _, description)| {
            with_parts(element(namespace, local), description, has_caldav)
        })
        .collect();
    let description = dav("description").with_attribute("xml:lang", "en").with_text(description);
    dav("supported-privilege").with([dav("privilege").with([privilege]), description]).with(parts)
}
