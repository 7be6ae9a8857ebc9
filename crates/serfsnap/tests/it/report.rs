//! Loads the pages of `report` in a real browser.
//!
//! Without Chromium each test prints that it was skipped and passes.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use tempfile::TempDir;

use crate::common::{assert_code, corpus, run_with_input, serfsnap};

/// The installed browser. The shell is Chromium without its user interface, and starts in a tenth of the time.
static CHROMIUM: LazyLock<Option<&str>> = LazyLock::new(|| {
    ["chromium-headless-shell", "chromium"].into_iter().find(|program| {
        test_support::command(program)
            .arg("--version")
            .output()
            .is_ok_and(|output| output.status.success())
    })
});

/// Time limit for a page, in seconds.
const LIMIT_SECONDS: &str = "60";

/// Script that measures the height of the highest table cell, and how much wider the page is than its window, in
/// pixels.
const MEASURE: &str = "<script>{
    const root = document.documentElement;
    const heights = [...document.querySelectorAll('td')].map((cell) => Math.ceil(cell.offsetHeight));
    root.dataset.tallest = Math.max(...heights);
    root.dataset.beyond = root.scrollWidth - root.clientWidth;
}</script>";

/// Script that examines a page in a frame with the width of a phone, because windows cannot be that narrow.
/// It stores these results in attributes:
/// - `beyond`: how many pixels wider the page is than the frame
/// - `commands`, and `hidden`: the number of commands, and of those that need sideways scrolling
/// - `arrows`, and `crossing`: the number of arrows, and of those that cross a box which they do not connect
/// - `copied`: what each button copies, with a clipboard and without one
const FRAMED: &str = "<script>
const frame = document.querySelector('iframe');
frame.addEventListener('load', async () => {
    const results = document.documentElement.dataset;
    const page = frame.contentDocument;
    const root = page.documentElement;
    results.beyond = root.scrollWidth - root.clientWidth;
    const commands = [...page.querySelectorAll('.command')];
    const isHidden = (command) => {
        const { left, right, width } = command.getBoundingClientRect();
        const scroll = command.closest('.scroll');
        const isMoved = scroll !== null && scroll.scrollWidth > scroll.clientWidth;
        return width === 0 || left < 0 || right > root.clientWidth || isMoved;
    };
    results.commands = commands.length;
    results.hidden = commands.filter(isHidden).length;
    const [wrong, arrows] = [[], []];
    for (const svg of page.querySelectorAll('svg.graph')) {
        svg.style.display = 'block';
        const boxes = [...svg.querySelectorAll('rect[data-island]')];
        for (const arrow of svg.querySelectorAll('path[data-from]')) {
            arrows.push(arrow);
            const own = [arrow.dataset.from, arrow.dataset.to];
            const foreign = boxes.filter((box) => !own.includes(box.dataset.island)).map((box) => box.getBBox());
            const total = arrow.getTotalLength();
            // Finding a point is slow, so each step is as long as the way to the nearest box.
            for (let at = 0; at <= total; ) {
                const { x, y } = arrow.getPointAtLength(at);
                const gap = Math.min(...foreign.map((box) =>
                    Math.max(box.x - x, x - box.x - box.width, box.y - y, y - box.y - box.height)));
                if (gap < 0) {
                    wrong.push(own.join());
                    break;
                }
                at += Math.max(gap, total / 500);
            }
        }
    }
    results.arrows = arrows.length;
    results.crossing = wrong.length;
    const copied = [];
    const view = frame.contentWindow;
    const copyAll = async (clipboard) => {
        Object.defineProperty(view.navigator, 'clipboard', { value: clipboard, configurable: true });
        for (const command of commands) {
            command.querySelector('.copy').click();
            await null;
        }
    };
    page.execCommand = (what) => copied.push(`${what} ${view.getSelection()}`) > 0;
    await copyAll({ writeText: async (text) => { copied.push(`write ${text}`); } });
    await copyAll(undefined);
    results.copied = copied.join('|');
    results.label = commands[0]?.querySelector('.copy').textContent;
});
</script>";

/// A page after its scripts have run, and the messages on its console.
struct Loaded {
    dom: String,
    console: Vec<String>,
}

impl Loaded {
    /// Loads a page; `hash` is the part of the URL after `#`.
    fn new(page: &Path, hash: &str) -> Self {
        let profile = tempfile::tempdir().unwrap();
        let mut chromium = test_support::command("timeout");
        chromium.args(["--kill-after=5", LIMIT_SECONDS, CHROMIUM.unwrap(), "--headless"]);
        // Chromium's sandbox does not work for root. It loads only our own pages.
        chromium.args(rustix::process::geteuid().is_root().then_some("--no-sandbox"));
        chromium.args(["--disable-gpu", "--disable-dev-shm-usage", "--no-first-run"]);
        chromium.args(["--disable-background-networking", "--disable-component-update"]);
        chromium.args(["--enable-logging=stderr", "--virtual-time-budget=5000", "--dump-dom"]);
        // The narrowest possible window, which also shows most faults on phones.
        chromium.arg("--window-size=500,900");
        chromium.arg(format!("--user-data-dir={}", profile.path().display()));
        let output = chromium.arg(format!("file://{}#{hash}", page.display())).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{}: {printed}", output.status);
        let dom = String::from_utf8_lossy(&output.stdout).into_owned();
        let console = printed.lines().filter(|line| line.contains("CONSOLE")).map(str::to_owned);
        Self { dom, console: console.collect() }
    }

    /// Loads a page in a frame of 360 pixels, and measures it.
    fn framed(page: &Path) -> Self {
        let html = fs::read_to_string(page).unwrap().replace('&', "&amp;").replace('"', "&quot;");
        let frame =
            format!("<!doctype html><iframe width=360 height=800 srcdoc=\"{html}\"></iframe>");
        let outer = page.with_extension("framed.html");
        fs::write(&outer, frame + FRAMED).unwrap();
        let loaded = Self::new(&outer, "");
        assert_eq!(loaded.console, [""; 0]);
        loaded
    }

    /// Returns the value that a script has stored in an attribute of the document.
    fn attribute(&self, what: &str) -> &str {
        let (_, value) = self.dom.split_once(&format!("data-{what}=\"")).unwrap();
        value.split_once('"').unwrap().0
    }

    /// Returns the number of visible rows.
    fn rows(&self) -> usize {
        let (_, table) = self.dom.split_once("<table id=\"rows\">").unwrap();
        let body = table.split_once("<tbody>").unwrap().1.split_once("</tbody>").unwrap().0;
        body.matches("<tr>").count()
    }

    #[track_caller]
    fn check_ready(&self) {
        assert_eq!(self.console, [""; 0]);
        assert!(self.dom.contains("data-ready"), "the script has not finished");
    }
}

/// Returns a directory for pages, or `None` if there is no browser.
fn directory_for_pages() -> Option<TempDir> {
    if CHROMIUM.is_none() {
        test_support::skip_missing("`chromium-headless-shell` or `chromium` on the PATH");
        return None;
    }
    Some(tempfile::tempdir().unwrap())
}

fn report(directory: &TempDir, files: &[&Path]) -> std::path::PathBuf {
    let page = directory.path().join("report.html");
    let mut command = serfsnap();
    command.arg("report").args(files).arg("-o").arg(&page).current_dir(directory);
    assert_code(&run_with_input(&mut command, b""), 0);
    page
}

#[test]
fn script_errors_are_detected() {
    let Some(directory) = directory_for_pages() else { return };
    let page = directory.path().join("broken.html");
    fs::write(&page, "<!doctype html><script>missing()</script><table id=\"rows\">").unwrap();
    let loaded = Loaded::new(&page, "");
    assert!(loaded.console.iter().any(|line| line.contains("missing is not defined")));
    assert!(!loaded.dom.contains("data-ready"));
}

#[test]
fn an_arrow_through_a_box_is_detected() {
    let Some(directory) = directory_for_pages() else { return };
    let page = directory.path().join("crossed.html");
    let arrows = ["M0 52 H300", "M0 56 H300"].map(|way| format!("<path data-from=a d='{way}'/>"));
    let other = "<rect data-island=b x=200 y=50 width=2 height=5 />";
    fs::write(&page, format!("<svg class=graph>{other}{}</svg>", arrows.concat())).unwrap();
    let loaded = Loaded::framed(&page);
    assert_eq!((loaded.attribute("arrows"), loaded.attribute("crossing")), ("2", "1"));
}

#[test]
fn the_page_of_a_file_has_plots_and_a_search() {
    let Some(directory) = directory_for_pages() else { return };
    let file = directory.path().join("web-1.snap");
    let mut text = String::new();
    for node in 1..=12_000 {
        let (high, low) = (node / 250, node % 250);
        writeln!(text, "alive: web-{node} 10.1.{high}.{low}:7946").unwrap();
    }
    text +=
        "not-alive: web-77\nalive: web-77 10.9.9.9:7946\nalive: </script><b>x 10.0.0.1:1\nodd\n";
    fs::write(&file, text).unwrap();
    let page = report(&directory, &[&file]);
    let all = Loaded::new(&page, "");
    all.check_ready();
    assert_eq!(all.rows(), 200, "only the first rows are shown");
    assert!(all.dom.contains("the first 200 of 12001"));
    let plots = all.dom.matches("<svg class=\"plot").count();
    assert!(plots >= 9 && all.dom.matches("<polyline").count() >= 9, "{plots} plots");
    let one = Loaded::new(&page, "q=10.9.9.9");
    one.check_ready();
    assert_eq!(one.rows(), 1);
    assert!(one.dom.contains("<td class=\"name\">web-77</td>"));
    let hostile = Loaded::new(&page, "q=%3C%2Fscript");
    hostile.check_ready();
    assert_eq!(hostile.rows(), 1);
    assert!(hostile.dom.contains("<td class=\"name\">&lt;/script&gt;&lt;b&gt;x</td>"));
    assert_eq!(Loaded::new(&page, "q=nobody").rows(), 0);
}

#[test]
fn the_page_of_a_fleet_has_graphs_and_a_search() {
    let Some(directory) = directory_for_pages() else { return };
    let files =
        ["q1", "q2", "q3"].map(|name| corpus(&format!("60-{name}-sequential-shutdown.snap")));
    let files = files.each_ref().map(std::path::PathBuf::as_path);
    let loaded = Loaded::new(&report(&directory, &files), "q=q3");
    loaded.check_ready();
    assert_eq!(loaded.rows(), 1);
    assert!(loaded.dom.contains("serfsnap revive --yes"));
    let graphs: Vec<_> = loaded.dom.split("graph\"").skip(1).collect();
    assert_eq!(graphs.len(), 2, "one for wide pages, one for phones");
    let arrows = |svg: &str| svg.split("</svg>").next().unwrap().matches("marker-end").count();
    assert!(graphs.iter().all(|svg| arrows(svg) == 3), "q1 knows both, q2 knows q3");
}

#[test]
fn a_narrow_page_does_not_scroll_sideways() {
    let Some(directory) = directory_for_pages() else { return };
    let files = ["amsterdam", "frankfurt", "stockholm"].map(|place| {
        // The height of a row depends on the length of its path.
        let path = Path::new("collected/files").join(format!("database-{place}.snap"));
        test_support::write_file(
            directory.path().join(&path),
            format!("alive: database-{place} {place}.rack-17.internal.example:17946\n"),
        );
        path
    });
    let page = report(&directory, &files.each_ref().map(std::path::PathBuf::as_path));
    let html = fs::read_to_string(&page).unwrap();
    fs::write(&page, html.replace("</body>", &format!("{MEASURE}</body>"))).unwrap();
    let loaded = Loaded::new(&page, "");
    loaded.check_ready();
    let measured = |what: &str| -> u32 { loaded.attribute(what).parse().unwrap() };
    // A path may be wrapped to a few lines.
    assert!(measured("tallest") < 130, "{} pixels", measured("tallest"));
    assert_eq!(measured("beyond"), 0, "the page does not scroll sideways");
}

#[test]
fn commands_are_visible_and_copied_on_a_phone() {
    let Some(directory) = directory_for_pages() else { return };
    let files =
        ["q1", "q2", "q3"].map(|name| corpus(&format!("60-{name}-sequential-shutdown.snap")));
    let fleet =
        Loaded::framed(&report(&directory, &files.each_ref().map(std::path::PathBuf::as_path)));
    assert_eq!(
        (fleet.attribute("commands"), fleet.attribute("hidden"), fleet.attribute("beyond")),
        ("2", "0", "0")
    );
    let join = "serf join 127.0.0.3:17946";
    let copied = fleet.attribute("copied");
    assert!(copied.starts_with(&format!("write {join}|write serfsnap revive --yes ")), "{copied}");
    assert!(copied.contains(&format!("|copy {join}|copy serfsnap revive --yes ")), "{copied}");
    assert_eq!(fleet.attribute("label"), "Copied");

    let file = directory.path().join("a-file-with-quite-a-long-name-in-a-deep-directory.snap");
    let text = "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nalive: c 10.0.0.2:1\nodd\n";
    fs::write(&file, text).unwrap();
    let one = Loaded::framed(&report(&directory, &[&file]));
    // One command is for two names at one address, the other for the damage.
    assert_eq!(
        (one.attribute("commands"), one.attribute("hidden"), one.attribute("beyond")),
        ("2", "0", "0")
    );
    assert!(
        one.attribute("copied").contains("write serfsnap prune --name="),
        "{}",
        one.attribute("copied")
    );
}

#[test]
fn the_command_of_doctor_is_copied_on_a_phone() {
    let Some(directory) = directory_for_pages() else { return };
    let moved = Path::new("--map=10.0.1.0/24=10.0.2.0/24");
    let page = Loaded::framed(&report(&directory, &[moved, &corpus("nomad-servers")]));
    let measured = ["commands", "hidden", "beyond"].map(|what| page.attribute(what));
    assert_eq!(measured, ["1", "0", "0"]);
    let copied = page.attribute("copied");
    assert!(copied.starts_with("write serfsnap recover --yes --map="), "{copied}");
}

/// Checks the arrows between agents, of which `knows` says whether one knows another.
#[track_caller]
fn check_arrows(agents: usize, knows: impl Fn(usize, usize) -> bool, arrows: &str) {
    let Some(directory) = directory_for_pages() else { return };
    let alive = |agent: usize| format!("alive: n{agent:02} 10.0.0.{agent}:7946\n");
    let file = |agent: usize| {
        let path = directory.path().join(format!("n{agent:02}.snap"));
        let others = (1..=agents).filter(|other| *other != agent && knows(agent, *other));
        fs::write(&path, alive(agent) + &others.map(alive).collect::<String>()).unwrap();
        path
    };
    let files: Vec<_> = (1..=agents).map(file).collect();
    let files: Vec<_> = files.iter().map(std::path::PathBuf::as_path).collect();
    let loaded = Loaded::framed(&report(&directory, &files));
    assert_eq!((loaded.attribute("arrows"), loaded.attribute("crossing")), (arrows, "0"));
}

#[test]
fn arrows_of_a_chain_cross_no_other_box() {
    // Each agent knows all later ones, in both pictures.
    check_arrows(6, |agent, other| agent < other, "30");
}

#[test]
fn arrows_between_pairs_cross_no_other_box() {
    // Pairs that know some of the later pairs.
    let knows = |agent: usize, other: usize| {
        agent.div_ceil(2) <= other.div_ceil(2) && (agent + other) % 3 != 1
    };
    check_arrows(10, knows, "54");
}

#[test]
fn arrows_between_groups_cross_no_other_box() {
    // Groups of six agents that know each other, and all later groups.
    check_arrows(30, |agent, other| agent.div_ceil(6) <= other.div_ceil(6), "20");
}
