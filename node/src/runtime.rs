//! Shuts the async runtime down.

use std::panic;
use std::time::Duration;

use tokio::runtime::Runtime;

/// How long remaining tasks may run after the server has stopped. A blocking DNS lookup cannot be cancelled.
const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);
/// The text of Tokio's panic if a timer is polled after the shutdown.
const TIMER_AFTER_SHUTDOWN: &str = "A Tokio 1.x context was found, but it is being shutdown.";

/// Cancels all tasks. Tokio stops its timers without waiting for a task that runs beside the workers, as long work and
/// reads from the disk do. It cancels such a task by a panic at its next timer, which is therefore not printed.
pub fn shut_down(runtime: Runtime) {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if panic.payload_as_str() != Some(TIMER_AFTER_SHUTDOWN) {
            print(panic);
        }
    }));
    runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::runtime::{Builder, Handle};

    use super::*;

    #[test]
    fn shutdown_prints_only_real_panics() {
        const THREAD: &str = "shutdown-test";
        let (record, printed) = mpsc::channel();
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| match std::thread::current().name() {
            Some(THREAD) => drop(record.send(panic.payload_as_str().map(str::to_owned))),
            _ => print(panic),
        }));
        let runtime =
            Builder::new_multi_thread().thread_name(THREAD).enable_all().build().expect("a runtime");
        let (begin, begun) = mpsc::channel();
        runtime.spawn(async move {
            tokio::task::block_in_place(|| {
                begin.send(()).expect("the test waits");
                let wait = || Handle::current().block_on(tokio::time::sleep(Duration::from_secs(3600)));
                assert!(panic::catch_unwind(wait).is_err());
                panic!("a bug");
            })
        });
        begun.recv().expect("the task begins");
        shut_down(runtime);
        assert_eq!(printed.recv_timeout(Duration::from_secs(60)), Ok(Some("a bug".to_owned())));
    }
}
