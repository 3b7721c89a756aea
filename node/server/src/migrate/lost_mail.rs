//! Lists the messages that the restore of a whole installation could not bring back.

use std::collections::HashSet;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use sterna_storage_bodies::Bucket;
use sterna_storage_transfer::backup::{BackupContents, SuspectObject};
use sterna_storage_transfer::consistency::Lost;
use sterna_storage_transfer::migrate::InstallationDatabases;

/// Lost messages that are shown. The file has all.
const SHOWN_MESSAGES: usize = 20;

/// The messages that a restore could not read.
#[derive(Default)]
pub struct LostMail {
    /// Number of messages.
    pub messages: u64,
    /// Number of objects that have lost messages in the backup.
    pub objects: u64,
    /// Number of pieces of metadata that were left out.
    pub gaps: usize,
    /// The file that has a line for each message and piece. It exists only if there are any.
    pub file: PathBuf,
    /// Its first lines.
    pub first: Vec<String>,
}

impl LostMail {
    /// Name of the list in the data folder.
    pub const FILE: &str = "not-restored.txt";

    /// Repairs the gaps in the `restored` metadata, reads the `suspects` in `bodies`, and writes the list into the folder `data`.
    pub(super) async fn list(
        backup: &BackupContents,
        restored: &InstallationDatabases,
        bodies: &Bucket,
        suspects: &[SuspectObject],
        data: &Path,
    ) -> anyhow::Result<Self> {
        let mut lost = Self { file: data.join(Self::FILE), ..Self::default() };
        let file = File::create(&lost.file).with_context(|| format!("creating {}", lost.file.display()))?;
        let mut out = BufWriter::new(file);
        let gaps = backup.gaps().await?;
        lost.gaps = gaps.len();
        for line in gaps {
            lost.add(&mut out, line)?;
        }
        let mut counted = HashSet::new();
        for (message, what) in backup.repair_gaps(restored, bodies.clone()).await? {
            if matches!(what, Lost::Message | Lost::DeletedMessage | Lost::QueueEntry) {
                lost.messages += 1;
                lost.add(&mut out, format!("metadata: {message}"))?;
                counted.insert(message);
            } else {
                lost.add(&mut out, format!("metadata: {message} is restored without {what}"))?;
            }
        }
        for suspect in suspects {
            let messages = backup.lost_messages(bodies.clone(), suspect.name).await?;
            lost.messages += messages.iter().filter(|message| !counted.contains(*message)).count() as u64;
            lost.objects += u64::from(!messages.is_empty() && !suspect.was_missing);
            for message in messages {
                lost.add(&mut out, format!("{}: {message}", suspect.name.path()))?;
            }
        }
        match lost.first.is_empty() {
            true => std::fs::remove_file(&lost.file)?,
            false => out.into_inner()?.sync_all()?,
        }
        Ok(lost)
    }

    fn add(&mut self, out: &mut BufWriter<File>, line: String) -> std::io::Result<()> {
        writeln!(out, "{line}")?;
        if self.first.len() < SHOWN_MESSAGES {
            self.first.push(line);
        }
        Ok(())
    }
}
