//! Lets a test lower the sizes and periods that have no setting. Only debug builds and processes in the simulator read
//! the variables (`docs/develop/testing.md`).

/// Has pairs such as `memtable_octets=65536,upload_seconds=30`.
const LIMITS: &str = "STERNA_TEST_LIMITS";
/// Has the longest pauses of some workers in seconds, such as `purges=1,packing=5`.
pub(crate) const INTERVALS: &str = "STERNA_TEST_INTERVALS";
/// The simulator sets this variable.
const SIMULATED: &str = "STERNA_SIMULATED";

/// Returns `usual`, or the lower limit that a test has set under this name.
pub fn lowered(name: &str, usual: u64) -> u64 {
    let Some(limit) = read(LIMITS, name).filter(|limit| *limit < usual) else { return usual };
    tracing::info!(name, limit, "limit lowered by {LIMITS}");
    limit
}

/// Returns the number that a variable has for a name.
pub(crate) fn read(variable: &str, name: &str) -> Option<u64> {
    let is_test = cfg!(debug_assertions) || std::env::var_os(SIMULATED).is_some();
    number_in(&std::env::var(variable).ok().filter(|_| is_test)?, name)
}

fn number_in(pairs: &str, name: &str) -> Option<u64> {
    let mut pairs = pairs.split(',').filter_map(|pair| pair.split_once('='));
    pairs.find(|(known, _)| *known == name)?.1.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_named_limits_are_set() {
        let numbers = ["packing", "purges", "pack"].map(|name| number_in("purges=1,packing=5", name));
        assert_eq!(numbers, [Some(5), Some(1), None]);
    }
}
