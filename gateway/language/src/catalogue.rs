//! The file of a language. `docs/develop/extending.md#a-language` describes its fields.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::dates::Dates;

/// The names and contents of the files, as `build.rs` has listed them.
pub(crate) const FILES: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/catalogues.rs"));

/// The catalogues of this build, in the order of their tags.
pub(crate) static CATALOGUES: LazyLock<Vec<Catalogue>> = LazyLock::new(read_all);

/// A parsed file.
pub(crate) struct Catalogue {
    pub(crate) about: About,
    /// The JSON of each section. Most are only passed on to browsers.
    pub(crate) sections: BTreeMap<String, &'static RawValue>,
    /// The section `server`. A translation is a string, or an object with one for each plural category.
    pub(crate) server: BTreeMap<String, Value>,
}

/// What a catalogue states about its language.
#[derive(Deserialize)]
pub(crate) struct About {
    pub(crate) tag: String,
    /// Further tags that choose it, such as `zh-TW` for `zh-Hant`.
    #[serde(default)]
    pub(crate) aliases: Vec<String>,
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) direction: String,
    #[serde(default)]
    pub(crate) translation: String,
    /// The rule of each plural category except `other`.
    #[serde(default)]
    pub(crate) plurals: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) dates: Dates,
}

impl Catalogue {
    pub(crate) fn parse(file: &'static str) -> serde_json::Result<Self> {
        let mut sections: BTreeMap<String, &'static RawValue> = serde_json::from_str(file)?;
        let mut take = |name: &str| sections.remove(name).map_or("{}", RawValue::get);
        let about = serde_json::from_str(take("language"))?;
        let server = serde_json::from_str(take("server"))?;
        Ok(Self { about, sections, server })
    }
}

fn read_all() -> Vec<Catalogue> {
    let mut all = Vec::new();
    for &(file, content) in FILES {
        match Catalogue::parse(content) {
            Ok(catalogue) => all.push(catalogue),
            Err(error) => {
                // Meaning: this build has a malformed [catalogue](docs/develop/extending.md#a-language), and lacks
                // its language.
                // Remedy: correct `file`, and build again.
                tracing::error!(file, %error, "cannot read the catalogue of a language");
            }
        }
    }
    all
}
