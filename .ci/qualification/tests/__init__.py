"""The tests of .ci/qualify. `cluster-tests/tests/source/qualify.rs` runs them in CI."""
