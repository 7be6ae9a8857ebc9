//! Starts long builds early, so that they use the time in which tests wait.

use std::process::{Child, Command, Stdio};

use crate::Outcome;
use crate::process::root;

/// Builds that run with a low priority. They are ended on drop, but programs that they have started run to their end.
///
/// Their results do not count: a later step runs the same build, which waits for this one and reports its errors.
pub(super) struct HeadStart(Vec<Child>);

impl HeadStart {
    pub(super) fn new(builds: Vec<Command>) -> Outcome<Self> {
        let mut started = Self(Vec::new());
        for build in builds {
            let mut nice = Command::new("nice");
            nice.args(["-n", "10"]).arg(build.get_program()).args(build.get_args());
            for (name, value) in build.get_envs() {
                match value {
                    Some(value) => nice.env(name, value),
                    None => nice.env_remove(name),
                };
            }
            nice.current_dir(root()).stdout(Stdio::null()).stderr(Stdio::null());
            started
                .0
                .push(nice.spawn().map_err(|error| format!("nice cannot be started: {error}"))?);
        }
        Ok(started)
    }
}

impl Drop for HeadStart {
    fn drop(&mut self) {
        for build in &mut self.0 {
            // Nothing depends on a build that no step has waited for.
            let _ = build.kill().and_then(|()| build.wait());
        }
    }
}
