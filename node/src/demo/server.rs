//! The demo's server: this binary, started as a child process so that it can be killed.

use std::fs::OpenOptions;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use super::environment::DemoServer;

/// Maximum time to wait for a server to become ready.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Interval between checks whether the server is ready.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);

/// The running server. It is killed when the demo exits.
pub(super) struct Server {
    child: Child,
}

impl Server {
    /// Starts the server and waits until it is ready. Also returns how long that took.
    pub(super) async fn start(demo_server: &DemoServer) -> anyhow::Result<(Self, Duration)> {
        let begin = Instant::now();
        let log = OpenOptions::new().create(true).append(true).open(demo_server.log())?;
        let mut command = command(demo_server, &["serve"])?;
        // The server gets its own process group, so that Ctrl-C reaches only the demo, which then stops the
        // server.
        command.process_group(0).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        let mut server = Self { child: command.spawn().context("cannot start the server")? };
        while !is_ready(demo_server.ports.http).await {
            if let Some(status) = server.child.try_wait()? {
                let log = std::fs::read_to_string(demo_server.log()).unwrap_or_default();
                bail!("the server exited: {status}\n{log}");
            }
            if begin.elapsed() > TIMEOUT {
                bail!("the server is not ready; its log is {}", demo_server.log().display());
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
        Ok((server, begin.elapsed()))
    }

    /// Sends SIGKILL, so that the server has no chance to write anything more.
    pub(super) async fn kill(&mut self) -> anyhow::Result<()> {
        self.child.kill().await.context("cannot kill the server")
    }

    /// Sends SIGTERM and waits until the server has exited.
    pub(super) async fn stop(mut self) -> anyhow::Result<()> {
        if let Some(pid) = self.child.id().and_then(|id| rustix::process::Pid::from_raw(id.cast_signed())) {
            rustix::process::kill_process(pid, rustix::process::Signal::TERM)?;
        }
        self.child.wait().await?;
        Ok(())
    }

    /// Waits until the server exits by itself. Callers treat such an exit as an error.
    pub(super) async fn ended(&mut self) -> std::io::Result<std::process::ExitStatus> {
        self.child.wait().await
    }
}

/// Runs a `sterna` command with `input` as its standard input. Returns its output.
pub(super) async fn cli(demo_server: &DemoServer, arguments: &[&str], input: &str) -> anyhow::Result<String> {
    let mut command = command(demo_server, arguments)?;
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    let mut stdin = child.stdin.take().context("the command has no stdin pipe")?;
    stdin.write_all(input.as_bytes()).await?;
    drop(stdin);
    let output = child.wait_with_output().await?;
    if !output.status.success() {
        bail!("sterna {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn command(demo_server: &DemoServer, arguments: &[&str]) -> anyhow::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(arguments).arg("--config").arg(demo_server.configuration());
    command.envs(demo_server.environment.iter().map(|(name, value)| (name, value)));
    Ok(command)
}

async fn is_ready(http_port: u16) -> bool {
    let ask = async {
        let mut stream = TcpStream::connect(("127.0.0.1", http_port)).await?;
        stream
            .write_all(b"GET /health/ready HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            .await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        std::io::Result::Ok(answer)
    };
    ask.await.is_ok_and(|answer| answer.starts_with("HTTP/1.1 200"))
}
