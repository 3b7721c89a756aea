//! The mail dialogues of the demo and of `sterna probe`: submit a message, read it, delete it.

use anyhow::{Context as _, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::client::{Client, Endpoint};
use super::environment::{DemoServer, Person};
use super::terminal::Screen;

/// Subject by which the message is found.
pub(super) const SUBJECT: &str = "A message across Sterna";

/// Sends the demo's message from Ann to Bob.
pub(super) async fn send(demo_server: &DemoServer, screen: Screen) -> anyhow::Result<String> {
    let server = demo_server.endpoint(demo_server.ports.submissions);
    submit(&server, [&demo_server.people.ann, &demo_server.people.bob], SUBJECT, screen).await
}

/// Submits a message over implicit TLS (RFC 8314). The first person is the sender, and the second is the
/// recipient. Returns the queue id from the server's reply.
pub(super) async fn submit(
    server: &Endpoint,
    [from, to]: [&Person; 2],
    subject: &str,
    screen: Screen,
) -> anyhow::Result<String> {
    let mut client = Client::connect(server, Some(screen)).await?;
    reply(&mut client, "220").await?;
    client.send_line("EHLO localhost").await?;
    reply(&mut client, "250").await?;
    let credentials = STANDARD.encode(format!("\0{}\0{}", from.address, from.password));
    client.say_as(&format!("AUTH PLAIN {credentials}"), "AUTH PLAIN ********").await?;
    reply(&mut client, "235").await?;
    client.send_line(&format!("MAIL FROM:<{}>", from.address)).await?;
    reply(&mut client, "250").await?;
    client.send_line(&format!("RCPT TO:<{}>", to.address)).await?;
    reply(&mut client, "250").await?;
    client.send_line("DATA").await?;
    reply(&mut client, "354").await?;
    client.send_line(&format!("From: {} <{}>", from.name, from.address)).await?;
    client.send_line(&format!("To: {} <{}>", to.name, to.address)).await?;
    client.send_line(&format!("Subject: {subject}")).await?;
    client.send_line("").await?;
    client.send_line("Once you read 250, this is on the disk.").await?;
    client.send_line(".").await?;
    let accepted = reply(&mut client, "250").await?;
    client.send_line("QUIT").await?;
    reply(&mut client, "221").await?;
    queue_id(&accepted).with_context(|| format!("no queue id in {accepted:?}"))
}

/// Reads Bob's INBOX over IMAP and returns the message with [`SUBJECT`].
pub(super) async fn read(demo_server: &DemoServer, screen: Option<Screen>) -> anyhow::Result<String> {
    fetch(&demo_server.endpoint(demo_server.ports.imaps), &demo_server.people.bob, SUBJECT, screen).await
}

/// Reads a person's INBOX over IMAP and returns the last message with this subject.
pub(super) async fn fetch(
    server: &Endpoint,
    person: &Person,
    subject: &str,
    screen: Option<Screen>,
) -> anyhow::Result<String> {
    let (mut client, uid) = find(server, person, subject, screen).await?;
    client.send_line(&format!("d UID FETCH {uid} (FLAGS BODY.PEEK[])")).await?;
    let line = client.read_line().await?;
    let octets = line.rsplit_once('{').and_then(|(_, count)| count.trim_end_matches('}').parse().ok());
    let message = client.hear_octets(octets.with_context(|| format!("no literal in {line:?}"))?).await?;
    tagged(&mut client, "d").await?;
    client.send_line("e LOGOUT").await?;
    tagged(&mut client, "e").await?;
    Ok(message)
}

/// Deletes the last message with this subject.
pub(super) async fn delete(server: &Endpoint, person: &Person, subject: &str) -> anyhow::Result<()> {
    let (mut client, uid) = find(server, person, subject, None).await?;
    client.send_line(&format!("d UID STORE {uid} +FLAGS.SILENT (\\Deleted)")).await?;
    tagged(&mut client, "d").await?;
    client.send_line(&format!("e UID EXPUNGE {uid}")).await?;
    tagged(&mut client, "e").await.map(drop)
}

/// Logs in, and finds the last message with this subject in INBOX.
async fn find(
    server: &Endpoint,
    person: &Person,
    subject: &str,
    screen: Option<Screen>,
) -> anyhow::Result<(Client, String)> {
    let mut client = Client::connect(server, screen).await?;
    client.read_line().await?;
    let login = |password: &str| format!("a LOGIN {} {password}", person.address);
    client.say_as(&login(&quoted(&person.password)), &login("********")).await?;
    tagged(&mut client, "a").await?;
    client.send_line("b SELECT INBOX").await?;
    tagged(&mut client, "b").await?;
    client.send_line(&format!("c UID SEARCH SUBJECT \"{subject}\"")).await?;
    let found = tagged(&mut client, "c").await?;
    let last = found.iter().find_map(|line| line.strip_prefix("* SEARCH ")?.split(' ').next_back());
    let uid = last.context("the message is not in INBOX")?.to_owned();
    Ok((client, uid))
}

/// Returns a text as a quoted string (RFC 9051 §9, `quoted`).
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Reads an SMTP reply, which must have this code, and returns its last line.
async fn reply(client: &mut Client, code: &str) -> anyhow::Result<String> {
    loop {
        let line = client.read_line().await?;
        if !line.starts_with(code) {
            bail!("got {line:?}, expected {code}");
        }
        if line.as_bytes().get(3) != Some(&b'-') {
            return Ok(line);
        }
    }
}

/// Reads an IMAP response up to the tagged OK, and returns the untagged lines.
async fn tagged(client: &mut Client, tag: &str) -> anyhow::Result<Vec<String>> {
    let mut lines = Vec::new();
    loop {
        let line = client.read_line().await?;
        match line.strip_prefix(tag) {
            Some(rest) if rest.starts_with(" OK") => return Ok(lines),
            Some(_) => bail!("command rejected: {line}"),
            None => lines.push(line),
        }
    }
}

/// Finds the queue id, a word of 16 letters and digits, in the reply to DATA.
fn queue_id(reply: &str) -> Option<String> {
    let words = reply.split(|character: char| !character.is_ascii_alphanumeric());
    let mut ids = words.filter(|word| word.parse::<sterna_storage_types::QueueId>().is_ok());
    ids.next_back().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_string_escapes_quotes_and_backslashes() {
        assert_eq!(quoted(r#"a "b" \c"#), r#""a \"b\" \\c""#);
    }

    #[test]
    fn queue_id_is_read_from_reply() {
        let id = sterna_storage_types::QueueId::new(sterna_storage_types::Timestamp::now()).to_string();
        assert_eq!(queue_id(&format!("250 2.0.0 accepted as {id}")), Some(id));
        assert_eq!(queue_id("250 2.0.0 accepted"), None);
    }
}
