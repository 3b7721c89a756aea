//! What the client library and the server send each other: frames with a length, the number of a request, and the
//! request or its result.

use std::io::{self, Read};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::errors::Code;

/// Maximum length of a value.
pub const VALUE_OCTETS: usize = 100_000;

/// A range of keys: its beginning (inclusive) and its end (exclusive).
pub type Range = (Vec<u8>, Vec<u8>);
/// Keys with their values.
pub type Pairs = Vec<(Vec<u8>, Vec<u8>)>;
/// The result of a request.
pub type Response = Result<Reply, Code>;

/// One write of a commit.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Mutation {
    /// Sets a key.
    Set(Vec<u8>, Vec<u8>),
    /// Deletes a key.
    Clear(Vec<u8>),
    /// Deletes a range.
    ClearRange(Range),
    /// A key, the number of an operation, and its operand.
    Atomic(Vec<u8>, u32, Vec<u8>),
    /// Replaces ten octets of the key, at this offset, by the versionstamp.
    StampedKey(Vec<u8>, usize, Vec<u8>),
    /// Replaces ten octets of the value, at this offset, by the versionstamp.
    StampedValue(Vec<u8>, Vec<u8>, usize),
}

impl Mutation {
    /// Returns the key, and the value or the end of the range.
    pub fn parts(&self) -> (&[u8], &[u8]) {
        match self {
            Self::Clear(key) => (key, key),
            Self::Set(key, value) | Self::ClearRange((key, value)) | Self::Atomic(key, _, value) => {
                (key, value)
            }
            Self::StampedKey(key, _, value) | Self::StampedValue(key, value, _) => (key, value),
        }
    }
}

/// A transaction submitted for commit.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Commit {
    /// 0 if the transaction has none.
    pub read_version: i64,
    /// What was read.
    pub read_conflicts: Vec<Range>,
    /// What was written.
    pub write_conflicts: Vec<Range>,
    /// The writes, in order.
    pub mutations: Vec<Mutation>,
}

impl Commit {
    /// Returns the size. Like FoundationDB, it counts the structure of each mutation and conflict range too.
    pub fn octets(&self) -> usize {
        let ranges = self.read_conflicts.iter().chain(&self.write_conflicts);
        let ranges = ranges.map(|(begin, end)| 24 + begin.len() + end.len());
        let mutations =
            self.mutations.iter().map(Mutation::parts).map(|(key, value)| 44 + key.len() + value.len());
        ranges.chain(mutations).sum()
    }
}

/// Limits and direction of one range read.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Limits {
    /// Maximum pairs.
    pub pairs: usize,
    /// Size at which the read ends.
    pub octets: usize,
    /// Whether to begin at the end.
    pub reverse: bool,
}

/// A request. Reads begin with their version.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Asks for a read version.
    Version {
        /// Whether the transaction has batch priority.
        is_batch: bool,
        /// How many transactions the client has not destroyed.
        transactions: usize,
    },
    /// Reads a key.
    Get(i64, Vec<u8>),
    /// Reads a range.
    GetRange(i64, Range, Limits),
    /// Is answered once the key has another value.
    Watch(i64, Vec<u8>),
    /// Commits a transaction.
    Commit(Commit),
    /// Withdraws the earlier request with the same number.
    Cancel,
    /// Asks for the client's status, as JSON.
    Status,
}

/// What a request returns.
#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// Nothing.
    Void,
    /// A read version.
    Number(i64),
    /// A versionstamp, or the status.
    Key(Vec<u8>),
    /// The value of a key.
    Value(Option<Vec<u8>>),
    /// Pairs, and whether a limit was reached.
    Pairs(Pairs, bool),
}

/// Returns the next possible key after this one.
pub fn after(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

impl Request {
    /// Returns the frame of this request.
    pub fn frame(&self, number: u64) -> Vec<u8> {
        frame(number, self)
    }
}

/// Reads the next result, with the number of its request.
pub fn read_response(from: &mut dyn Read) -> io::Result<(u64, Response)> {
    read_frame(from)
}

pub(crate) fn frame(number: u64, message: &impl Serialize) -> Vec<u8> {
    let content = postcard::to_stdvec(&(number, message)).expect("a message in memory encodes");
    [&(content.len() as u32).to_be_bytes(), &content[..]].concat()
}

pub(crate) fn read_frame<T: DeserializeOwned>(from: &mut dyn Read) -> io::Result<(u64, T)> {
    let mut length = [0; 4];
    from.read_exact(&mut length)?;
    let mut content = Vec::new();
    from.take(u32::from_be_bytes(length).into()).read_to_end(&mut content)?;
    postcard::from_bytes(&content).map_err(io::Error::other)
}
