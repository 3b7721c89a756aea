//! The built-in IANA database, and the system's, which replaces it if it is newer. This is the crate's only I/O and its
//! only global state: see `docs/develop/decisions.md#time-zones`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, PoisonError, RwLock};

use super::source::{Entry, index};
use crate::time::number;

/// Size of `tzdata.zi`, in octets. It has about 110,000.
///
/// Past the limit: a larger file of time zones counts as damaged, and is not used.
const ZONE_FILE_OCTETS: u64 = 1 << 20;

/// Built-in names that a newer database may lack, because IANA has withdrawn them. With more, it is cut short.
const WITHDRAWN_NAMES: usize = 3;

/// IANA's Time Zone Database, which is in the public domain. To update it, copy the file of the newest package `tzdata`.
pub(super) const BUILT_IN_TEXT: &str = include_str!("tzdata.zi");

pub(super) static BUILT_IN: LazyLock<Arc<Database>> = LazyLock::new(|| {
    let zones = index(BUILT_IN_TEXT).expect("a test compiles the built-in file");
    Arc::new(Database { version: Version::built_in(), zones })
});

static SYSTEM: RwLock<System> = RwLock::new(System::NONE);

/// A release of the database, such as `2026f`. Later ones are greater.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    pub(super) year: i64,
    /// `z` is followed by `za`.
    letters: String,
}

impl Version {
    /// Ignores what follows the letters, as in `2026f-dirty`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (year, rest) = text.split_at_checked(4)?;
        let letters: String = rest.chars().take_while(char::is_ascii_lowercase).take(8).collect();
        (!letters.is_empty()).then_some(Self { year: number(year)?.into(), letters })
    }

    fn of_file(text: &str) -> Option<Self> {
        text.strip_prefix("# version ").and_then(Self::parse)
    }

    fn built_in() -> Self {
        Self::of_file(BUILT_IN_TEXT).expect("the built-in file names its release")
    }

    pub(super) fn text(&self) -> String {
        format!("{}{}", self.year, self.letters)
    }
}

/// The zones of a file.
#[derive(Debug)]
pub(super) struct Database {
    pub(super) version: Version,
    pub(super) zones: BTreeMap<&'static str, Arc<Entry>>,
}

impl Database {
    /// Returns `None` for a file that is not newer than the built-in database.
    fn read(text: &str, former: Option<&Self>) -> Result<Option<Self>, String> {
        let version = Version::of_file(text).ok_or("its first line names no version")?;
        if version <= Version::built_in() {
            return Ok(None);
        }
        let malformed = |line| format!("line {line} is malformed");
        let zones = index(text).map_err(malformed)?;
        zones.values().try_for_each(|zone| zone.history().map(drop)).map_err(malformed)?;
        let missing = BUILT_IN.zones.keys().filter(|name| !zones.contains_key(**name)).count();
        if missing > WITHDRAWN_NAMES || !text.ends_with('\n') {
            return Err("it is incomplete".into());
        }
        // A new name stays in memory for ever. IANA adds about one in a year.
        let lasting = |name: &str| -> &'static str {
            let known =
                [former, Some(&**BUILT_IN)].into_iter().flatten().find_map(|it| it.zones.get_key_value(name));
            known.map_or_else(|| &*name.to_owned().leak(), |(name, _)| *name)
        };
        let zones = zones.into_iter().map(|(name, zone)| (lasting(name), zone)).collect();
        Ok(Some(Self { version, zones }))
    }
}

/// What is known about the system's file.
#[derive(Clone)]
pub(super) struct System {
    pub(super) database: Option<Arc<Database>>,
    /// The hash of the file that was read last, or why it could not be read.
    seen: Option<Result<blake3::Hash, ErrorKind>>,
    fault: Option<String>,
}

impl System {
    pub(super) const NONE: Self = Self { database: None, seen: None, fault: None };

    /// Takes the file's text, and returns whether it has changed. A missing or damaged file leaves the database as it is.
    pub(super) fn update(&mut self, read: io::Result<String>) -> bool {
        let seen = Some(read.as_ref().map(|text| blake3::hash(text.as_bytes())).map_err(io::Error::kind));
        if seen == self.seen {
            return false;
        }
        self.seen = seen;
        self.fault = match read {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => Some(error.to_string()),
            Ok(text) if text.len() as u64 > ZONE_FILE_OCTETS => Some("it is too large".into()),
            Ok(text) => {
                let read = Database::read(&text, self.database.as_deref());
                read.map(|database| self.database = database.map(Arc::new)).err()
            }
        };
        true
    }

    pub(super) fn status(&self) -> Status {
        let version = self.database.as_ref().map_or_else(Version::built_in, |it| it.version.clone());
        Status { version: version.text(), year: version.year, fault: self.fault.clone() }
    }
}

/// Which database the process uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// For example `2026f`.
    pub version: String,
    /// The year of that release.
    pub year: i64,
    /// Why the system's file is not used, if it is unreadable or damaged.
    pub fault: Option<String>,
}

/// Returns the path of the system's file. As for the C library, `TZDIR` names another folder.
pub fn system_path() -> PathBuf {
    let folder = std::env::var_os("TZDIR").filter(|folder| !folder.is_empty());
    Path::new(&folder.unwrap_or_else(|| "/usr/share/zoneinfo".into())).join("tzdata.zi")
}

/// Reads the system's file, and returns the new status if the file has changed. It blocks. A [`Zone`](super::Zone)
/// that exists keeps its rules.
pub fn refresh() -> Option<Status> {
    let mut system = SYSTEM.read().unwrap_or_else(PoisonError::into_inner).clone();
    let read = File::open(system_path()).and_then(|file| io::read_to_string(file.take(ZONE_FILE_OCTETS + 1)));
    system.update(read).then(|| {
        let status = system.status();
        *SYSTEM.write().unwrap_or_else(PoisonError::into_inner) = system;
        status
    })
}

/// Returns which database the process uses.
pub fn status() -> Status {
    SYSTEM.read().unwrap_or_else(PoisonError::into_inner).status()
}

/// Returns the database in use.
pub(super) fn current() -> Arc<Database> {
    let system = SYSTEM.read().unwrap_or_else(PoisonError::into_inner).database.clone();
    system.unwrap_or_else(|| BUILT_IN.clone())
}
