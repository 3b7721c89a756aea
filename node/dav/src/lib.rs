//! CalDAV and CardDAV.
