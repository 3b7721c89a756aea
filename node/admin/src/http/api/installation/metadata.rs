//! Handler for the size of the metadata.

use futures::FutureExt as _;
use sterna_node_api::{MetadataSizeView, TableSizeView};
use sterna_storage_transfer::migrate::InstallationDatabases;
use sterna_storage_transfer::{TableSize, TableSizes};

use crate::http::error::{ApiError, ApiResult};
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::state::Context;

/// Reads all metadata, and reports the number of keys so far. Stops when the client disconnects.
pub(crate) async fn size(state: Context) -> ApiResult<Lines<MetadataSizeView>> {
    let mut sizes = TableSizes::new(&InstallationDatabases {
        mail: state.mail.database().clone(),
        config: state.directory.database().clone(),
    });
    Ok(progress_response(move |progress| async move {
        while let Some(keys) = sizes.step().await? {
            progress.done(keys).await;
            if progress.closed().now_or_never().is_some() {
                return Err(ApiError::unavailable("the client has disconnected"));
            }
            tokio::task::yield_now().await;
        }
        let tables: Vec<_> = sizes.largest_first().into_iter().map(view).collect();
        Ok(MetadataSizeView { octets: tables.iter().map(|table| table.octets).sum(), tables })
    }))
}

fn view((name, size): (&str, TableSize)) -> TableSizeView {
    let TableSize { keys, key_octets, value_octets } = size;
    TableSizeView { name: name.to_owned(), keys, octets: key_octets + value_octets, key_octets }
}
