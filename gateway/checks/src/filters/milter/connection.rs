//! The connection to one milter.

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use sterna_gateway_message::header;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;
use tokio_util::either::Either;

use super::packet::{self, LEADING_SPACE, Packet, Response, Stage};
use crate::filters::config::FilterAddress;
use crate::filters::exchange::invalid;

/// Octets of the body in one packet to a milter: the largest size that all milters accept.
const MILTER_CHUNK_OCTETS: usize = 65_535;

/// A connection on which options have been negotiated. Dropping it sends `SMFIC_QUIT`.
#[derive(Debug)]
pub(super) struct Connection {
    stream: Either<TcpStream, UnixStream>,
    input: BytesMut,
    options: u32,
    /// Timeout for each read and write.
    timeout: Duration,
}

impl Drop for Connection {
    fn drop(&mut self) {
        // Best effort: if this write would block, the milter sees the connection close instead.
        let _ = match &self.stream {
            Either::Left(stream) => stream.try_write(packet::QUIT),
            Either::Right(stream) => stream.try_write(packet::QUIT),
        };
    }
}

impl Connection {
    pub(super) async fn open(address: &FilterAddress, wait: Duration) -> io::Result<Self> {
        let connect = async {
            Ok(match address {
                FilterAddress::Tcp(address) => Either::Left(TcpStream::connect(address).await?),
                FilterAddress::Unix(path) => Either::Right(UnixStream::connect(path).await?),
            })
        };
        let stream = within(wait, connect).await?;
        if let Either::Left(stream) = &stream {
            stream.set_nodelay(true)?;
        }
        let mut connection = Self { stream, input: BytesMut::new(), options: 0, timeout: wait };
        let mut offer = BytesMut::new();
        packet::write_offer(&mut offer);
        connection.write(&offer).await?;
        connection.options = packet::read_choice(connection.read().await?)?;
        Ok(connection)
    }

    /// Sends one stage of the SMTP session to the milter, and returns the milter's response. `facts` are
    /// sent as milter macros.
    pub(super) async fn tell(
        &mut self,
        stage: Stage,
        facts: &[(&str, &str)],
        data: &[&[u8]],
    ) -> io::Result<Response> {
        let is_wanted = self.options & stage.unwanted() == 0;
        let mut output = BytesMut::new();
        // A milter may skip a stage and read its macros at a later one.
        packet::write_macros(&mut output, stage, facts);
        if is_wanted {
            packet::write_stage(&mut output, stage, data);
        }
        self.write(&output).await?;
        if !is_wanted || self.options & stage.unanswered() != 0 {
            return Ok(Response::Continue);
        }
        self.response().await
    }

    /// Sends `SMFIC_ABORT`, which notifies the milter that the message has ended without a decision.
    pub(super) async fn abort(&mut self) -> io::Result<()> {
        let mut output = BytesMut::new();
        packet::write_abort(&mut output);
        self.write(&output).await
    }

    /// Returns the next response. Each progress packet from the milter restarts the timeout.
    pub(super) async fn response(&mut self) -> io::Result<Response> {
        loop {
            match packet::response(self.read().await?)? {
                Response::Progress => {}
                response => return Ok(response),
            }
        }
    }

    /// Sends the header and the body, but not yet the end-of-message packet that asks the milter for its
    /// decision. Returns `Continue`, or the response with which the milter ended the transfer early.
    pub(super) async fn send_message(&mut self, id: &str, message: &[u8]) -> io::Result<Response> {
        let (section, body) = message.split_at(header::length(message));
        let facts = [("i", id)];
        let mut response = self.tell(Stage::Data, &facts, &[]).await?;
        if self.options & Stage::Field.unwanted() == 0 {
            for field in header::fields(section) {
                if response != Response::Continue {
                    return Ok(response);
                }
                let value = without_carriage_returns(match self.keeps_space() {
                    true => field.value,
                    false => field.value.trim_ascii_start(),
                });
                response = self.tell(Stage::Field, &[], &[field.name, b"\0", &value, b"\0"]).await?;
            }
        }
        if response == Response::Continue {
            response = self.tell(Stage::HeaderEnd, &facts, &[]).await?;
        }
        for chunk in body.chunks(MILTER_CHUNK_OCTETS) {
            if response != Response::Continue {
                break;
            }
            response = self.tell(Stage::Body, &[], &[chunk]).await?;
        }
        Ok(if response == Response::Skip { Response::Continue } else { response })
    }

    /// Returns whether the milter treats the white space after a field's colon as part of the value.
    pub(super) fn keeps_space(&self) -> bool {
        self.options & LEADING_SPACE != 0
    }

    async fn write(&mut self, octets: &[u8]) -> io::Result<()> {
        within(self.timeout, self.stream.write_all(octets)).await
    }

    async fn read(&mut self) -> io::Result<Packet> {
        let read = async {
            loop {
                if let Some(packet) = packet::read(&mut self.input)? {
                    return Ok(packet);
                }
                if self.stream.read_buf(&mut self.input).await? == 0 {
                    return Err(match self.input.is_empty() {
                        true => io::ErrorKind::UnexpectedEof.into(),
                        false => invalid(&self.input),
                    });
                }
            }
        };
        within(self.timeout, read).await
    }
}

async fn within<T>(wait: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(wait, work).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// Removes CR, because the milter protocol separates the lines of a field with a bare LF.
fn without_carriage_returns(value: &[u8]) -> Vec<u8> {
    value.iter().copied().filter(|octet| *octet != b'\r').collect()
}
