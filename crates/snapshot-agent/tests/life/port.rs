//! Tests that connections without the key get only a limited part of the agent's memory and file descriptors.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::thread;

use test_support::{TIMEOUT, wait_until};

use crate::agent::{Agent, KEY, insecure, program, program_after};
use crate::gossip::{ask, encode, join, silent_node};

const MIB: u32 = 1 << 20;

/// Returns the header of an encrypted message of this length.
fn encrypted(len: u32) -> Vec<u8> {
    [&[15, 1], &len.to_be_bytes()[..]].concat()
}

/// Sends a header in single bytes, and then this number of further bytes.
fn send(stream: &mut TcpStream, header: &[u8], len: u32) -> io::Result<()> {
    stream.set_write_timeout(Some(TIMEOUT))?;
    stream.set_nodelay(true)?;
    header.chunks(1).try_for_each(|byte| stream.write_all(byte))?;
    io::copy(&mut io::repeat(b'x').take(len.into()), stream).map(drop)
}

/// Checks that the agent closes the connection after this header. The buffers of the system hold far less than is sent.
#[track_caller]
fn check_refused(mut stream: TcpStream, header: &[u8]) {
    use io::ErrorKind::{BrokenPipe, ConnectionReset};
    let sent = send(&mut stream, header, 64 * MIB).map_err(|error| error.kind());
    assert!(matches!(sent, Err(BrokenPipe | ConnectionReset)), "{header:?}: {sent:?}");
}

#[test]
fn a_message_that_is_too_long_is_refused() {
    // With this profile, the engine waits ten seconds for a message.
    let a = Agent::start("a", &[&"--profile=lan"]);
    let labelled = Agent::start("b", &[&"--profile=lan", &"--cluster=red"]);
    let mut command = insecure();
    command.arg("--profile=lan");
    let open = Agent::run(command);
    for (agent, header) in [
        (&a, encrypted(1024 * MIB)),
        (&a, encrypted(u32::MAX)),
        (&labelled, [b"\x0c\x03red", &encrypted(1024 * MIB)[..]].concat()),
        // A list of messages, and a single message, whose length is a varint.
        (&open, vec![1, 1, 0x40, 0, 0, 0]),
        (&open, vec![8, 0x80, 0x80, 0x80, 0x80, 4]),
    ] {
        check_refused(TcpStream::connect(&agent.addr).unwrap(), &header);
        agent.log_line("the message is too long");
    }
}

#[test]
fn a_long_first_message_of_an_exchange_is_refused() {
    let a = Agent::start("a", &[&"--log=snapshot_agent=debug"]);
    assert_eq!(ask(&a, &[&[0xe5], &MIB.to_le_bytes()[..]].concat()), b"");
    a.log_line("the message is too long");
}

#[test]
fn an_answer_that_is_too_long_is_refused() {
    let (port, seed) = silent_node();
    let a = Agent::start("a", &[&"--profile=lan", &"--join", &seed]);
    check_refused(port.accept().unwrap().0, &encrypted(1024 * MIB));
    a.log_line("the message is too long");
}

#[test]
fn connections_without_the_key_have_limited_memory_together() {
    const LEN: u32 = 16 * MIB;
    let mut command = program();
    // Otherwise glibc keeps freed buffers for each thread, and the result depends on the number of processors.
    command.args(["--name", "a"]).env("MALLOC_MMAP_THRESHOLD_", "131072");
    let a = Agent::run(command);
    let (addr, before) = (&a.addr, a.peak_memory_kib());
    thread::scope(|scope| {
        let sender = || {
            let mut stream = TcpStream::connect(addr).unwrap();
            // The agent closes the connection at its time limit, perhaps before it has read anything.
            let _ = send(&mut stream, &encrypted(LEN), LEN - 1);
            stream
        };
        let senders = [(); 12].map(|()| scope.spawn(sender));
        drop(senders.map(|sender| sender.join().unwrap()));
    });
    let growth_mib = (a.peak_memory_kib() - before) >> 10;
    assert!(growth_mib < 48, "the agent has grown by {growth_mib} MiB");
    Agent::start("b", &[&"--join", addr]).wait_for_join("a");
}

#[test]
fn idle_connections_make_way_for_new_ones() {
    let mut command = program_after("ulimit -n 256");
    command.args(["--name", "a"]);
    let a = Agent::run(command);
    let mut idle: Vec<_> = (0..120).map(|_| TcpStream::connect(&a.addr).unwrap()).collect();
    let (_port, addr) = silent_node();
    let question = encode(join(&["peer".to_owned()], addr.parse().unwrap()), Some(KEY));
    assert!(!ask(&a, &question).is_empty());
    wait_until("the oldest connections are closed", || a.open_files() < 100);
    // The newest connection still works, so the others were not closed at their time limit.
    let mut newest = idle.pop().unwrap();
    newest.set_read_timeout(Some(TIMEOUT)).unwrap();
    newest.write_all(&question).unwrap();
    newest.read_exact(&mut [0]).unwrap();
}
