//! The runbook's entries on real Nomad servers on loopback.
//!
//! Without Nomad 1.6.3 on the PATH each test is skipped; `.ci/run` installs one.

mod leader;
mod outages;
mod scenario;
