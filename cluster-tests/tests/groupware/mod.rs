//! Calendars, contacts and meetings, through CalDAV, CardDAV, JMAP and mail.

mod admin;
mod directory;
mod followers;
mod jmap_contacts;
mod meetings;
mod model;
mod moving;
mod nodes;
