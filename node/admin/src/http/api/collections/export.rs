//! Handler that exports a collection as one `.ics` or `.vcf` file.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_calendar::content::{self, Property};
use sterna_gateway_calendar::file::Joiner;
use sterna_gateway_contacts::{Card, file as cards};
use sterna_gateway_net::budget::{self, Reservation};
use sterna_node_api::{CollectionKindView, CollectionView};
use sterna_node_groupware::{Item, Items, Query, Scope, Select};
use sterna_storage_types::Address;

use super::view;
use crate::http::caller::{Caller, SignedIn};
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiPath;
use crate::http::reply::Messages;
use crate::http::state::{ApiState, Context};
use crate::http::{metering, session};

/// Objects are joined into pieces of at least this size. The session is checked before each.
const EXPORT_PIECE_OCTETS: usize = 64 << 10;

/// An export that is being sent.
struct Export {
    state: Arc<ApiState>,
    /// `None` for the admin token.
    signed_in: Option<Arc<SignedIn>>,
    items: Items,
    /// `None` for an address book.
    joiner: Option<Joiner>,
    memory: Reservation,
}

/// Streams the file. After an error the response is cut off.
pub(crate) async fn export(
    state: Context,
    caller: Caller,
    path: ApiPath<(Address, String)>,
) -> ApiResult<Messages> {
    let key = view::key_at(&state, &path).await?;
    let collection = view::without_shares(&view::load(&state, key).await?);
    let joiner = (collection.kind == CollectionKindView::Calendar).then(Joiner::default);
    let head = joiner.as_ref().map(|joiner| Ok(head_of(joiner, &collection).into_bytes()));
    let ending = if joiner.is_some() { "ics" } else { "vcf" };
    let export = Export {
        signed_in: caller.signed_in().cloned(),
        items: state
            .groupware
            .select(key.owner, Scope::Collection(key), Query::with_content(Select::All))
            .await?,
        joiner,
        memory: state.budget.empty_reservation(),
        state: state.0,
    };
    let pieces = stream::try_unfold(Some(export), |export| budget::long_work(next_piece(export)));
    let pieces = stream::iter(head).chain(pieces.map_err(|error| io::Error::other(error.to_string())));
    let name = collection.title.replace(|one: char| !one.is_ascii_alphanumeric(), "_");
    Ok(Messages::download(&format!("{name:.100}.{ending}"), Body::from_stream(pieces)))
}

/// Returns the first lines of a calendar, with its settings as other programs read them.
fn head_of(joiner: &Joiner, collection: &CollectionView) -> String {
    let mut head = joiner.begin(Some(&collection.title));
    for (name, value) in
        [("X-WR-CALDESC", &collection.description), ("X-APPLE-CALENDAR-COLOR", &collection.color)]
    {
        head.extend(value.as_ref().map(|value| Property::from_text(name, value).to_string()));
    }
    head
}

/// Returns the next octets of the file, and what is left to do.
async fn next_piece(export: Option<Export>) -> ApiResult<Option<(Vec<u8>, Option<Export>)>> {
    let Some(mut export) = export else { return Ok(None) };
    if let Some(signed_in) = &export.signed_in
        && !session::is_open(&export.state, signed_in).await?
    {
        return Err(ApiError::unauthorized());
    }
    let mut piece = Vec::new();
    while piece.len() < EXPORT_PIECE_OCTETS {
        let Some(item) = export.items.next().await? else {
            piece.extend_from_slice(export.joiner.map_or("", Joiner::end).as_bytes());
            return Ok(Some((piece, None)));
        };
        metering::grow(&mut export.memory, 2 * EXPORT_PIECE_OCTETS + 3 * item.size_octets).await?;
        append(&mut piece, export.joiner.as_mut(), item)?;
    }
    Ok(Some((piece, Some(export))))
}

fn append(
    piece: &mut Vec<u8>,
    joiner: Option<&mut Joiner>,
    Item { name, uid, content, .. }: Item,
) -> ApiResult<()> {
    let octets = content.unwrap_or_default();
    match joiner {
        Some(joiner) => {
            let calendar = content::parse(&octets).map_err(ApiError::internal)?;
            piece.extend_from_slice(joiner.add(calendar).as_bytes());
        }
        // A card without a UID is known by its name, so an import into this account adds no copy of it.
        None if uid == name => {
            let mut card = Card::parse(&octets).map_err(ApiError::internal)?;
            card.set_uid(&uid);
            piece.extend_from_slice(card.to_string().as_bytes());
        }
        None => cards::append(piece, &octets),
    }
    Ok(())
}
