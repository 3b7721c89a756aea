//! Stands in for the servers of the company's customers and suppliers, whose domains are under `.example`.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use anyhow::Context as _;
use sterna_gateway_net::dns::system_name_servers;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::JoinSet;

use super::name_server;

/// A name server, and a mail server that discards what it gets, so that replies do not bounce. Both are on loopback,
/// and stop when this value is dropped.
pub(in crate::demo) struct Outside {
    name_server: SocketAddr,
    mail_port: u16,
    _serving: JoinSet<()>,
}

impl Outside {
    /// Starts the servers on free ports.
    pub(in crate::demo) async fn start() -> anyhow::Result<Self> {
        let free = (Ipv4Addr::LOCALHOST, 0);
        let socket = UdpSocket::bind(free).await.context("no free port on loopback")?;
        let listener = TcpListener::bind(free).await.context("no free port on loopback")?;
        let (name_server, mail_port) = (socket.local_addr()?, listener.local_addr()?.port());
        let mut serving = JoinSet::new();
        serving.spawn(name_server::serve(socket));
        serving.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(discard_mail(stream));
            }
        });
        Ok(Self { name_server, mail_port, _serving: serving })
    }

    /// Returns the settings with which a server uses them, and checks mail from loopback.
    pub(in crate::demo) fn settings(&self) -> String {
        let servers = std::iter::once(self.name_server).chain(system_name_servers());
        let servers: Vec<String> = servers.map(|address| address.to_string()).collect();
        format!(
            "[dns]\nservers = {servers:?}\n[policy]\nunchecked_networks = []\n\
             [[outbound.route]]\ndomain = \".example\"\nhost = \"127.0.0.1\"\nport = {}\ntls = \"off\"\n",
            self.mail_port
        )
    }
}

/// Accepts every command and message of an SMTP client.
async fn discard_mail(mut stream: TcpStream) -> io::Result<()> {
    let (reader, mut writer) = stream.split();
    let mut lines = BufReader::new(reader).split(b'\n');
    writer.write_all(b"220 mail.example\r\n").await?;
    while let Some(line) = lines.next_segment().await? {
        let reply: &[u8] = match &line[..] {
            b"DATA\r" => {
                writer.write_all(b"354 Go on\r\n").await?;
                while lines.next_segment().await?.is_some_and(|line| line != b".\r") {}
                b"250 Discarded by the demo\r\n"
            }
            b"QUIT\r" => b"221 Bye\r\n",
            _ if line.starts_with(b"EHLO") => b"250-mail.example\r\n250-8BITMIME\r\n250 SMTPUTF8\r\n",
            _ => b"250 OK\r\n",
        };
        writer.write_all(reply).await?;
    }
    Ok(())
}
