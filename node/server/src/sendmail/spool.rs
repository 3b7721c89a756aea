//! The folder in which messages wait for the server. Every user may write to it, so the owner of a file is the only
//! fact about it that can be trusted. A file has `MAGIC`, the lines of its [`Call`], an empty line, and the input.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, Mode, OFlags, RenameFlags};
use sterna_node_config::Config;
use sterna_storage_kv::durable_fs;
use sterna_storage_types::{OperationId, QueueId, Timestamp};

/// The first line of a file, with the version of its format.
const MAGIC: &str = "sterna-sendmail 1";
/// The ending of a complete file.
const WAITING: &str = "mail";
/// The ending of a file that the server has given up.
const REFUSED: &str = "refused";
/// The file in which the server states its [`Limits`].
const LIMITS: &str = "limits";
/// Opens a file that any user may have replaced by a link or a pipe.
const READ_FLAGS: OFlags =
    OFlags::RDONLY.union(OFlags::NOFOLLOW).union(OFlags::NONBLOCK).union(OFlags::CLOEXEC);
/// Space in a file for the arguments, beside the message, in octets.
pub(super) const CALL_OCTETS: usize = 1 << 20;

/// The arguments of one call of `sendmail`.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Call {
    /// The value of `-f`, or empty.
    pub sender: String,
    /// The value of `-F`, or empty.
    pub name: String,
    /// Addresses, and names of users.
    pub recipients: Vec<String>,
}

impl Call {
    fn encode(&self) -> String {
        let line = |key: &str, value: &str| format!("{key} {}\n", value.replace(char::is_control, " "));
        let recipients: String = self.recipients.iter().map(|recipient| line("to", recipient)).collect();
        format!("{MAGIC}\n{}{}{recipients}\n", line("sender", &self.sender), line("name", &self.name))
    }

    /// Returns the call and the input in a file, or `None` if it has another format.
    pub(super) fn decode(content: &[u8]) -> Option<(Self, &[u8])> {
        let end = content.windows(2).take(CALL_OCTETS).position(|pair| pair == b"\n\n")?;
        let mut call = Self::default();
        let lines = str::from_utf8(&content[..end]).ok()?.strip_prefix(MAGIC)?.strip_prefix('\n')?;
        for line in lines.split('\n') {
            match line.split_once(' ')? {
                ("sender", value) => value.clone_into(&mut call.sender),
                ("name", value) => value.clone_into(&mut call.name),
                ("to", value) => call.recipients.push(value.to_owned()),
                _ => return None,
            }
        }
        Some((call, &content[end + 2..]))
    }
}

/// The limits of a message. They may be stored in the cluster, which `sendmail` cannot ask.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// `smtp.message_octets`.
    pub message_octets: u64,
    /// `smtp.recipients`.
    pub recipients: usize,
}

impl From<&Config> for Limits {
    fn from(config: &Config) -> Self {
        Self { message_octets: config.smtp.message_octets, recipients: config.smtp.recipients }
    }
}

/// A message in the folder.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The name of its file.
    pub name: OsString,
    /// The queue id of its message. It lasts as long as the file is not changed or renamed.
    pub id: QueueId,
    /// The id of the user that has written it.
    pub user: u32,
    /// The size of the file.
    pub size_octets: u64,
    /// When it was written.
    pub written: Timestamp,
    /// Whether the server has given it up.
    pub is_refused: bool,
}

impl Entry {
    fn new(name: OsString, metadata: &Metadata) -> Self {
        Self {
            is_refused: Path::new(&name).extension() == Some(OsStr::new(REFUSED)),
            id: queue_id(&name, metadata),
            name,
            user: metadata.uid(),
            size_octets: metadata.len(),
            written: Timestamp::from_millis(metadata.mtime().clamp(0, u32::MAX.into()) * 1000),
        }
    }
}

/// Derives a queue id from a file. Its time is that of the last change of the inode, which no user can choose.
fn queue_id(name: &OsStr, metadata: &Metadata) -> QueueId {
    let facts =
        format!("{} {} {} {}", metadata.uid(), metadata.ino(), metadata.ctime(), metadata.ctime_nsec());
    let hash = OperationId::derived(&[name.as_encoded_bytes(), facts.as_bytes()]);
    let changed_ms = metadata.ctime().clamp(0, u32::MAX.into()) * 1000 + metadata.ctime_nsec() / 1_000_000;
    QueueId::derived(Timestamp::from_millis(changed_ms), hash)
}

/// The folder. All methods block.
#[derive(Debug, Clone)]
pub struct Spool(pub PathBuf);

impl Spool {
    /// Stores a message durably.
    pub fn write(&self, call: &Call, input: &[u8]) -> io::Result<()> {
        // Others can see the first name, and could take one that follows from it.
        let name = format!("{:016x}.{WAITING}", rand::random::<u64>());
        // The file has the folder's group, which is the server's.
        self.write_file(&name, 0o640, &[call.encode().as_bytes(), input])
    }

    /// States the limits for [`Self::limits`].
    pub(super) fn write_limits(&self, limits: Limits) -> io::Result<()> {
        self.write_file(
            LIMITS,
            0o644,
            &[format!("{} {}", limits.message_octets, limits.recipients).as_bytes()],
        )
    }

    fn write_file(&self, name: &str, mode: u32, parts: &[&[u8]]) -> io::Result<()> {
        let unfinished = self.0.join(format!("{:016x}.new", rand::random::<u64>()));
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&unfinished)?;
        let mut finish = || {
            // The caller's umask must not apply.
            file.set_permissions(Permissions::from_mode(mode))?;
            parts.iter().try_for_each(|part| file.write_all(part))?;
            file.sync_all()?;
            fs::rename(&unfinished, self.0.join(name))
        };
        finish().inspect_err(|_| drop(fs::remove_file(&unfinished)))?;
        durable_fs::sync_folder(&self.0)
    }

    /// Returns the limits that the server has stated last. Ignores a file that is not from the folder's owner.
    pub fn limits(&self) -> Option<Limits> {
        let file = File::from(rustix::fs::open(self.0.join(LIMITS), READ_FLAGS, Mode::empty()).ok()?);
        let is_servers = file.metadata().ok()?.uid() == fs::metadata(&self.0).ok()?.uid();
        let text = io::read_to_string(is_servers.then_some(file)?.take(64)).ok()?;
        let (octets, recipients) = text.split_once(' ')?;
        Some(Limits { message_octets: octets.parse().ok()?, recipients: recipients.parse().ok()? })
    }

    /// Returns the complete messages, in no order.
    pub fn entries(&self) -> io::Result<impl Iterator<Item = Entry> + use<>> {
        Ok(fs::read_dir(&self.0)?.flatten().filter_map(|entry| {
            let path = entry.path();
            let ending = path.extension()?;
            let metadata = entry.metadata().ok().filter(|_| ending == WAITING || ending == REFUSED)?;
            Some(Entry::new(entry.file_name(), &metadata))
        }))
    }

    /// Reads a file. Fails with `InvalidData` unless it is still the plain file of `entry`, and was created in this
    /// folder: a link or a moved file would pass for a message of another user.
    pub(super) fn read(&self, entry: &Entry) -> io::Result<Vec<u8>> {
        let file = match rustix::fs::open(self.0.join(&entry.name), READ_FLAGS, Mode::empty()) {
            Err(rustix::io::Errno::LOOP | rustix::io::Errno::NXIO | rustix::io::Errno::ACCESS) => None,
            opened => Some(File::from(opened?)),
        };
        let foreign = || io::Error::new(ErrorKind::InvalidData, "not a file of sendmail");
        let file = file.ok_or_else(foreign)?;
        let found = file.metadata()?;
        let is_same = found.uid() == entry.user && found.len() == entry.size_octets;
        if !found.is_file() || !is_same || found.nlink() != 1 || found.gid() != fs::metadata(&self.0)?.gid() {
            return Err(foreign());
        }
        let mut content = Vec::with_capacity(usize::try_from(entry.size_octets).unwrap_or(0));
        file.take(entry.size_octets).read_to_end(&mut content)?;
        Ok(content)
    }

    /// Removes a message that the server has accepted.
    pub(super) fn remove(&self, entry: &Entry) -> io::Result<()> {
        fs::remove_file(self.0.join(&entry.name))?;
        durable_fs::sync_folder(&self.0)
    }

    /// Keeps a message for the operator. Fails rather than replace a file, which may be another user's.
    pub(super) fn refuse(&self, entry: &Entry) -> io::Result<()> {
        let path = self.0.join(&entry.name);
        Ok(rustix::fs::renameat_with(CWD, &path, CWD, path.with_extension(REFUSED), RenameFlags::NOREPLACE)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spool_returns_messages_but_follows_no_link() {
        let folder = tempfile::tempdir().expect("a folder");
        let spool = Spool(folder.path().to_owned());
        let call =
            |name: &str| Call { name: name.into(), recipients: vec!["root".into()], ..Call::default() };
        spool.write(&call("a\nto b"), b"\n\ntext").expect("written");
        let entry = spool.entries().expect("listed").next().expect("a message");
        let content = spool.read(&entry).expect("read");
        assert_eq!(Call::decode(&content), Some((call("a to b"), &b"\n\ntext"[..])));

        let file = folder.path().join(&entry.name);
        std::os::unix::fs::symlink(&file, folder.path().join("soft.mail")).expect("a link");
        fs::hard_link(&file, folder.path().join("hard.mail")).expect("a link");
        fs::create_dir(folder.path().join("folder.mail")).expect("a folder");
        let errors =
            spool.entries().expect("listed").map(|one| spool.read(&one).map_err(|error| error.kind()));
        assert_eq!(errors.collect::<Vec<_>>(), vec![Err(ErrorKind::InvalidData); 4]);
    }

    #[test]
    fn refusal_replaces_no_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let spool = Spool(folder.path().to_owned());
        for name in ["a.refused", "a.mail"] {
            fs::write(folder.path().join(name), name).expect("written");
        }
        let entry = spool.entries().expect("listed").find(|one| !one.is_refused).expect("a message");
        assert_eq!(spool.refuse(&entry).map_err(|error| error.kind()), Err(ErrorKind::AlreadyExists));
    }
}
