//! Reads single key presses from the terminal, or from any other standard input.

use std::io::{self, Read as _};

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use tokio::sync::mpsc::{Receiver, channel};

/// Ctrl-C as an octet. It arrives only through a pipe, because a terminal turns Ctrl-C into a signal.
const CTRL_C: u8 = 0x03;

/// Key presses, read without Enter and without echo. Dropping this restores the terminal.
pub(super) struct Keys {
    pressed: Receiver<u8>,
    before: Option<Termios>,
}

impl Keys {
    /// Starts reading standard input. If standard input is not a terminal, each octet counts as a key press.
    pub(super) fn new() -> Self {
        let before = tcgetattr(io::stdin()).ok();
        if let Some(before) = &before {
            let mut single = before.clone();
            single.local_modes -= LocalModes::ICANON | LocalModes::ECHO;
            // The error is ignored: a terminal that does not support this mode still delivers whole lines.
            let _ = tcsetattr(io::stdin(), OptionalActions::Now, &single);
        }
        let (sender, pressed) = channel(1);
        // Reads on a dedicated thread outside the runtime, because a read that waits for a key must not delay
        // the exit.
        std::thread::spawn(move || {
            let keys = io::stdin().lock().bytes().map_while(Result::ok);
            // The loop ends at the end of the input, or when the receiver is dropped.
            let _ = keys.into_iter().try_for_each(|key| sender.blocking_send(key));
        });
        Self { pressed, before }
    }

    /// Waits for a key. Returns true for `k`, which kills another server, and false for Ctrl-C, which ends
    /// the demo. Other keys are ignored. Waits forever once the input has ended.
    pub(super) async fn want_another(&mut self) -> bool {
        loop {
            match self.pressed.recv().await {
                Some(b'k' | b'K') => return true,
                Some(CTRL_C) => return false,
                Some(_) => {}
                None => std::future::pending().await,
            }
        }
    }
}

impl Drop for Keys {
    fn drop(&mut self) {
        if let Some(before) = &self.before {
            // Errors are ignored: the terminal may be gone.
            let _ = tcsetattr(io::stdin(), OptionalActions::Now, before);
        }
    }
}
