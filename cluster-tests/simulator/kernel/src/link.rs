//! The pipes to the simulator, which are the real standard input and output of the process.

use std::io::{self, BufReader, Read};

use sterna_simulator_wire::{Output, Report, Turn, encode, receive};

use crate::processor::real_call;

/// Reads without the functions of libc, which would change the program's `errno`.
struct Pipe;

impl Read for Pipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // SAFETY: the buffer has this length.
        let count = unsafe {
            real_call(libc::SYS_read, [0, buffer.as_mut_ptr() as u64, buffer.len() as u64, 0, 0, 0])
        };
        usize::try_from(count).map_err(|_| io::Error::from_raw_os_error(-count as i32))
    }
}

pub(crate) struct Link {
    pipe: BufReader<Pipe>,
    outputs: Vec<Output>,
}

impl Link {
    pub(crate) fn new() -> Self {
        Self { pipe: BufReader::with_capacity(1 << 16, Pipe), outputs: Vec::new() }
    }

    /// Adds an output to the next report.
    pub(crate) fn emit(&mut self, output: Output) {
        self.outputs.push(output);
    }

    /// Ends the turn.
    pub(crate) fn report(&mut self, wake_ns: Option<u64>) {
        let frame = encode(&Report { outputs: std::mem::take(&mut self.outputs), wake_ns });
        let mut rest = &frame[..];
        while !rest.is_empty() {
            // SAFETY: the buffer has this length.
            let count =
                unsafe { real_call(libc::SYS_write, [1, rest.as_ptr() as u64, rest.len() as u64, 0, 0, 0]) };
            rest = &rest[usize::try_from(count).unwrap_or_else(|_| leave())..];
        }
    }

    /// Waits for the next turn. Ends the process if the simulator has ended.
    pub(crate) fn next_turn(&mut self) -> Turn {
        receive(&mut self.pipe).unwrap_or_else(|_| leave())
    }

    /// Reports a last output, and ends the process.
    pub(crate) fn end(&mut self, output: Output) -> ! {
        self.emit(output);
        self.report(None);
        leave()
    }
}

fn leave() -> ! {
    loop {
        // SAFETY: the call takes no pointer.
        unsafe { real_call(libc::SYS_exit_group, [0; 6]) };
    }
}
