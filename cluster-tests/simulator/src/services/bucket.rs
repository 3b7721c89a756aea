//! A bucket in memory, with the requests of S3 that Sterna makes for objects below 5 MiB. It checks no signatures.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Result, bail};
use percent_encoding::percent_decode_str;
use rand::Rng;

use crate::clients::http::Message;
use crate::world::{MachineId, Stream, World};

pub(crate) const PORT: u16 = 9000;
/// Few, so that lists have several pages.
const KEYS_PER_PAGE: usize = 50;
const LATE_WRITE_SECONDS: std::ops::Range<f64> = 1.0..40.0;

struct Object {
    content: Vec<u8>,
    tag: u64,
    created: Duration,
    was_read: Cell<bool>,
}

/// An object that a request has deleted.
#[derive(Debug, Clone)]
pub(crate) struct Deletion {
    pub(crate) key: String,
    pub(crate) created: Duration,
    pub(crate) at: Duration,
    pub(crate) was_read: bool,
}

/// The numbers of faults of each kind that act on a bucket now. Most hit a third of the requests.
#[derive(Default)]
pub(crate) struct Faults {
    pub(crate) errors: Cell<u32>,
    pub(crate) lost_replies: Cell<u32>,
    /// The request takes effect later, even if its client has given up.
    pub(crate) late_writes: Cell<u32>,
    /// Hits all writes.
    pub(crate) refused_writes: Cell<u32>,
    /// Hits all requests.
    pub(crate) outages: Cell<u32>,
}

pub(crate) struct Bucket {
    pub(crate) machine: MachineId,
    pub(crate) faults: Faults,
    pub(crate) deletions: RefCell<Vec<Deletion>>,
    /// When a request has last tried to delete each key.
    delete_requests: RefCell<BTreeMap<String, Duration>>,
    world: World,
    objects: RefCell<BTreeMap<String, Object>>,
    writes: Cell<u64>,
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

fn response(status: u16, fields: &str, body: &[u8]) -> Vec<u8> {
    [format!("HTTP/1.1 {status} S3\r\nContent-Length: {}\r\n{fields}\r\n", body.len()).as_bytes(), body]
        .concat()
}

fn error(request: &Message, status: u16, code: &str) -> Vec<u8> {
    let body = format!("<Error><Code>{code}</Code><Message>{code}</Message></Error>");
    response(status, "", if request.first_line.starts_with("HEAD") { b"" } else { body.as_bytes() })
}

impl Bucket {
    pub(crate) fn start(world: &World, machine: MachineId) -> Rc<Self> {
        let bucket = Rc::new(Self {
            machine,
            faults: Faults::default(),
            deletions: RefCell::default(),
            delete_requests: RefCell::default(),
            world: world.clone(),
            objects: RefCell::default(),
            writes: Cell::new(0),
        });
        let shared = bucket.clone();
        Stream::serve(world, machine, PORT, move |stream| {
            let bucket = shared.clone();
            async move { bucket.session(&stream).await }
        });
        bucket
    }

    /// Loses all objects.
    pub(crate) fn destroy(&self) {
        self.objects.borrow_mut().clear();
    }

    pub(crate) fn keys(&self) -> Vec<String> {
        self.objects.borrow().keys().filter(|key| !key.starts_with('\0')).cloned().collect()
    }

    pub(crate) fn content(&self, key: &str) -> Option<Vec<u8>> {
        self.objects.borrow().get(key).map(|object| object.content.clone())
    }

    /// Changes an object and keeps its tag, or loses it.
    pub(crate) fn overwrite(&self, key: &str, content: Option<&[u8]>) {
        let mut objects = self.objects.borrow_mut();
        match content.zip(objects.get_mut(key)) {
            Some((content, object)) => object.content = content.to_vec(),
            None => drop(objects.remove(key)),
        }
    }

    /// Creates an object without a request.
    #[cfg(test)]
    pub(crate) fn insert(&self, key: &str, content: &[u8]) {
        let object =
            Object { content: content.into(), tag: 0, created: self.world.now(), was_read: false.into() };
        self.objects.borrow_mut().insert(key.into(), object);
    }

    pub(crate) fn was_asked_to_delete(&self, key: &str, since: Duration) -> bool {
        self.delete_requests.borrow().get(key).is_some_and(|at| *at >= since)
    }

    async fn session(&self, stream: &Stream) -> Result<()> {
        let mut random = self.world.random();
        loop {
            let request = Message::read(stream).await?;
            let [fails, loses_reply, is_late] =
                [&self.faults.errors, &self.faults.lost_replies, &self.faults.late_writes]
                    .map(|faults| faults.get() > 0 && random.random_ratio(1, 3));
            self.world.sleep(Duration::from_millis(random.random_range(1..20))).await;
            let is_write = !request.first_line.starts_with(['G', 'H']);
            if fails || self.faults.outages.get() > 0 || is_write && self.faults.refused_writes.get() > 0 {
                stream.write(error(&request, 503, "ServiceUnavailable"));
                continue;
            }
            if is_late && is_write {
                self.world.sleep(Duration::from_secs_f64(random.random_range(LATE_WRITE_SECONDS))).await;
            }
            let response = self.answer(&request);
            if loses_reply {
                bail!("the reply is lost");
            }
            stream.write(response);
        }
    }

    fn answer(&self, request: &Message) -> Vec<u8> {
        let mut words = request.first_line.split(' ');
        let method = words.next().unwrap_or_default();
        let target = words.next().unwrap_or_default();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let key = decode(path.splitn(3, '/').nth(2).unwrap_or_default());
        let pairs = query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let query: BTreeMap<&str, String> = pairs.map(|(name, value)| (name, decode(value))).collect();
        match method {
            "GET" if query.contains_key("list-type") => self.list(&query),
            "GET" | "HEAD" => self.get(request, &key),
            "POST" if query.contains_key("uploads") => {
                let body =
                    "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>";
                response(200, "", body.as_bytes())
            }
            "PUT" | "POST" | "DELETE" if query.contains_key("uploadId") => {
                self.multipart(request, &key, &query)
            }
            "PUT" => self.put(request, key, request.body.clone()),
            "DELETE" => {
                self.delete(&key);
                response(204, "", b"")
            }
            "POST" if query.contains_key("delete") => {
                let keys = String::from_utf8_lossy(&request.body).into_owned();
                let mut body = String::from("<DeleteResult>");
                for (key, _) in keys.split("<Key>").skip(1).filter_map(|rest| rest.split_once("</Key>")) {
                    self.delete(key);
                    body.extend(["<Deleted><Key>", key, "</Key></Deleted>"]);
                }
                response(200, "", (body + "</DeleteResult>").as_bytes())
            }
            _ => {
                self.world.fail("a process leaves the simulation", "", format!("S3: {}", request.first_line));
                error(request, 501, "NotImplemented")
            }
        }
    }

    /// Keeps the parts as hidden objects until the upload is completed or aborted.
    fn multipart(&self, request: &Message, key: &str, query: &BTreeMap<&str, String>) -> Vec<u8> {
        let prefix = format!("\0{key}\0");
        if let Some(number) = query.get("partNumber") {
            return self.put(request, format!("{prefix}{number:0>5}"), request.body.clone());
        }
        let parts: Vec<_> =
            self.objects.borrow_mut().extract_if(.., |key, _| key.starts_with(&prefix)).collect();
        if request.first_line.starts_with("DELETE") {
            return response(204, "", b"");
        }
        if parts.is_empty() {
            return error(request, 404, "NoSuchUpload");
        }
        self.put(
            request,
            key.into(),
            parts.into_iter().map(|(_, part)| part.content).collect::<Vec<_>>().concat(),
        );
        let result = format!(
            "<CompleteMultipartUploadResult><ETag>\"{}\"</ETag></CompleteMultipartUploadResult>",
            self.writes.get()
        );
        response(200, "", result.as_bytes())
    }

    fn put(&self, request: &Message, key: String, content: Vec<u8>) -> Vec<u8> {
        let mut objects = self.objects.borrow_mut();
        let present = objects.get(&key).map(|object| format!("\"{}\"", object.tag));
        let is_unexpected = request.field("if-none-match").is_some() && present.is_some()
            || request.field("if-match").is_some_and(|tag| Some(tag) != present.as_deref());
        if is_unexpected {
            return error(request, 412, "PreconditionFailed");
        }
        self.writes.update(|writes| writes + 1);
        let created = objects.get(&key).map_or(self.world.now(), |object| object.created);
        objects.insert(key, Object { content, tag: self.writes.get(), created, was_read: false.into() });
        response(200, &format!("ETag: \"{}\"\r\n", self.writes.get()), b"")
    }

    fn delete(&self, key: &str) {
        self.delete_requests.borrow_mut().insert(key.into(), self.world.now());
        let Some(object) = self.objects.borrow_mut().remove(key) else { return };
        if key.starts_with("backups/") {
            self.world.count("phase: backup expired");
        }
        let Object { created, was_read, .. } = object;
        let deletion = Deletion { key: key.into(), created, at: self.world.now(), was_read: was_read.get() };
        self.deletions.borrow_mut().push(deletion);
    }

    fn get(&self, request: &Message, key: &str) -> Vec<u8> {
        let objects = self.objects.borrow();
        let Some(Object { content, tag, was_read, .. }) = objects.get(key) else {
            return error(request, 404, "NoSuchKey");
        };
        let size = content.len();
        let mut fields = format!("ETag: \"{tag}\"\r\nLast-Modified: Fri, 01 Jan 2027 12:00:00 GMT\r\n");
        if request.first_line.starts_with("HEAD") {
            return format!("HTTP/1.1 200 S3\r\nContent-Length: {size}\r\n{fields}\r\n").into_bytes();
        }
        was_read.set(true);
        let Some((first, last)) =
            request.field("range").and_then(|range| range.strip_prefix("bytes=")?.split_once('-'))
        else {
            return response(200, &fields, content);
        };
        let range = match (first.parse::<usize>(), last.parse::<usize>()) {
            (Ok(first), last) => first..last.map_or(size, |last| size.min(last + 1)),
            (Err(_), last) => size.saturating_sub(last.unwrap_or(0))..size,
        };
        if range.is_empty() {
            return error(request, 416, "InvalidRange");
        }
        write!(fields, "Content-Range: bytes {}-{}/{size}\r\n", range.start, range.end - 1)
            .expect("a string");
        response(206, &fields, &content[range])
    }

    fn list(&self, query: &BTreeMap<&str, String>) -> Vec<u8> {
        let value = |name: &str| query.get(name).map_or("", String::as_str);
        let prefix = value("prefix");
        let after = value("continuation-token").max(value("start-after"));
        let objects = self.objects.borrow();
        let mut items = BTreeMap::new();
        for (key, object) in
            objects.iter().filter(|(key, _)| key.starts_with(prefix) && !key.starts_with('\0'))
        {
            match key[prefix.len()..].find('/').filter(|_| query.contains_key("delimiter")) {
                Some(end) => items.insert(&key[..=prefix.len() + end], None),
                None => items.insert(key, Some(object)),
            };
        }
        let mut body = String::from("<ListBucketResult>");
        let page: Vec<_> = items.into_iter().filter(|(key, _)| *key > after).take(KEYS_PER_PAGE).collect();
        for (key, object) in &page {
            body += &match object {
                None => format!("<CommonPrefixes><Prefix>{key}</Prefix></CommonPrefixes>"),
                Some(Object { content, tag, .. }) => format!(
                    "<Contents><Key>{key}</Key><Size>{}</Size><ETag>\"{tag}\"</ETag>\
                     <LastModified>2027-01-01T12:00:00Z</LastModified></Contents>",
                    content.len()
                ),
            };
        }
        if let Some((last, _)) = page.get(KEYS_PER_PAGE - 1) {
            body.extend(["<NextContinuationToken>", last, "</NextContinuationToken>"]);
        }
        response(200, "", (body + "</ListBucketResult>").as_bytes())
    }
}
