//! Workload that removes a store's folder. Run 0 creates the folder, run 1 removes it, and run 2 checks what is left.
//! With `liar`, the folder is removed in place.

use std::fs;

use anyhow::{Result, ensure};
use sterna_storage_kv::durable_fs;

use crate::Task;

const FILES: [&str; 4] = ["lock", "log.end", "log/1", "log/2"];

pub(crate) fn run(task: &Task) -> Result<()> {
    let store = task.folder.join("store");
    let files = FILES.map(|name| store.join(name));
    match task.life {
        0 => {
            durable_fs::create_folder(&store.join("log"))?;
            for file in &files {
                durable_fs::replace_file(file, &file.with_extension("new"), b"x", 0o600, drop)?;
            }
        }
        1 if task.acks_early => fs::remove_dir_all(&store)?,
        1 => durable_fs::remove_folder(&store)?,
        _ => {
            ensure!(!store.exists() || files.iter().all(|file| file.exists()), "a part of the store is left");
            durable_fs::finish_removals(&task.folder)?;
            ensure!(fs::read_dir(&task.folder)?.count() == usize::from(store.exists()), "remains are left");
        }
    }
    Ok(())
}
