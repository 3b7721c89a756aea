//! Names of objects. Each name is unique and written once, so nothing depends on the order of writes.

use object_store::path::Path;
use sterna_storage_kv::table::Part;
use sterna_storage_kv::{KeyReader, KeyWriter};
use sterna_storage_types::{BodyId, DomainId, Error, Result};

use crate::records::body::SegmentId;

/// Name of an object. The variant says what the object contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ObjectName {
    /// One long body.
    Body(BodyId),
    /// A segment with many bodies.
    Segment(SegmentId),
    /// A domain's key, wrapped by the cluster key.
    DomainKey(DomainId),
}

impl ObjectName {
    /// Folders for the three kinds of object, in the order of the variants.
    pub const FOLDERS: [&'static str; 3] = ["bodies", "segments", "keys"];

    /// Returns the path in the object store.
    pub fn path(self) -> Path {
        let (folder, name) = match self {
            Self::Body(id) => (0, id.to_string()),
            Self::Segment(id) => (1, BodyId(id.0).to_string()),
            Self::DomainKey(id) => (2, format!("{:016x}", id.0)),
        };
        Path::from_iter([Self::FOLDERS[folder], name.as_str()])
    }

    /// Parses a listed path. Returns `None` if the body store did not write that object.
    pub fn from_path(path: &Path) -> Option<Self> {
        let (folder, name) = path.as_ref().split_once('/')?;
        let id = u128::from_str_radix(name, 16).ok()?;
        let found = match Self::FOLDERS.iter().position(|known| *known == folder)? {
            0 => Self::Body(BodyId(id.to_be_bytes())),
            1 => Self::Segment(SegmentId(id.to_be_bytes())),
            _ => Self::DomainKey(DomainId(u64::try_from(id).ok()?)),
        };
        (found.path() == *path).then_some(found)
    }
}

impl Part for ObjectName {
    type Given<'a> = Self;
    type Parsed = Self;
    const OCTETS: Option<usize> = None;

    fn write(key: KeyWriter, name: Self) -> KeyWriter {
        match name {
            Self::Body(id) => key.u8(0).fixed(&id.0),
            Self::Segment(id) => key.u8(1).fixed(&id.0),
            Self::DomainKey(id) => key.u8(2).u64(id.0),
        }
    }

    fn read(reader: &mut KeyReader<'_>) -> Result<Self> {
        match reader.u8()? {
            0 => Ok(Self::Body(BodyId(reader.fixed()?))),
            1 => Ok(Self::Segment(SegmentId(reader.fixed()?))),
            2 => Ok(Self::DomainKey(DomainId(reader.u64()?))),
            _ => Err(Error::Corrupt("upload of an unknown kind".into())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn object_names_round_trip() {
        for name in [
            ObjectName::Body(BodyId([0xab; 16])),
            ObjectName::Segment(SegmentId([0; 16])),
            ObjectName::DomainKey(DomainId(77)),
        ] {
            assert_eq!(ObjectName::from_path(&name.path()), Some(name));
        }
        for foreign in ["bodies/x", "bodies/1", "segments/0/1", "elsewhere/00000000000000000000000000000000"]
        {
            assert_eq!(ObjectName::from_path(&Path::from(foreign)), None);
        }
    }
}
