//! The rule that the modules of the planner use each other in one direction.

use std::collections::{BTreeMap, BTreeSet};

use super::{Finding, Tree};

const PLANNER: &str = "crates/cluster-recovery/src/plan/";

/// Finds the modules of the planner that are part of a circle. A module includes the files in its folder.
pub(super) fn planner_has_none(tree: &Tree) -> Vec<Finding> {
    let mut uses: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for file in tree.with_extension("rs") {
        let Some(inner) = file.path.strip_prefix(PLANNER) else { continue };
        let own = inner.split(['/', '.']).next().unwrap_or_default();
        let upwards = format!("\nuse {}", "super::".repeat(inner.matches('/').count() + 1));
        let imports = file.text.split(&upwards).skip(1).filter_map(|rest| rest.split(';').next());
        let words =
            imports.flat_map(|list| list.split(|it: char| it != '_' && !it.is_alphabetic()));
        uses.entry(own).or_default().extend(words);
    }
    if uses.is_empty() {
        return vec![Finding::gone(PLANNER)];
    }
    let leads_back = |start: &&str| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![*start]);
        while let Some(module) = open.pop() {
            open.extend(uses.get(module).into_iter().flatten().filter(|next| seen.insert(**next)));
        }
        seen.contains(start)
    };
    let finding = |module| Finding {
        path: format!("{PLANNER}{module}.rs"),
        line: 0,
        message: "its imports lead back to it: move what is shared into a module of its own".into(),
    };
    uses.keys().copied().filter(leads_back).map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::super::tests::check;
    use super::{PLANNER, planner_has_none};

    #[test]
    fn a_circle_through_a_folder_is_found() {
        let [a, inner, b, c] = ["a", "a/inner", "b", "c"].map(|name| format!("{PLANNER}{name}.rs"));
        let mut files = vec![
            (&*a, "//!\nuse super::{Kind, c};"),
            (&*b, "//!\nuse super::a::Thing;"),
            (&*c, "//!\nuse super::Kind;"),
        ];
        check(planner_has_none, &files, &[]);
        files.push((&inner, "//!\nuse super::super::{\n    Kind, b,\n};"));
        check(planner_has_none, &files, &[(&a, "lead back"), (&b, "lead back")]);
    }
}
