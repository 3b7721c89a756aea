//! Limits the memory of a program, page cache included, with a control group of version 1 or 2.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

/// A control group. Dropping it removes it, so its processes must have ended by then.
pub(crate) struct MemoryLimit {
    folder: PathBuf,
    is_version_1: bool,
}

impl MemoryLimit {
    /// Creates a group that may use this many octets, and no swap.
    pub(crate) fn create(octets: u64) -> Result<Self> {
        let groups = fs::read_to_string("/proc/self/cgroup")?;
        let own = |controller| groups.lines().find_map(|line| Some(line.split_once(controller)?.1));
        let version_1 = own(":memory:/");
        let parent = match version_1 {
            Some(own) => Path::new("/sys/fs/cgroup/memory").join(own),
            // In version 2, a group with processes cannot have children with limits.
            None => {
                let own = Path::new(own("::/").context("this process has no control group")?);
                Path::new("/sys/fs/cgroup").join(own.parent().unwrap_or(own))
            }
        };
        let folder = parent.join(format!("sterna-bench-{:08x}", rand::random::<u32>()));
        fs::create_dir(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
        let group = Self { folder, is_version_1: version_1.is_some() };
        let (limit, swap) = match group.is_version_1 {
            true => ("memory.limit_in_bytes", "memory.swappiness"),
            false => ("memory.max", "memory.swap.max"),
        };
        fs::write(group.folder.join(limit), octets.to_string()).context(limit)?;
        // A kernel without swap lacks the file.
        let _ = fs::write(group.folder.join(swap), "0");
        Ok(group)
    }

    /// Writes a script to `path` that runs `program` in the group. So the program finds its limit when it starts.
    pub(crate) fn write_starter(&self, program: &Path, path: &Path) -> Result<()> {
        let members = self.folder.join("cgroup.procs");
        fs::write(path, format!("#!/bin/sh\necho $$ > {members:?} && exec {program:?} \"$@\"\n"))?;
        Ok(fs::set_permissions(path, fs::Permissions::from_mode(0o700))?)
    }

    /// Returns the most memory that the group has used.
    pub(crate) fn peak_octets(&self) -> Result<u64> {
        let file = if self.is_version_1 { "memory.max_usage_in_bytes" } else { "memory.peak" };
        Ok(fs::read_to_string(self.folder.join(file)).context(file)?.trim().parse()?)
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        // An empty group that stays does no harm.
        let _ = fs::remove_dir(&self.folder);
    }
}
