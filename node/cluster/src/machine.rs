//! The memory that this process may use.

use std::path::Path;

/// Returns the machine's memory, or the lowest limit of this process's control groups.
pub(crate) fn memory_octets() -> Option<u64> {
    lowest_limit(|path| std::fs::read_to_string(path).ok())
}

fn lowest_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let machine = read("/proc/meminfo".as_ref())?;
    let kibibytes: u64 = machine.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse().ok()?;
    let groups = read("/proc/self/cgroup".as_ref()).unwrap_or_default();
    // Version 2 of control groups has one hierarchy. Version 1 has one for each controller.
    let unified = Path::new(groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or(""));
    let own =
        Path::new(groups.lines().find_map(|line| line.split_once(":memory:/")).map_or("", |(_, path)| path));
    let files = unified.ancestors().map(|group| group.join("memory.max"));
    let files = files
        .chain(own.ancestors().map(|group| Path::new("memory").join(group).join("memory.limit_in_bytes")));
    let limits = files.filter_map(|file| read(&Path::new("/sys/fs/cgroup").join(file))?.trim().parse().ok());
    limits.chain([kibibytes * 1024]).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_of_outer_control_group_counts() {
        let with = |limit: &'static str| {
            lowest_limit(|path| match path.to_str()? {
                "/proc/meminfo" => Some("MemTotal:    8 kB\n".into()),
                "/proc/self/cgroup" => Some("0::/system.slice/sterna.service\n".into()),
                "/sys/fs/cgroup/system.slice/memory.max" => Some(limit.into()),
                _ => None,
            })
        };
        assert_eq!([with("max\n"), with("4096\n")], [Some(8192), Some(4096)]);
    }

    #[test]
    fn limit_of_own_version_1_group_counts() {
        let limit = lowest_limit(|path| match path.to_str()? {
            "/proc/meminfo" => Some("MemTotal:    8 kB\n".into()),
            "/proc/self/cgroup" => Some("5:cpu:/\n4:memory:/mail/sterna\n0::/\n".into()),
            "/sys/fs/cgroup/memory/memory.limit_in_bytes" => Some("9223372036854771712\n".into()),
            "/sys/fs/cgroup/memory/mail/sterna/memory.limit_in_bytes" => Some("4096\n".into()),
            _ => None,
        });
        assert_eq!(limit, Some(4096));
    }
}
