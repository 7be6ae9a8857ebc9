use std::fmt::Write as _;
use std::fs;

use serfsnap_analysis::fleet::{Assumptions, Fleet};
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::rules::Rules;
use serfsnap_files::write::{Generated, Output};

use crate::page::Report;
use crate::{file_page, fleet_page, tables};

/// Returns the report about these files.
fn page(files: &[(&str, &[u8])]) -> Report {
    let directory = tempfile::tempdir().unwrap();
    let mut paths = Vec::new();
    for (name, text) in files {
        let path = directory.path().join(name);
        fs::write(&path, text).unwrap();
        paths.push(path.into_os_string());
    }
    match paths.as_slice() {
        [file] => file_page::report(FileArgument::new(file), Rules::default(), None).unwrap(),
        files => fleet_page::report(&Fleet::read(files, Assumptions::default()).unwrap(), None),
    }
}

/// Returns the data of the long table.
fn rows(page: &str) -> serde_json::Value {
    let (_, data) = page.split_once("id=\"data\">").unwrap();
    serde_json::from_str(data.split_once("</script>").unwrap().0).unwrap()
}

const HOSTILE: &[u8] = b"alive: </script><script>alert(1)</script> 10.0.0.1:1\n\
    alive: \"a\" & 'b' <!-- 10.0.0.2:1\nalive: esc\x1b[31m\xff\xe2\x80\xa8 10.0.0.3:1\n\
    nonsense </script><img src=x onerror=alert(2)>\n\
    alive: <i> 10.0.0.4:1\nnot-alive: <i>\nalive: <i> 10.0.0.4:1\n";

#[test]
fn names_cannot_inject_html() {
    let second: &[u8] = b"alive: <b>&amp; 10.0.0.9:1\nalive: x 10.0.0.4:1\n";
    for files in [&[("a<b>.snap", HOSTILE)][..], &[("a<b>.snap", HOSTILE), ("b.snap", second)]] {
        let Report { page, .. } = page(files);
        let scripts = page.matches("<script").count();
        assert_eq!((scripts, page.matches("</script").count()), (2, 2), "data and code: {page}");
        for hostile in ["<img", "<i>", "<b>", "<!--", "alert(1)</", "\x1b", "&amp;amp;amp;"] {
            assert!(!page.contains(hostile), "{hostile}: {page}");
        }
        assert!(!page.contains("http:") && !page.contains("https:") && !page.contains("url(\""));
    }
}

#[test]
fn the_table_has_every_node_of_the_file() {
    let text = b"alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nnot-alive: b\nalive: b 10.0.0.2:1\n\
        not-alive: b\nalive: c 10.0.0.3:1\nnot-alive: c\n#@failed: c 10.0.0.3:1 7\n";
    let Report { page, summary } = page(&[("a.snap", text)]);
    let expect = serde_json::json!([
        ["a", "10.0.0.1:1", "alive", 1, 0, 1],
        ["c", "10.0.0.3:1", "failed", 1, 1, 8],
        ["b", "", "gone", 2, 2, 5],
    ]);
    assert_eq!(rows(&page)["rows"], expect);
    assert!(page.contains("1 node came back"), "b");
    assert!(summary[0].ends_with("a.snap: clean; 1 alive, 1 failed"), "{summary:?}");
}

/// Returns the page about a fleet in which an agent knows another if `knows` returns true.
fn comparison(agents: usize, knows: impl Fn(usize, usize) -> bool) -> String {
    let alive = |agent| format!("alive: n{agent:03} 10.0.{}.{}:7946\n", agent / 250, agent % 250);
    let file = |agent: usize| {
        let others = (1..=agents).filter(|other| *other != agent && knows(agent, *other));
        (format!("n{agent:03}.snap"), alive(agent) + &others.map(alive).collect::<String>())
    };
    let files: Vec<_> = (1..=agents).map(file).collect();
    let files: Vec<_> = files.iter().map(|(name, text)| (name.as_str(), text.as_bytes())).collect();
    page(&files).page
}

#[test]
fn the_graph_is_drawn_if_it_is_legible() {
    let check = |page: &str, arrows, squares| {
        let found = |class: &str| page.matches(&format!(" {class}\" role")).count();
        assert_eq!((found("graph"), found("matrix")), (arrows, squares));
    };
    check(&comparison(3, |agent, other| agent < other), 2, 0);
    check(&comparison(12, |agent, other| agent % 4 == other % 4), 2, 0);
    // The first graph is too dense, the second too wide.
    check(&comparison(12, |_, _| true), 0, 2);
    check(&comparison(12, |agent, other| agent + 1 == other), 0, 2);
    // There are too many agents, but few islands.
    check(&comparison(30, |agent, other| agent % 3 == other % 3), 2, 2);
}

#[test]
fn running_peers_are_left_of_the_diagonal() {
    let page = comparison(13, |agent, other| agent < other);
    let known = "M0 1h1v1h-1zM0 2h2v1h-2zM0 3h3v1h-3z";
    assert!(page.contains(&format!("<path d=\"{known}")), "{page}");
    let later = |page: &str| page.matches("fill=\"var(--dead)\"").count();
    assert_eq!(later(&page), 0, "each agent starts after all that it knows");
    let whole = comparison(13, |_, _| true);
    assert!(whole.contains(&format!("<path d=\"{known}")) && later(&whole) == 2);
    // Each row covers three agents, and a single contact is still visible.
    let large = comparison(500, |agent, other| agent == 500 && other == 1);
    assert!(large.contains("<path d=\"M0 166h1v1h-1z\"") && large.contains("=\".4\""), "{large}");
}

#[test]
fn axes_have_titles_and_pages_have_dates() {
    let file: &[u8] = b"alive: a 10.0.0.1:1\nnot-alive: a\nalive: a 10.0.0.1:1\nclock: 12345\n";
    let one = page(&[("a.snap", file)]).page;
    // Every plot exists for wide pages and for phones, except the three small ones of the clocks.
    for (title, plots) in [
        ("nodes", 2),
        ("line", 5),
        ("Lamport time", 3),
        ("share of bytes", 2),
        ("position in the file", 2),
        ("losses", 2),
    ] {
        assert_eq!(one.matches(&format!(">\n{title}\n</text>")).count(), plots, "{title}");
    }
    assert!(one.contains("; file last changed 20") && one.contains("Page created 20"));
    assert!(comparison(13, |_, _| true).contains("; files last changed"));
}

#[test]
fn the_page_size_is_limited() {
    let mut text = String::new();
    for node in 0..60_000 {
        let (high, low) = (node / 250, node % 250);
        writeln!(text, "alive: node-{node} 10.0.{high}.{low}:7946\nclock: {node}").unwrap();
    }
    let Report { page, .. } = page(&[("big.snap", text.as_bytes())]);
    let rows = rows(&page);
    let listed = rows["rows"].as_array().unwrap().len();
    assert_eq!((listed, &rows["total"]), (tables::MAX_ROWS, &serde_json::json!(60_000)));
    let svg: usize = page.split("<svg").skip(1).map(|svg| svg.find("</svg>").unwrap()).sum();
    assert!(svg < 400_000, "the plots take {svg} bytes");
}

#[test]
fn empty_files_have_a_page() {
    for text in ["", "\n\n", "leave\n", "alive: a 1.1.1.1:1\nleave\nclock: 3\n", "alive: to"] {
        let Report { page, .. } = page(&[("a.snap", text.as_bytes())]);
        assert!(page.contains("</html>"), "{text:?}");
    }
}

#[test]
fn only_html_pages_are_replaced() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("out");
    let check = |text: &str| {
        fs::write(&path, text).unwrap();
        Output::new(&path, Generated::Report).is_ok()
    };
    assert!(Output::new(&path, Generated::Report).is_ok(), "nothing is there");
    assert!(check("") && check("<!DOCTYPE html>\n<p>"));
    assert!(!check("alive: a 10.0.0.1:1\n") && !check("<p>notes"));
    assert!(Output::new(directory.path(), Generated::Report).is_err(), "a directory");
}
