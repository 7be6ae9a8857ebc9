//! Agents whose port is taken while they are down.

use std::net::{TcpListener, UdpSocket};

use crate::fixture::Fixture;

#[test]
fn an_agent_whose_port_is_taken_says_so_and_rejoins_from_another() {
    let mut fixture = Fixture::new("port-taken", 3);
    fixture.found();
    // Delivered events are in the files, and so are the joins before them.
    fixture.send_from_all();
    fixture.cluster.kill_all().unwrap();
    let before = [0, 1, 2].map(|node| fixture.cluster.nodes[node].bind);
    let _taken = (UdpSocket::bind(before[0]).unwrap(), TcpListener::bind(before[1]).unwrap());

    let error = fixture.cluster.start(0, &[]).unwrap_err().to_string();
    assert!(error.contains(&format!("cannot listen on {}", before[0])), "{error}");

    let moved = [0, 1, 2].map(|node| fixture.cluster.nodes[node].give_up_taken_port());
    assert_eq!(moved, [true, true, false]);
    // Only this one can be found. If it did not listen yet, the others would wait for their next attempt.
    fixture.cluster.start(2, &[]).unwrap();
    fixture.start_all(&[0, 1], &[]);
    fixture.close("");
}
