//! Decides by their versions whether two releases can run in one cluster. The newer one decides, by declaring the
//! oldest release that it works with.

use sterna_storage_kv::DataFormat;
use sterna_storage_kv::release;

/// The oldest release that this one works with. All releases of a major version must declare its first one, or an
/// earlier one.
pub(super) const OLDEST_PEER: &str = "0.1.0";

/// The version that all releases before 1.0 report.
const BEFORE_1_0: &str = "0.1.0";

/// What a node says about its release.
#[derive(Debug, Clone, Copy)]
pub(super) struct Release<'a> {
    pub(super) version: &'a str,
    /// The oldest release that it works with. Releases before 1.0 declare none.
    pub(super) oldest_peer: &'a str,
    /// The highest data format that it reads.
    pub(super) format: DataFormat,
}

impl Release<'_> {
    /// Returns the release of this program.
    pub(super) fn own() -> Self {
        Self { version: release::VERSION, oldest_peer: OLDEST_PEER, format: DataFormat::CURRENT }
    }

    /// Returns the name under which an operator knows the release.
    pub(super) fn name(self) -> String {
        match self.version == BEFORE_1_0 {
            true => release::of_format(self.format).to_owned(),
            false => format!("Sterna {}", self.version),
        }
    }

    /// Checks that this release can run beside `other`. The error names both.
    pub(super) fn check_beside(self, other: Self) -> Result<(), String> {
        let (older, newer) =
            if numbers(other.version) < numbers(self.version) { (other, self) } else { (self, other) };
        let [major, ..] = numbers(newer.version);
        let oldest = if newer.oldest_peer.is_empty() { [major, 0, 0] } else { numbers(newer.oldest_peer) };
        if numbers(older.version) >= oldest {
            return Ok(());
        }
        let [major, minor, patch] = oldest;
        Err(format!(
            "it runs {} and this node runs {}, but {} works only beside {major}.{minor}.{patch} or later: \
             upgrade all nodes to that release first",
            other.name(),
            self.name(),
            newer.name(),
        ))
    }
}

/// Returns the major, minor and patch number of a version. A missing or invalid number counts as zero.
fn numbers(version: &str) -> [u32; 3] {
    let mut parts = version.split(['.', '-', '+']);
    std::array::from_fn(|_| parts.next().and_then(|part| part.parse().ok()).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn declaring(version: &'static str, oldest_peer: &'static str) -> Release<'static> {
        Release { version, oldest_peer, format: DataFormat::LOGIN_NETWORKS }
    }

    #[test]
    fn newer_release_decides_on_both_sides() {
        let one = declaring("1.0.0", "0.1.0");
        for (other, works) in [
            (declaring("0.1.0", ""), true),
            (declaring("1.0.0", "0.1.0"), true),
            (declaring("1.12.3-rc.1", "1.0.0"), true),
            (declaring("1.4.0", ""), true),
            (declaring("2.0.0", "1.0.0"), true),
            (declaring("2.0.0", "1.10.0"), false),
            (declaring("2.0.0", ""), false),
        ] {
            assert_eq!(one.check_beside(other).is_ok(), works, "{other:?}");
            assert_eq!(other.check_beside(one).is_ok(), works, "{other:?}");
        }
    }

    #[test]
    fn refusal_names_both_releases() {
        let told = declaring("2.0.0", "1.2.0").check_beside(declaring("0.1.0", "")).expect_err("too old");
        let expected =
            "it runs Sterna 0.3 and this node runs Sterna 2.0.0, but Sterna 2.0.0 works only beside 1.2.0";
        assert!(told.starts_with(expected), "{told}");
    }

    #[test]
    fn this_release_works_beside_its_major_version() {
        let [major, ..] = numbers(release::VERSION);
        assert!(numbers(OLDEST_PEER) <= [major, 0, 0]);
    }
}
