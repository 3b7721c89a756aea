//! A local folder as an object store, in which writes and deletions are durable when they return. The
//! `object_store` crate syncs only writes. With that crate alone, a deleted object could reappear after a
//! power loss, and would never be deleted again, because no record refers to it any more.

use std::fmt;
use std::fs::DirEntry;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use sterna_storage_kv::durable_fs;
use sterna_storage_types::{boxed, spawn_blocking};

use super::capabilities::ABANDONED_OBJECT_CLEANUP;
use crate::records::object_name::ObjectName;

#[derive(Debug)]
struct LocalFolder {
    inner: LocalFileSystem,
    path: PathBuf,
}

/// Opens a folder, and creates it if necessary.
#[boxed]
pub async fn open(path: &FilePath) -> sterna_storage_types::Result<Arc<dyn ObjectStore>> {
    let path = path.to_owned();
    let made = spawn_blocking(move || {
        // Creates and syncs the subfolders now, so that no later write depends on a folder that a power loss
        // could remove.
        durable_fs::create_folder(&path)?;
        for name in ObjectName::FOLDERS {
            durable_fs::create_folder(&path.join(name))?;
            remove_partial_files(&path.join(name))?;
        }
        let inner = LocalFileSystem::new_with_prefix(&path).map_err(std::io::Error::other)?.with_fsync(true);
        Ok::<_, std::io::Error>(LocalFolder { inner, path })
    });
    let made =
        made.await.map_err(|error| sterna_storage_types::Error::Unavailable(error.to_string().into()))?;
    Ok(Arc::new(made?))
}

/// Opens a folder without creating or removing anything in it. Fails if it does not exist.
#[boxed]
pub async fn open_existing(path: &FilePath) -> sterna_storage_types::Result<Arc<dyn ObjectStore>> {
    let path = path.to_owned();
    let opened = spawn_blocking(move || {
        let inner = LocalFileSystem::new_with_prefix(&path).map_err(std::io::Error::other)?.with_fsync(true);
        Ok::<_, std::io::Error>(LocalFolder { inner, path })
    });
    Ok(Arc::new(opened.await.map_err(std::io::Error::other).flatten()?))
}

/// Removes partial files of interrupted writes. The `object_store` crate gives files a temporary name (`…#1`)
/// until they are complete, and does not list files with such names. Files younger than a day are kept, since
/// another process may still be writing them.
fn remove_partial_files(folder: &FilePath) -> std::io::Result<()> {
    for file in std::fs::read_dir(folder)? {
        let file = file?;
        let name = file.file_name();
        let suffix = name.to_str().and_then(|name| name.split_once('#')).map(|(_, suffix)| suffix);
        if suffix.is_some_and(|suffix| suffix.bytes().all(|octet| octet.is_ascii_digit())) {
            remove_old(&file)?;
        }
    }
    Ok(())
}

/// Removes a file if it is old enough. The file may already be gone, because its writer may have renamed it.
fn remove_old(file: &DirEntry) -> std::io::Result<()> {
    let removed = file.metadata().and_then(|metadata| {
        let is_old = metadata.modified()?.elapsed().is_ok_and(|age| age > ABANDONED_OBJECT_CLEANUP);
        if is_old { std::fs::remove_file(file.path()) } else { Ok(()) }
    });
    match removed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Returns the file of an object.
fn file_of(root: PathBuf, object: &Path) -> PathBuf {
    object.parts().fold(root, |file, part| file.join(part.as_ref()))
}

/// Syncs the folder of a deleted file, even if the file was already gone: an earlier process may have deleted
/// it and crashed before the sync.
async fn deleted(root: PathBuf, outcome: Result<Path>) -> Result<Path> {
    let file = match &outcome {
        Ok(path) => file_of(root, path),
        // In this error, `path` is the file system path, not the object's path.
        Err(Error::NotFound { path, .. }) => path.into(),
        Err(_) => return outcome,
    };
    let synced = spawn_blocking(move || durable_fs::sync_folder(durable_fs::parent(&file)));
    let synced = synced.await.map_err(std::io::Error::other).flatten();
    synced.map_err(|source| Error::Generic { store: "LocalFolder", source: source.into() })?;
    outcome
}

impl fmt::Display for LocalFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for LocalFolder {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.inner.put_opts(location, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.inner.put_multipart_opts(location, options).await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.inner.get_opts(location, options).await
    }

    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        self.inner.get_ranges(location, ranges).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let root = self.path.clone();
        self.inner.delete_stream(locations).then(move |outcome| deleted(root.clone(), outcome)).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.inner.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.inner.copy_opts(from, to, options).await
    }
}
