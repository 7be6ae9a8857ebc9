//! Requests to end this process, such as Ctrl-C, and inputs that are awaited together with them.
//!
//! Windows cannot wait for a pipe and a time limit at once, so a thread reads the pipe.

use std::future::poll_fn;
use std::io::{self, Read};
use std::net::TcpStream;
use std::sync::{Arc, Barrier, Condvar, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown};

use crate::system::ready::Ready;

/// How long bytes that are already in a pipe may need until its thread has read them.
const DELIVERY: Duration = Duration::from_millis(100);

/// How long a socket is awaited at once. A signal does not interrupt this.
const SOCKET_WAIT: Duration = Duration::from_millis(50);

/// The number of bytes that the thread reads at once.
const CHUNK: usize = 64 * 1024;

/// Ctrl-C, Ctrl-Break, and the end of the console or of the system.
#[derive(Clone, Default)]
pub struct Signals(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    signal: bool,
    /// What the thread has read from the pipe. It is empty at the end of the input.
    arrived: Option<io::Result<Vec<u8>>>,
}

/// A pipe or a file, such as standard input. There can be one for each `Signals`.
pub struct Pipe(Signals);

/// What can be awaited together with signals.
#[derive(Clone, Copy)]
pub enum Input<'a> {
    Pipe(&'a Pipe),
    Socket(&'a TcpStream),
}

impl Signals {
    /// Handles requests to end from now on.
    pub fn receive() -> io::Result<Self> {
        let signals = Self::default();
        let (mut c, mut key) = (ctrl_c()?, ctrl_break()?);
        let (mut close, mut shutdown) = (ctrl_close()?, ctrl_shutdown()?);
        let runtime = tokio::runtime::Builder::new_current_thread().build()?;
        let raised = signals.clone();
        start_thread("signals", move || {
            runtime.block_on(poll_fn(|context| {
                let is_raised = c.poll_recv(context).is_ready()
                    || key.poll_recv(context).is_ready()
                    || close.poll_recv(context).is_ready()
                    || shutdown.poll_recv(context).is_ready();
                if is_raised { Poll::Ready(()) } else { Poll::Pending }
            }));
            raised.raise();
            // Dropping the receivers would restore the default action, which ends the process at once.
            loop {
                thread::park();
            }
        })?;
        Ok(signals)
    }

    /// Does the same, because Windows has no signal that requests a reload.
    pub fn receive_as_service(_reload: impl Fn() + Send + 'static) -> io::Result<Self> {
        Self::receive()
    }

    /// Does nothing: Windows reports a closed output only when something is written to it.
    pub fn or_closed_output(self) -> Self {
        self
    }

    /// Waits until a signal has arrived or the input can be read, or until the time limit.
    pub fn wait(&self, input: Option<Input<'_>>, patience: Option<Duration>) -> io::Result<Ready> {
        // A time that is too far away is no limit.
        let end = patience.and_then(|patience| Instant::now().checked_add(patience));
        if let Some(Input::Socket(socket)) = input {
            return self.wait_for_socket(socket, end);
        }
        let ready = |state: &State| Ready {
            signal: state.signal,
            input: input.is_some() && state.arrived.is_some(),
        };
        let mut state = self.state();
        loop {
            let now = ready(&state);
            let left = end.map(|end| end.saturating_duration_since(Instant::now()));
            if now.signal || now.input || left.is_some_and(|left| left.is_zero()) {
                return Ok(now);
            }
            state = match left {
                None => self.0.changed.wait(state).unwrap_or_else(PoisonError::into_inner),
                Some(left) => {
                    let waited = self.0.changed.wait_timeout(state, left);
                    waited.unwrap_or_else(PoisonError::into_inner).0
                }
            };
        }
    }

    fn wait_for_socket(&self, socket: &TcpStream, end: Option<Instant>) -> io::Result<Ready> {
        loop {
            let left = end.map_or(SOCKET_WAIT, |end| end.saturating_duration_since(Instant::now()));
            let left = left.min(SOCKET_WAIT);
            let mut waited = [PollFd::new(socket, PollFlags::IN)];
            poll(&mut waited, Timespec::try_from(left).ok().as_ref())?;
            let ready =
                Ready { signal: self.state().signal, input: !waited[0].revents().is_empty() };
            if ready.signal || ready.input || left.is_zero() {
                return Ok(ready);
            }
        }
    }

    fn raise(&self) {
        self.state().signal = true;
        self.0.changed.notify_all();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the last piece of the pipe has been taken, or until the next one has arrived.
    fn wait_for_pipe(&self, has_arrived: bool) -> MutexGuard<'_, State> {
        let state = self.state();
        let waited =
            self.0.changed.wait_while(state, |state| state.arrived.is_some() != has_arrived);
        waited.unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the pipe to its end, and hands over each piece when the last one has been taken.
    fn read_pipe(&self, mut input: impl Read) {
        let mut is_open = true;
        while is_open {
            let mut bytes = vec![0; CHUNK];
            let read = match input.read(&mut bytes) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                read => read,
            };
            is_open = matches!(read, Ok(1..));
            let piece = read.map(|len| {
                bytes.truncate(len);
                bytes
            });
            self.wait_for_pipe(false).arrived = Some(piece);
            self.0.changed.notify_all();
        }
    }
}

/// Does nothing, because Windows has no systemd.
pub const fn announce_start() -> io::Result<()> {
    Ok(())
}

impl Pipe {
    pub fn new(input: impl Read + Send + 'static, signals: &Signals) -> io::Result<Self> {
        let reader = signals.clone();
        start_thread("input", move || reader.read_pipe(input))?;
        Ok(Self(signals.clone()))
    }

    /// Returns whether there are bytes that were written before, or the end.
    #[expect(clippy::unnecessary_wraps, reason = "other systems ask the pipe itself")]
    pub(crate) fn is_ready(&self) -> io::Result<bool> {
        let Signals(shared) = &self.0;
        let missing = |state: &mut State| state.arrived.is_none();
        let waited = shared.changed.wait_timeout_while(self.0.state(), DELIVERY, missing);
        Ok(waited.unwrap_or_else(PoisonError::into_inner).0.arrived.is_some())
    }

    /// Reads some bytes, and waits for them if there are none yet.
    pub fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let mut state = self.0.wait_for_pipe(true);
        let mut bytes = state.arrived.take().unwrap_or_else(|| Ok(Vec::new()))?;
        let len = bytes.len().min(space.len());
        space[..len].copy_from_slice(&bytes[..len]);
        // The end stays, because nothing follows it.
        if len < bytes.len() || len == 0 {
            bytes.drain(..len);
            state.arrived = Some(Ok(bytes));
        }
        drop(state);
        self.0.0.changed.notify_all();
        Ok(len)
    }
}

/// Starts a thread and waits until it runs. Wine prints an error if a process ends while one of its threads is starting.
fn start_thread(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let started = Arc::new(Barrier::new(2));
    let theirs = Arc::clone(&started);
    thread::Builder::new().name(name.to_owned()).spawn(move || {
        theirs.wait();
        work();
    })?;
    started.wait();
    Ok(())
}

/// Raises signals in tests.
#[cfg(test)]
pub(crate) struct Raise(Signals);

#[cfg(test)]
impl Raise {
    pub(crate) fn pair() -> (Signals, Self) {
        let signals = Signals::default();
        (signals.clone(), Self(signals))
    }

    pub(crate) fn raise(&mut self) {
        self.0.raise();
    }
}
