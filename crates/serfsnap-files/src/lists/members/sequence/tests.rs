use super::*;
use crate::lists::source::Whole;
use std::fmt::Write as _;

/// Compares the lists and errors of a text.
///
/// A list is written as `LINE PRODUCT: NAME ADDRESS STATUS TAGS, …`, with `…` at its end if it is incomplete.
fn check(text: &str, expect: &[&str]) {
    let mut lists = MemberLists::new(Whole(text.as_bytes()));
    let mut found = Vec::new();
    while let Some(next) = lists.next().unwrap() {
        match next {
            Next::List(line, list) => {
                let members: Vec<_> = list.members.iter().map(member).collect();
                let part = if list.is_whole { "" } else { ", \u{2026}" };
                let product = list.product.map(|product| format!(" {product:?}"));
                let product = product.unwrap_or_default();
                found.push(format!("{line}{product}: {}{part}", members.join(", ")));
            }
            Next::Bad(problem) => found.push(problem.to_string()),
            Next::Nothing => {}
        }
    }
    assert_eq!(found, expect, "{text}");
}

fn member(listed: &Member) -> String {
    let name = String::from_utf8_lossy(&listed.name);
    let addr = String::from_utf8_lossy(listed.addr.as_deref().unwrap_or_default());
    let mut text = format!("{name} {addr} {:?}", listed.status);
    for tag in ["dc", "region", "role", "segment"] {
        if let Some(value) = listed.tags.get(tag) {
            let _ = write!(text, " {tag}={value}");
        }
    }
    text
}

#[test]
fn tables_of_consul() {
    let consul = "Node   Address          Status  Type    Build   Protocol  DC   Partition  Segment\n\
        web-1  10.0.0.1:8301    alive   server  1.17.0  2         dc1  default    <all>\n\
        web-2  [fd00::3]:8301   left    client  1.17.0  2         dc1  default    alpha\n";
    let expect = "1 Consul: web-1 10.0.0.1:8301 Alive dc=dc1 role=consul, \
        web-2 [fd00::3]:8301 Left dc=dc1 role=node segment=alpha";
    check(consul, &[expect]);
    check(&consul.replace('\n', "\r\n"), &[expect]);
    check(&consul.replace('\n', "\r"), &[expect]);
    let detailed = "Node     Address        Status  Tags\n\
        s1.dc1   10.0.0.1:8302  failed  acls=0,build=1.17.0:0a,dc=dc1,role=consul,segment=\n";
    check(detailed, &["1 Consul: s1.dc1 10.0.0.1:8302 Failed dc=dc1 role=consul"]);
}

#[test]
fn colours_are_not_part_of_a_name() {
    for name in
        ["\x1b[32mweb-1\x1b[0m", "\x1b[01;31m\x1b[Kweb\x1b[m\x1b[K-1", "\x1b[1mweb-1 \x1b[m"]
    {
        check(&format!("{name} 10.0.0.1:1 alive\n"), &["1 Serf: web-1 10.0.0.1:1 Alive"]);
    }
    check("a\x1b]b 10.0.0.1:1 alive\n", &["1 Serf: a\x1b]b 10.0.0.1:1 Alive"]);
}

#[test]
fn tables_of_nomad() {
    let nomad = "Name      Address   Port  Status  Leader  Raft Version  Build  Datacenter  Region\n\
        a.global  10.0.0.1  4648  alive   true    3             1.6.1  dc1         global\n\
        b.global  fd00::2   4648  left    false   3             1.6.1  dc1         global\n";
    let expect = "1 Nomad: a.global 10.0.0.1:4648 Alive dc=dc1 region=global, \
        b.global [fd00::2]:4648 Left dc=dc1 region=global";
    check(nomad, &[expect]);
    let verbose = "Name      Address   Port  Status  Leader  Protocol  Raft Version  Build  Datacenter  Region  Tags\n\
        a.global  10.0.0.1  4648  alive   true    2         3             1.6.1  dc1         global  id=7,role=nomad\n";
    check(verbose, &["1 Nomad: a.global 10.0.0.1:4648 Alive dc=dc1 region=global role=nomad"]);
    let without = "Name      Address   Port  Tags\na.global  10.0.0.1  4648  role=nomad\n";
    check(without, &["line 1: the table has no column `Status`; leave out -detailed"]);
}

#[test]
fn tables_of_serf() {
    let serf = "n 1        127.0.0.1:7946  alive  role=db,dc=x  Protocol Version: 5  Available Protocol Range: [2, 5]\n\
        b c alive  127.0.0.2:7946  leaving  \n";
    let expect = "1 Serf: n 1 127.0.0.1:7946 Alive dc=x role=db, b c alive 127.0.0.2:7946 Leaving";
    check(serf, &[expect]);
}

#[test]
fn json_of_each_agent() {
    let consul = r#"[{"Name":"a","Addr":"fd00::1","Port":8301,"Tags":{"dc":"dc1","role":"node","segment":""},"Status":4,"ProtocolCur":2}]"#;
    check(consul, &["1 Consul: a [fd00::1]:8301 Failed dc=dc1 role=node"]);
    let nomad = r#"{"ServerName":"x","Members":[{"Name":"a.global","Addr":"10.0.0.1","Port":4648,"Tags":null,"Status":"alive"}]}"#;
    check(nomad, &["1 Nomad: a.global 10.0.0.1:4648 Alive"]);
    let serf =
        r#"{"members":[{"name":"a","addr":"[::1]:7946","port":7946,"tags":{},"status":"left"}]}"#;
    check(serf, &["1 Serf: a [::1]:7946 Left"]);
    let reference =
        r#"{"schema":1,"members":[{"name":"a","addr":"127.0.0.1:7946","status":"alive"}]}"#;
    check(reference, &["1: a 127.0.0.1:7946 Alive"]);
}

#[test]
fn many_lists() {
    let one = r#"[{"Name":"a","Addr":"::1","Port":1,"Status":1}]"#;
    let list = "Consul: a [::1]:1 Alive";
    let [first, second, fourth] = [1, 2, 4].map(|line| format!("{line} {list}"));
    check(&[one, one, "\n", one, "\n\n", one].concat(), &[&first, &first, &second, &fourth]);
    let table = "Node  Address  Status\na     h:1      alive\n";
    let expect = ["1 Consul: a h:1 Alive", "3 Consul: a h:1 Alive", "5 Consul: a [::1]:1 Alive"];
    check(&[table, table, one].concat(), &expect);
    // `c` may belong to either list.
    let rows = "a h:1 alive\nb h:2 alive\nc h:3 alive\na h:1 alive\nb h:2 failed\n";
    let first = "1 Serf: a h:1 Alive, b h:2 Alive, c h:3 Alive";
    check(rows, &[first, "4 Serf: a h:1 Alive, b h:2 Failed, \u{2026}"]);
}

#[test]
fn other_text_is_reported_once_with_its_cause() {
    let json = "this JSON is not a member list; use the output of `consul members`, `nomad server members` or \
        `serf members`, or the JSON of `/v1/agent/members`";
    check("{\"error\":\"x\"}", &[&format!("line 1: {json}")]);
    check("[\n\"10.0.0.1:8300\"]", &[&format!("line 2: byte 15: {json}")]);
    check(
        "[{\"Name\":\"a\",\"Address\":\"::1\",\"Status\":\"ready\"}]",
        &[&format!("line 1: member 1 (a) has no gossip address; {USE}")],
    );
    let event = r#"{"event":"member-join","members":[{"name":"a","addr":"::1","port":1}]}"#;
    check(event, &["line 1: this is an event, not a member list; leave out --members"]);
    let page = "<html>\n<body>\n\n<h1>502 Bad Gateway</h1>\n[a]\n</body>\n";
    let web = "line 1: this is a web page, not a member list; get `/v1/agent/members` from the agent itself, \
        not from a proxy or its user interface";
    check(page, &[web]);
    let cut = "[\n  {\n    \"Name\": \"a\",\n    \"Addr\": \"10";
    let broken = "broken JSON at byte 15: it ends in the middle; create the list again";
    check(cut, &[&format!("line 4: {broken}")]);
    let refused = "Error querying members: connection refused";
    let text = format!("a 10.0.0.1:1 alive\n{refused}\nb 10.0.0.1:2 alive\n");
    let why = format!("line 2: not a member with address and status: {refused}; {USE}");
    check(&text, &[&why]);
    check("", &[]);
}

#[test]
fn a_good_list_after_bad_text_counts() {
    let table = "Node  Address  Status\na     h:1      alive\n";
    let text = format!("warning\n{table}\nError\n");
    let why =
        |line, text| format!("line {line}: not a member with address and status: {text}; {USE}");
    check(&text, &[&why(1, "warning"), "2 Consul: a h:1 Alive", &why(5, "Error")]);
}
