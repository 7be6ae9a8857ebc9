use std::thread;

use cluster_guard::{Agents, Encryption, Handle, Journal, Pool, Record, Run, Runner, Settings};

/// Starts a guard beside the agent with this engine.
pub fn guard(engine: impl Agents, mut journal: impl Journal + Send + 'static) -> Handle {
    let settings = Settings { pool: Pool::Serf, encryption: Encryption::Off, trust_names: true };
    let runner = Runner::new(settings, Run::default(), Record::default());
    let handle = runner.handle();
    thread::spawn(move || runner.run(engine, &mut journal));
    handle
}
