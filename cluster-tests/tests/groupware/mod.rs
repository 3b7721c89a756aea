//! Calendars, contacts and meetings, through CalDAV, CardDAV, JMAP and mail.

mod directory;
mod followers;
mod model;
mod nodes;
