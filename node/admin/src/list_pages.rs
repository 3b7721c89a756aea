//! The HTTPS pages on which members unsubscribe from mailing lists, either with one click in their mail
//! program (RFC 8058) or with a button on the page.

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use sterna_node_config::Config;
use sterna_storage_directory::{AddressGroup, Directory, MemberToken};
use sterna_storage_types::{Address, Result};

/// Path prefix of the pages. It is followed by the address of a list and the token of a member.
const PATH: &str = "/lists";

/// Returns the base URL of the unsubscribe links in mail, or `None` if this installation serves no HTTPS.
pub fn url(config: &Config) -> Option<String> {
    let host = config.public.mail_servers(&config.public_names()).host_name;
    (!config.public.https.is_empty()).then(|| format!("https://{host}{PATH}"))
}

/// Returns the routes.
pub fn routes(directory: Directory) -> Router {
    Router::new().route(&format!("{PATH}/{{list}}/{{token}}"), get(ask).post(leave)).with_state(directory)
}

/// Asks the member to confirm. A GET must not remove anyone, because some programs fetch the links in mail
/// automatically.
async fn ask(State(directory): State<Directory>, Path(member): Path<(String, String)>) -> Response {
    match find(&directory, &member).await {
        Ok(Some((list, address))) => page(
            StatusCode::OK,
            &format!("Unsubscribe {address} from {}?", list.address),
            "<form method=\"post\"><button>Unsubscribe</button></form>",
        ),
        other => not_found(other.err()),
    }
}

/// Removes the member. The body of the request does not matter.
async fn leave(State(directory): State<Directory>, Path(member): Path<(String, String)>) -> Response {
    let removed = async {
        let Some((list, address)) = find(&directory, &member).await? else { return Ok(None) };
        directory.remove_group_members(&list.address, std::slice::from_ref(&address)).await?;
        Ok(Some((list, address)))
    };
    match removed.await {
        Ok(Some((list, address))) => {
            // Meaning: see [mailing lists](docs/admin/groups.md#mailing-lists).
            tracing::info!(list = %list.address, member = %address, "member left a mailing list by its link");
            page(StatusCode::OK, &format!("{address} is unsubscribed from {}.", list.address), "")
        }
        other => not_found(other.err()),
    }
}

async fn find(
    directory: &Directory,
    (list, token): &(String, String),
) -> Result<Option<(AddressGroup, Address)>> {
    let (Ok(list), Some(token)) = (list.parse::<Address>(), MemberToken::parse(token)) else {
        return Ok(None);
    };
    let Some(list) = directory.group(&list).await? else { return Ok(None) };
    let member = directory.group_member_by_token(&list, &token).await?;
    Ok(member.map(|member| (list, member)))
}

fn not_found(error: Option<sterna_storage_types::Error>) -> Response {
    match error {
        None => page(StatusCode::NOT_FOUND, "This address is not subscribed to this list.", ""),
        Some(error) => {
            // Meaning: the page that unsubscribes has answered `503`.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, "cannot look up the member of a mailing list");
            page(StatusCode::SERVICE_UNAVAILABLE, "Temporarily unavailable. Try again later.", "")
        }
    }
}

fn page(status: StatusCode, text: &str, form: &str) -> Response {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CONTENT_SECURITY_POLICY, "default-src 'none'; form-action 'self'; frame-ancestors 'none'"),
        (CACHE_CONTROL, "no-store"),
        (REFERRER_POLICY, "no-referrer"),
    ];
    let document = format!(
        "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" \
         content=\"width=device-width\"><title>Mailing list</title><p>{text}</p>{form}</html>\n"
    );
    (status, headers, document).into_response()
}

#[cfg(test)]
mod tests {
    use axum::http::Request;
    use http_body_util::{BodyExt as _, Full};
    use hyper::service::Service as _;
    use hyper_util::service::TowerToHyperService;
    use sterna_storage_directory::{NewDomain, NewGroup};
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;

    #[tokio::test]
    async fn member_leaves_list_by_post_only() {
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        directory.create_domain(NewDomain::named("a.example".parse().expect("valid"))).await.expect("made");
        let (dev, bob): (Address, Address) =
            ("dev@a.example".parse().expect("valid"), "b<ob>@x.example".parse().expect("valid"));
        let new = NewGroup { address: dev.clone(), is_list: true, owners: vec![bob.clone()] };
        let list = directory.create_group(new).await.expect("made");
        directory.add_group_members(&dev, std::slice::from_ref(&bob)).await.expect("added");
        let secret = directory.mail_secret().await.expect("reads");
        let token = MemberToken::new(&secret, &list, &bob);
        let request = async |method: &str, token: &str| {
            let request = Request::builder().method(method).uri(format!("/lists/dev@a.example/{token}"));
            let request = request.body(Full::from("List-Unsubscribe=One-Click")).expect("valid");
            let answer = TowerToHyperService::new(routes(directory.clone())).call(request).await;
            let answer = answer.expect("infallible");
            let status = answer.status().as_u16();
            let text = answer.into_body().collect().await.expect("a body").to_bytes();
            (status, String::from_utf8_lossy(&text).into_owned())
        };
        let (status, text) = request("GET", token.as_str()).await;
        assert!(
            status == 200 && text.contains("b&lt;ob&gt;@x.example") && text.contains("<button>"),
            "{text}"
        );
        assert_eq!(request("POST", "aaaaaaaaaaaaaaaa").await.0, 404);
        assert!(directory.is_group_member(&list, &bob).await.expect("reads"));
        assert_eq!(request("POST", token.as_str()).await.0, 200);
        assert!(!directory.is_group_member(&list, &bob).await.expect("reads"));
        assert_eq!(request("GET", token.as_str()).await.0, 404);
    }
}
