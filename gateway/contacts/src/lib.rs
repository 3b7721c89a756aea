//! vCard: versions, searches and JSContact.
