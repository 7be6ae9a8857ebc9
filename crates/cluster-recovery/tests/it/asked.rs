//! The answers of each kind of question, which are empty if a plan asks something else.

use cluster_recovery::{Fallback, Plan, Question, Side};

pub(crate) trait Asked {
    fn why(&self) -> Option<String>;
    fn losses(&self) -> Vec<String>;
    fn sides(&self) -> Vec<Side>;
    /// Returns the moves of the first answer.
    fn moves(&self) -> Vec<(String, String)>;
    fn open_moves(&self) -> Vec<(usize, String)>;
    fn fallback(&self) -> Option<Fallback>;
}

impl Asked for Plan {
    fn why(&self) -> Option<String> {
        self.refusal.as_ref().map(ToString::to_string)
    }

    fn losses(&self) -> Vec<String> {
        let Some(Question::Losses(words)) = self.question() else { return Vec::new() };
        words.clone()
    }

    fn sides(&self) -> Vec<Side> {
        let Some(Question::Side(sides)) = self.question() else { return Vec::new() };
        sides.clone()
    }

    fn moves(&self) -> Vec<(String, String)> {
        let Some(Question::Moves(answers)) = self.question() else { return Vec::new() };
        answers[0].moves.clone()
    }

    fn open_moves(&self) -> Vec<(usize, String)> {
        let Some(Question::Addresses(open)) = self.question() else { return Vec::new() };
        open.clone()
    }

    fn fallback(&self) -> Option<Fallback> {
        let Some(Question::BackTo { fallback, .. }) = self.question() else { return None };
        Some(Fallback::clone(fallback))
    }
}
