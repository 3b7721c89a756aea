//! The name and the logo that the users of a domain see.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The logo of a domain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct LogoView {
    /// The image as a `data:` URL; `null` if the domain has none.
    pub logo: Option<String>,
}

/// A new logo.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewLogoView {
    /// A PNG, JPEG or WebP file of at most 64 KiB and 2,048 pixels on each side, in base64.
    pub image_base64: String,
}

/// What the pages of an account show of its domain, and where they lead.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct BrandView {
    /// The domain's `display_name`; `null` if it has none.
    pub name: Option<String>,
    /// The domain's logo as a `data:` URL; `null` if it has none.
    pub logo: Option<String>,
    /// Whether the server has its own webmail at `/mail/`.
    pub has_webmail: bool,
    /// Whether users keep their calendars and contacts on this server.
    pub has_calendars: bool,
    /// URL of the webmail that users are led to; `null` if there is none.
    pub webmail_url: Option<String>,
}
