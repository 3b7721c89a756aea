//! The files of the container image.

use std::process::Command;

use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::{needs, require};

use super::source_rules::root;

/// The libraries that FoundationDB's official `libfdb_c.so` links, besides the C library.
const CLIENT_NEEDS: &str = "libm.so.6 libdl.so.2 libpthread.so.0 librt.so.1 libz.so.1 liblzma.so.5";

#[test]
fn image_loads_libraries_of_foundationdb_client() {
    require!(needs::root(), needs::program("strip"), needs::program("chroot"));
    let folder = tempfile::tempdir().expect("a temporary folder");
    run(Command::new(root().join("helm/image-files")).arg("/bin/true").arg(folder.path())).succeeded();
    let mut program = Command::new("chroot");
    program.arg(folder.path().join("image")).arg("/usr/bin/sterna").env("LD_PRELOAD", CLIENT_NEEDS);
    // The loader names each library that it cannot preload, and goes on.
    assert_eq!(run(&mut program).succeeded().stderr, "");
}
