//! Lists the files of the console, so that `src/files.rs` includes them in the binary.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

const ASSETS: &str = "src/assets";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={ASSETS}");
    let mut paths = Vec::new();
    collect(Path::new(""), &mut paths)?;
    paths.sort();
    let row = |path: &PathBuf| {
        let content =
            format!("include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/{ASSETS}/\", {path:?}))");
        format!("File {{ path: {path:?}, content: {content} }},\n")
    };
    let rows: String = paths.iter().map(row).collect();
    let folder = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo names the folder"));
    fs::write(folder.join("console_files.rs"), format!("[\n{rows}]"))
}

/// Adds the files in and below this folder of `ASSETS` that a browser loads.
fn collect(folder: &Path, paths: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(Path::new(ASSETS).join(folder))? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            collect(&path, paths)?;
        } else if path.extension().is_some_and(|kind| ["js", "css", "svg"].iter().any(|one| kind == *one)) {
            paths.push(path);
        }
    }
    Ok(())
}
