//! Reads the output of the tool.

use std::path::Path;

use serde_json::Value;

use super::operator::GIVE_UP;
use super::outage::SERVERS;

/// The JSON of `doctor` or `recover`.
#[derive(Debug)]
pub(super) struct Plan(pub(super) Value);

impl Plan {
    pub(super) fn verdict(&self) -> &str {
        text(&self.0["verdict"])
    }

    pub(super) fn refusal(&self) -> &str {
        self.0["refusal"].as_str().unwrap_or_default()
    }

    /// Returns the agent and the action of each step, sorted.
    pub(super) fn actions(&self) -> Vec<(&'static str, &str)> {
        let actions = self.steps().map(|step| (agent(&step["agent"]), text(&step["action"])));
        let mut actions: Vec<_> = actions.collect();
        actions.sort_unstable();
        actions
    }

    pub(super) fn equals(&self, other: &Self) -> bool {
        self.0["plan"] == other.0["plan"] && self.actions() == other.actions()
    }

    pub(super) fn asks_for_undo(&self) -> bool {
        self.refusal().contains("--undo")
    }

    /// Returns whether these flags have the consent of an offer that says which writes they lose.
    pub(super) fn names_loss_of(&self, flags: &[String]) -> bool {
        list(&self.0["offers"]).any(|offer| {
            let Some(command) = offer["command"].as_str() else { return false };
            let mut words = shlex::split(command).unwrap();
            words.retain(|word| {
                ["--lost=", "--back-to=", GIVE_UP].iter().any(|it| word.starts_with(it))
            });
            list(&offer["conditions"]).any(|condition| {
                [", and lose ", ", and give up "].iter().any(|it| text(condition).contains(it))
            }) && words.iter().all(|word| flags.contains(word))
        })
    }

    pub(super) fn has_action(&self, action: &str) -> bool {
        self.steps().any(|step| step["action"] == action)
    }

    /// Returns whether the refusal, or a step that only the operator can do, has this word.
    pub(super) fn gives_up_because_of(&self, word: &str) -> bool {
        self.settings().map(|(_, text)| text).chain([self.refusal()]).any(|it| it.contains(word))
    }

    /// Returns the agent and the text of each step that only the operator can do.
    pub(super) fn settings(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let by_hand = self.steps().filter(|step| step["action"] == "configure");
        by_hand.map(|step| (agent(&step["agent"]), text(&step["text"])))
    }

    /// Returns whether a step by hand keeps a server from starting at a boot.
    pub(super) fn asks_to_prevent_boot(&self) -> bool {
        self.settings().any(|(_, text)| text.contains("systemctl disable"))
    }

    pub(super) fn warns_of(&self, word: &str) -> bool {
        list(&self.0["warnings"]).any(|warning| text(warning).contains(word))
    }

    pub(super) fn changes_files(&self) -> bool {
        self.steps().any(|step| step["action"] != "join" && step["action"] != "configure")
    }

    /// Returns the agents that start `first`, `later`, or as `clients`.
    pub(super) fn group(&self, name: &str) -> Vec<&'static str> {
        self.0["start"][name].as_array().unwrap().iter().map(agent).collect()
    }

    pub(super) fn steps(&self) -> impl Iterator<Item = &Value> {
        self.0["steps"].as_array().unwrap().iter()
    }
}

/// Returns the agent of an argument such as `s1` or `s1.json`.
pub(super) fn agent(argument: &Value) -> &'static str {
    let stem = Path::new(text(argument)).file_stem().unwrap();
    SERVERS.into_iter().chain(["c1"]).find(|name| stem == *name).expect("an agent of the cluster")
}

/// Returns the items of a list. A field that the output lacks has none.
pub(super) fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a text")
}
