//! Lists the catalogues, so that `src/catalogue.rs` includes them in the binary.

use std::path::PathBuf;
use std::{env, fs, io};

const CATALOGUES: &str = "../../node/languages";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={CATALOGUES}");
    let mut names = Vec::new();
    for entry in fs::read_dir(CATALOGUES)? {
        names.extend(entry?.file_name().into_string().ok().filter(|name| name.ends_with(".json")));
    }
    names.sort();
    let row = |name: &String| {
        let content =
            format!("include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/{CATALOGUES}/\", {name:?}))");
        format!("({name:?}, {content}),\n")
    };
    let rows: String = names.iter().map(row).collect();
    let folder = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo names the folder"));
    fs::write(folder.join("catalogues.rs"), format!("[\n{rows}]"))
}
