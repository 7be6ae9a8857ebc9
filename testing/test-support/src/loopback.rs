//! Servers at new ports of 127.0.0.1.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::thread;

/// Listens at a new port, and returns its address.
pub fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let addr = listener.local_addr().unwrap();
    (listener, addr)
}

/// Returns an address that refuses connections until the test program ends.
///
/// It is the client's end of a connection. The port of a closed listener could go to another test at any time.
pub fn closed_port() -> SocketAddr {
    let (listener, server) = listener();
    let ends = (TcpStream::connect(server).unwrap(), listener.accept().unwrap());
    Box::leak(Box::new(ends)).0.local_addr().unwrap()
}

/// Serves each connection to a new port on a thread of its own, until the test program ends.
pub fn listen(serve: impl Fn(&TcpStream) + Send + Sync + 'static) -> SocketAddr {
    let (listener, addr) = listener();
    thread::spawn(move || {
        thread::scope(|scope| {
            for stream in listener.incoming() {
                scope.spawn(|| serve(&stream.unwrap()));
            }
        });
    });
    addr
}
