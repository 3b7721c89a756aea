//! COMPRESS=DEFLATE (RFC 4978) with a client that sends single octets and reads whatever arrives.

use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress};
use sterna_storage_types::Flags;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};

use super::support::{Client, Node, Setting, Socket, TIMEOUT};

/// The client's side of a compressed connection.
struct Compressed {
    socket: Box<dyn Socket>,
    compress: Compress,
    inflate: Decompress,
    /// Decompressed octets that were not read yet.
    text: Vec<u8>,
}

impl Compressed {
    async fn start(mut client: Client) -> Self {
        client.send(b"z COMPRESS DEFLATE\r\n").await;
        assert_eq!(client.line().await.as_deref(), Some("z OK DEFLATE active"));
        Self {
            socket: client.stream.into_inner(),
            compress: Compress::new(Compression::best(), false),
            inflate: Decompress::new(false),
            text: Vec::new(),
        }
    }

    async fn send(&mut self, text: &[u8]) {
        let mut octets = Vec::with_capacity(text.len() + 1024);
        self.compress.compress_vec(text, &mut octets, FlushCompress::Sync).expect("compresses");
        for octet in octets {
            self.socket.write_all(&[octet]).await.expect("the server reads");
            self.socket.flush().await.expect("the server reads");
        }
    }

    /// Reads up to and including `end`.
    async fn until(&mut self, end: &str) -> String {
        loop {
            if let Some(at) = memchr::memmem::find(&self.text, end.as_bytes()) {
                let text = self.text.drain(..at + end.len()).collect();
                return String::from_utf8(text).expect("ASCII");
            }
            let mut octets = [0; 777];
            let read = tokio::time::timeout(TIMEOUT, self.socket.read(&mut octets)).await;
            let mut rest = &octets[..read.expect("the server answers").expect("connected")];
            assert!(!rest.is_empty(), "the server closed the connection unexpectedly");
            while !rest.is_empty() {
                let before = self.inflate.total_in();
                self.text.reserve(64 * 1024);
                self.inflate.decompress_vec(rest, &mut self.text, FlushDecompress::Sync).expect("valid");
                rest = &rest[(self.inflate.total_in() - before) as usize..];
            }
        }
    }
}

/// RFC 8437 §4.1, for each way in which a client can end its stream. The next command follows at once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unauthenticate_ends_compression() {
    use FlushCompress::{Finish, Full, Sync};
    let node = Node::start(&Setting::default()).await;
    let mut client = node.connect().await;
    client.log_in(false).await;
    for flushes in [&[Sync][..], &[Full], &[Finish], &[Sync, Finish]] {
        for late_octets in [0, 1, 4] {
            let mut compressed = Compressed::start(client).await;
            let mut octets = Vec::with_capacity(1024);
            for (flush, text) in flushes.iter().zip(["a NOOP\r\nb UNAUTHENTICATE\r\n", ""]) {
                compressed.compress.compress_vec(text.as_bytes(), &mut octets, *flush).expect("compresses");
            }
            // The end of a flush may arrive after the server has answered.
            let mut late =
                octets.split_off(octets.len() - if flushes[0] == Finish { 0 } else { late_octets });
            let next = if late_octets == 0 { &mut octets } else { &mut late };
            next.extend_from_slice(b"c LOGIN ann@example.org");
            late.extend_from_slice(b" \"correct horse\"\r\n");
            compressed.socket.write_all(&octets).await.expect("the server reads");
            compressed.until("a OK NOOP completed\r\nb OK UNAUTHENTICATE completed\r\n").await;
            client = Client { stream: BufReader::new(compressed.socket) };
            client.send(&late).await;
            let answer = client.line().await.expect("an answer");
            assert!(answer.starts_with("c OK"), "{flushes:?}, {late_octets}: {answer}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compressed_connection_carries_all_commands() {
    let node = Node::start(&Setting::default()).await;
    let message = ["Subject: large\r\n\r\n", &"0123456789 abc\r\n".repeat(20_000)].concat();
    node.file("INBOX", Flags::default(), message.clone().into_bytes()).await;
    for with_tls in [false, true] {
        let mut client = node.connect().await;
        if with_tls {
            client.line().await.expect("a greeting");
            client.send(b"t STARTTLS\r\n").await;
            client.line().await.expect("an answer");
            client = client.start_tls(&node.root).await;
            client.send(b"l LOGIN ann@example.org \"correct horse\"\r\n").await;
            client.line().await.expect("an answer");
        } else {
            client.log_in(false).await;
        }
        let mut client = Compressed::start(client).await;
        client.send(b"a COMPRESS DEFLATE\r\nb SELECT INBOX\r\n").await;
        assert!(client.until("\r\n").await.starts_with("a NO [COMPRESSIONACTIVE] "));
        client.until("b OK [READ-WRITE] SELECT completed\r\n").await;
        client.send(b"c FETCH 1 BODY.PEEK[]\r\n").await;
        let fetched = client.until("c OK FETCH completed\r\n").await;
        assert!(fetched.contains(&message));
        // The commands right after DONE are sent in the same compressed block as DONE.
        client.send(b"d IDLE\r\n").await;
        client.until("+ idling\r\n").await;
        client.send(b"DONE\r\ne NOOP\r\nf CAPABILITY\r\n").await;
        assert_eq!(client.until("completed\r\n").await, "d OK IDLE completed\r\n");
        assert_eq!(client.until("completed\r\n").await, "e OK NOOP completed\r\n");
        assert!(!client.until("f OK CAPABILITY completed\r\n").await.contains("COMPRESS"));
        client.send(b"g APPEND INBOX {3}\r\n").await;
        client.until("+ Ready for the message\r\n").await;
        client.send(b"a:b\r\n").await;
        client.until("] APPEND completed\r\n").await;
        client.send(b"h LOGOUT\r\n").await;
        client.until("h OK LOGOUT completed\r\n").await;
    }
}
