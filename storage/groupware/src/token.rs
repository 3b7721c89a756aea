//! Tokens: positions in the change log, as clients keep them.

use std::fmt;
use std::str::FromStr;

use sterna_storage_types::{Error, Result};

use crate::home::Home;
use crate::model::mix;

/// What a client has seen of a collection, or of all of one kind. Its text has hexadecimal digits and hyphens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SyncToken {
    /// A hash of the era, and of what the token is for.
    check: u64,
    /// The client has the changes up to this one.
    pub(crate) position: u64,
    /// Its position before the first page. What was created later is new to it.
    pub(crate) origin: u64,
    /// The last change when a first sync began, or 0. Earlier removals do not concern the client.
    pub(crate) started: u64,
}

impl SyncToken {
    /// Returns the change up to which the client needs no removals.
    pub(crate) fn reach(self) -> u64 {
        self.position.max(self.started)
    }
}

impl fmt::Display for SyncToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{:x}", self.check, self.position)?;
        match (self.origin, self.started) == (self.position, 0) {
            true => Ok(()),
            false => write!(f, "-{:x}-{:x}", self.origin, self.started),
        }
    }
}

impl FromStr for SyncToken {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let numbers: Option<Vec<u64>> =
            text.splitn(4, '-').map(|part| u64::from_str_radix(part, 16).ok()).collect();
        match numbers.unwrap_or_default()[..] {
            [check, position] => Ok(Self { check, position, origin: position, started: 0 }),
            [check, position, origin, started] => Ok(Self { check, position, origin, started }),
            _ => Err(Error::Invalid("malformed token".into())),
        }
    }
}

impl Home<'_> {
    /// Returns the token of a client that has all changes up to `position`. `scope` says what it is for.
    pub(crate) fn token(&self, scope: u64, position: u64) -> SyncToken {
        self.advanced(scope, SyncToken { check: 0, position, origin: position, started: 0 }, position)
    }

    /// Returns the token with which a first sync begins.
    pub(crate) fn first_token(&self, scope: u64, started: u64) -> SyncToken {
        self.advanced(scope, SyncToken { check: 0, position: 0, origin: 0, started }, 0)
    }

    /// Returns the token for the page after the one that has ended at `position`.
    pub(crate) fn advanced(&self, scope: u64, since: SyncToken, position: u64) -> SyncToken {
        let token = SyncToken { position, ..since };
        let era = self.era();
        let id = if token.reach() <= era.base { era.base_id } else { era.id };
        SyncToken { check: mix(&[id, scope]), ..token }
    }

    /// Returns whether a token is of this era and scope, and not from before `horizon` or after `latest`.
    pub(crate) fn accepts(&self, scope: u64, token: SyncToken, horizon: u64, latest: u64) -> bool {
        self.advanced(scope, token, token.position) == token && (horizon..=latest).contains(&token.reach())
    }
}
