//! Tests of the clients, a module for each topic. Those of HTTP are apart, because they also run under Wine.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

#[cfg(target_os = "linux")]
mod certificates;
mod gossip;
#[cfg(target_os = "linux")]
mod live;
mod rpc;
