//! The messages between the simulator and the kernel library in each simulated process. They alternate: the simulator
//! sends a [`Turn`], and the process runs until all its threads wait, and then answers with a [`Report`].

mod frame;
mod messages;

pub use frame::{Octets, encode, receive};
pub use messages::{Disk, FileEvent, Input, Output, Report, Start, Turn};
