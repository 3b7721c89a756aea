//! The loop over the commands of a session. All pending output is sent before the loop waits for more input.
//! A client that reads slowly therefore delays only its own session.

use std::io;

use bytes::BytesMut;

use super::connection::{CloseReason, Driver};

/// Whether to continue or close the session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flow {
    /// Process the next command.
    Continue,
    /// Send the output and close the connection.
    Close,
}

/// The part of a session that differs between the protocols.
pub trait Handler {
    /// What the protocol's decoder returns.
    type Command;

    /// Removes the next command from `input`. Returns `None` if more input is needed.
    fn decode(&mut self, input: &mut BytesMut) -> Option<Self::Command>;

    /// Carries out a command, and appends its reply to the driver's output.
    fn handle(
        &mut self,
        command: Self::Command,
        driver: &mut Driver<'_>,
    ) -> impl Future<Output = io::Result<Flow>> + Send;

    /// Writes the last reply of a session that the driver ends, if the protocol has one for this reason.
    fn closing(&self, reason: CloseReason, output: &mut BytesMut);
}

/// Runs commands until the session ends, and sends the last reply. Fails with `TimedOut` at the deadline.
pub async fn run(driver: &mut Driver<'_>, handler: &mut impl Handler) -> io::Result<()> {
    let reason = 'session: loop {
        while let Some(command) = handler.decode(&mut driver.input) {
            if driver.is_revoked().await {
                break 'session CloseReason::Revoked;
            }
            if handler.handle(command, driver).await? == Flow::Close {
                return driver.flush().await;
            }
            driver.flush_if_full().await?;
            driver.command_done();
            // Pipelined commands are already in the buffer, so reading them never suspends this task. Yield
            // to other tasks here.
            tokio::task::consume_budget().await;
        }
        if let Some(reason) = driver.receive().await? {
            break reason;
        }
    };
    handler.closing(reason, &mut driver.output);
    driver.flush().await?;
    match reason {
        CloseReason::Timeout => Err(io::ErrorKind::TimedOut.into()),
        CloseReason::Shutdown | CloseReason::Revoked | CloseReason::Disconnected => Ok(()),
    }
}
