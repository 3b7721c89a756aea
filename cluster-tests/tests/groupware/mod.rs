//! Calendars, contacts and meetings, through CalDAV, CardDAV, JMAP and mail.

mod directory;
