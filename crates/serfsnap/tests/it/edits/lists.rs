//! Lists and tokens in the forms that operators have at hand: each is read as it was meant, or refused.

use std::fs;

use crate::common::{KillOnDrop, run_with_input, serfsnap, start, stderr, temporary, wait_until};

use test_support::http::Server;

const SNAPSHOT: &str = "alive: web-1 10.0.0.1:8301\nalive: web-2 10.0.0.2:8301\n\
    alive: web-3 10.0.0.3:8301\nalive: db-1 10.0.0.4:8301\n";
const MEMBERS: &str = "Node   Address        Status  Type    Build  Protocol  DC   Segment\n\
    web-1  10.0.0.1:8301  alive   server  1.8.7  2         dc1  <all>\n\
    web-2  10.0.0.2:8301  alive   server  1.8.7  2         dc1  <all>\n\
    web-3  10.0.0.3:8301  failed  client  1.8.7  2         dc1  <default>\n";

/// Runs a command with a list. `expect` is the snapshot afterwards, or a part of the refusal.
#[track_caller]
fn check(snapshot: &str, command: &str, list: &str, expect: Result<&str, &str>) {
    let (_directory, path) = temporary("snapshot");
    fs::write(&path, snapshot).unwrap();
    let output =
        run_with_input(serfsnap().args(command.split(' ')).arg("-").arg(&path), list.as_bytes());
    let (after, message) = (fs::read_to_string(path).unwrap(), stderr(&output));
    assert_eq!(
        output.status.code(),
        Some(if expect.is_ok() { 0 } else { 2 }),
        "{list:?}: {message}"
    );
    assert!(message.contains(expect.err().unwrap_or_default()), "{list:?}: {message}");
    assert_eq!(alive(&after), alive(expect.unwrap_or(snapshot)), "{list:?}");
}

fn alive(snapshot: &str) -> std::collections::BTreeSet<&str> {
    snapshot.lines().filter(|line| line.starts_with("alive: ")).collect()
}

const PRUNE: &str = "prune --yes --assume-stopped --keep-names";
const READDRESS: &str = "readdress --yes --assume-stopped --map-file";

#[test]
fn named_nodes_are_kept() {
    let webs = SNAPSHOT.split("alive: db-1").next().unwrap();
    for list in [
        r#"["web-1","web-2","web-3"]"#,
        "[\n  \"web-1\",\n  \"web-2\",\n  \"web\\u002d3\"\n]",
        r#"{"Members":[{"Name":"web-1"},{"Name":"web-2"}]} {"Node":"web-3","Address":"10.0.0.3"}"#,
        "web-1 web-2\nweb-3",
        "[web]\nweb-1\nweb-2 ansible_host=10.0.0.2\nweb-3\n#db-1",
        "[web]\nweb-1\nweb-2\nweb-3\n; db-1\n\n[all:vars]\nansible_user=deploy\nargs = '-o A=b, c'",
        "[all:vars]\r\npython=/usr/bin/python3\r\n[all:children]\r\nweb\r\ndb\r\n[web]\r\nweb-1\r\nweb-2\r\nweb-3",
        "'web-1'\nweb-2\u{a0}\n\x1b[01;31m\x1b[Kweb\x1b[m-3",
        "\u{201c}web-1\u{201d}, web-2\u{200b}\u{a0}web-3",
        "---\n- web-1\n- web-2\n- web-3",
        "role,name\n\"a,b\",web-1\n\"two\nlines\",web-2\n\"rack #1\",web-3",
        "name,note\nweb-1,\"open\nweb-2,x\nweb-3,\"open",
        "name,hostname\nweb-1,web-1.example.com\nweb-2,\nweb-3,web-3",
        "| Name | DC |\n|---|---|\n| web-1 | a |\n| web-2 | a |\n| web-3 | a |",
        "ID  Node Pool  Name\n1   a b        web-1\n2   a b        web-2\n3   a b        web-3",
        "id,name\n#1,web-1\n# old, and gone\n#2,web-2\n#3,web-3",
        "web-1 10.0.0.1:1 alive web-2 10.0.0.2:1 alive web-3 10.0.0.3:1 alive",
        // These are other nodes than db-1.
        "web-1,web-2,web-3,db-2,db-10,lb-1,cache",
        MEMBERS,
        MEMBERS.split_once('\n').unwrap().1,
        &format!("[root@s1 ~]# consul members\n{MEMBERS}[root@s1 ~]# "),
    ] {
        check(SNAPSHOT, PRUNE, list, Ok(webs));
    }
    check(SNAPSHOT, PRUNE, r#"["web-1","web-2","web-3","db-1"]"#, Ok(SNAPSHOT));
    check(SNAPSHOT, PRUNE, "web-1 web-2 web-3\ndb-1\n(all)", Ok(SNAPSHOT));
    check(SNAPSHOT, "prune --yes --trust-list --keep-names", "web-1 web-2 web-3 db-*", Ok(webs));
}

#[test]
fn a_list_that_may_mean_a_removed_node_is_refused() {
    let entries = "web-* web-1.example.com web-[1:3] WEB_01 web1 web wbe-1 web-l w\u{435}b-1 web\u{2013}1 \
        prod-web-1 <li>web-1</li> name=web-1 web-1web-2 10.0.0.1 10.0.0.1:8301";
    for entry in entries.split(' ').chain(["web 1", "[web-1]"]) {
        let why = format!("line 2: `{entry}` may mean web-1");
        let why = why.replace("`web 1`", "`web`");
        check(SNAPSHOT, PRUNE, &format!("db-1\n{entry}"), Err(&why));
    }
    for (list, why) in [
        ("db-1\n*", "`*` is not a plain name"),
        ("other", "no name from --keep-names is in the file"),
        ("web-1 - web-3", "`-` is not a plain name"),
        ("web-1..3 web-1 db-1", "is not a plain name"),
        ("db-1\nfront ansible_host=web-2", "may mean web-2"),
        ("[db]\ndb-1\n[db:vars]\nansible_host=web-2", "may mean web-2"),
        ("[db]\ndb-1\n[all:vars]\na=b\nweb-*", "may mean web-1"),
        ("name,host\ndb-1,a\nfront,web-2", "line 3: `web-2` may mean web-2"),
        ("name,note\ndb-1,\"a\nweb-2,b\"", "may mean web-2"),
        ("name,hostname\ndb-1,web-1", "both `name` and `hostname`"),
        (r#"["web-1","web-2""#, "broken JSON"),
        (r#"["web-1",null]"#, "`null` instead of a name"),
        (r#"{"names":["web-1"],"names":["db-1"]}"#, "`names` is repeated"),
        (r#"{"names":["web-1"],"more":["db-1"]}"#, "may mean db-1"),
    ] {
        check(SNAPSHOT, PRUNE, list, Err(why));
    }
    check("alive: s1.dc1 h:1\nalive: b h:2\n", PRUNE, "s1\nb", Err("`s1` may mean s1.dc1"));
    check("alive: a b h:1\nalive: a h:2\n", PRUNE, "a b c", Err("may mean a b"));
}

#[test]
fn an_argument_that_matches_nothing_is_a_warning_with_the_nearest_node() {
    let check = |line: &str, code, expect: &str| {
        let (_directory, path) = temporary("snapshot");
        fs::write(&path, SNAPSHOT).unwrap();
        for format in ["--format=table", "--json"] {
            let mut command = serfsnap();
            command.args(line.split(' ')).arg(format).arg(&path);
            let list = if line.ends_with('-') { "db1 10.9.0.1:8301 alive\n" } else { "" };
            let output = run_with_input(&mut command, list.as_bytes());
            let message = stderr(&output);
            assert_eq!(output.status.code(), Some(code), "{line}: {message}");
            assert_eq!(message.contains("warning: "), !expect.is_empty(), "{line}: {message}");
            assert!(message.contains(expect), "{line}: {message}");
        }
    };
    check("prune --yes --name db1", 0, "no node is called db1; there is db-1");
    check("prune --name db-1 --name wbe-2", 1, "no node is called wbe-2; there is web-2");
    check("prune --name db-1 --port 1", 0, "no node matches these flags");
    check("prune --cidr 10.7.0.0/16", 0, "no node matches these flags");
    check("readdress --yes --map 10.0.0.22=10.9.0.2", 0, "the nearest is web-2 at 10.0.0.2:8301");
    check("readdress --map 10.0.0.3:8302=10.9.0.3:8302", 0, "the nearest is web-3");
    check("readdress --members -", 0, "no node is called db1; there is db-1");
    check("prune --name db-1", 1, "");
    check("prune --drop-failed", 0, "");
    check("readdress --map 10.0.0.2=10.9.0.2", 1, "");
}

#[test]
fn new_addresses_come_from_the_right_column() {
    let moves = |list: &str, to| {
        check(SNAPSHOT, READDRESS, list, Ok(&SNAPSHOT.replace("10.0.0.2:8301", to)));
    };
    for list in [
        "old,role,new\n10.0.0.2,\"web,front,eu\",10.9.0.2",
        "old;note;new\n10.0.0.2;\"a=b, #1\nc\";10.9.0.2",
        "ip,new_ip\n10.0.0.2,10.9.0.2",
        "Address plan\n10.0.0.2=10.9.0.2",
        "Address plan\nnew,old\n10.9.0.2,10.0.0.2",
        "Moves\nold,new\n10.0.0.2,10.9.0.2",
        "Moves;\r\nExported 2026-03-01;\r\n;\r\nnew;old\r\n10.9.0.2;10.0.0.2",
        "Address plan\nMarch 2026\n\nold,new\n10.0.0.2,10.9.0.2",
        "old ip,topology,new ip\n10.0.0.2,rack1,10.9.0.2",
        "old_ip,new_name,new_ip\n10.0.0.2,web-9,10.9.0.2",
        "NewIPv4,rack 1,IP (old)\n10.9.0.2,x,10.0.0.2",
        "note\told\tnew\n\t10.0.0.2\t10.9.0.2",
        "old ip    role   new ip\n10.0.0.2  a b    10.9.0.2",
        "old  new  note\n10.0.0.2 10.9.0.2",
        "| old | new |\n|---|---|\n| 10.0.0.2 | 10.9.0.2 |",
        "'10.0.0.2'\u{a0}=> '10.9.0.2'",
        r#"{"10.0.0.2":"10.9.0.2"}"#,
        r#"[{"old":"10.0.0.2","new":"10.9.0.2"}]"#,
    ] {
        moves(list, "10.9.0.2:8301");
    }
    moves("old_ip,old_port,new_ip,new_port\n10.0.0.2,8301,10.9.0.2,9301", "10.9.0.2:9301");
    moves("old_ip,old_port,new_ip,new_port\n10.0.0.2,8301,fd00::2,", "[fd00::2]:8301");
    moves("10.0.0.2=web-2.example.com", "web-2.example.com:8301");
    moves("10.0.0.2=web-2\n10.0.0.9=10.9.0.9", "web-2:8301");
    moves("old,new\n10.0.0.2,consul", "consul:8301");
    check("alive: a alpha:1\n", READDRESS, "alpha=beta", Ok("alive: a beta:1"));
    check(
        "alive: a h:1\n",
        "readdress --yes --trust-list --map-file",
        "h=tbd",
        Ok("alive: a tbd:1"),
    );
}

#[test]
fn a_new_address_is_never_guessed() {
    for new in [
        "10.9.0.256",
        "10.9.0",
        "10.9.0.x",
        "10.9.0.2a",
        "010.9.0.2",
        "0.0.0.0",
        "9301",
        "-",
        "TBD",
        "n/a",
        "",
    ] {
        check(SNAPSHOT, READDRESS, &format!("old,new\n10.0.0.2,{new}"), Err("line 2: "));
    }
    for (list, why) in [
        ("10.0.0.2,later\n10.0.0.3,10.9.0.3", "line 1: the new address `later`"),
        ("10.0.0.2,rack1,web.example.com", "`rack1` is in one of several columns"),
        ("ip,rack\n10.0.0.2,rack1", "`ip`, `rack` are ambiguous"),
        ("old_ip,new_rack\n10.0.0.2,rack1", "`old_ip`, `new_rack` are ambiguous"),
        ("planned,current\n10.9.0.2,10.0.0.2", "`planned`, `current` are ambiguous"),
        ("alt;neu\n10.0.0.2;10.9.0.2", "`alt`, `neu` are ambiguous"),
        ("alpha,beta", "`alpha`, `beta` are ambiguous"),
        ("Moves\n10.0.0.2,10.9.0.2", "line 1: expected OLD=NEW"),
        ("web-1\n10.0.0.2,10.9.0.2\nold,new\n10.0.0.3,10.9.0.3", "line 1: expected OLD=NEW"),
        ("10.0.0.1\nold,new\n10.0.0.2,10.9.0.2", "line 1: expected OLD=NEW"),
        ("web-1,10.9.0.256\nold,new\n10.0.0.2,10.9.0.2", "line 1: "),
        ("old,new\nweb-1\nold,new\n10.0.0.2,10.9.0.2", "line 2: expected OLD=NEW"),
        ("new,current\n10.0.0.2,10.0.0.9", "`new`, `current` are ambiguous"),
        ("old,new lan ip,new wan ip\n10.0.0.2,10.9.0.2,10.8.0.2", "`new lan ip`, `new wan ip` are"),
        ("old,role,new\n10.0.0.2,web,front1,10.9.0.2", "more cells"),
        ("old role new rack\n10.0.0.2 10.9.0.2 rack1", "fewer cells"),
        ("old,new,new_port\n10.0.0.2,10.9.0.2,1", "no old one"),
    ] {
        check(SNAPSHOT, READDRESS, list, Err(why));
    }
}

#[test]
fn a_heading_above_the_titles_is_skipped() {
    let moved = SNAPSHOT.replace("10.0.0.2:", "10.9.0.2:");
    for heading in [
        "Plan for the new network",
        "Moves from the old to the new site\nExported 2026-03-01",
        "Migration dc1",
        "Moves out of 10.0.0.0/24",
        "Address plan, March 2026",
        "Site,dc1\nAuthor: Kim\n======",
    ] {
        for table in [
            "new,old\n10.9.0.2,10.0.0.2",
            "ip,new_ip\n10.0.0.2,10.9.0.2",
            "new old\n10.9.0.2 10.0.0.2",
            "new ip    old ip\n10.9.0.2  10.0.0.2",
        ] {
            let (_directory, path) = temporary("snapshot");
            fs::write(&path, SNAPSHOT).unwrap();
            let list = format!("{heading}\n{table}");
            let mut command = serfsnap();
            command.args(READDRESS.split(' ')).arg("-").arg(&path);
            assert_eq!(stderr(&run_with_input(&mut command, list.as_bytes())), "", "{list}");
            assert_eq!(alive(&fs::read_to_string(path).unwrap()), alive(&moved), "{list}");
        }
    }
}

#[test]
fn no_other_column_takes_the_place_of_an_empty_cell() {
    let titles = "old        new        gateway\n";
    for (list, why) in [
        (format!("{titles}10.0.0.2              10.9.0.254"), "line 2: the cell below `new` looks empty"),
        (format!("{titles}           10.0.0.2   10.9.0.254"), "line 2: the cell below `old` looks empty"),
        (format!("{titles}10.0.0.2              a.example.com  b"), "`new` looks empty"),
        (format!("{titles}10.0.0.2  10.9.0.254"), "line 2: the row has fewer cells"),
        ("     old       new    gateway\n10.0.0.2           10.9.0.254".into(), "`new` looks empty"),
        ("old       new       note\n10.0.0.2            10.9.0.254".into(), "`new` looks empty"),
        ("old new gateway\n10.0.0.2            10.9.0.254 stays".into(), "`new` looks empty"),
        ("old,new,gateway\n10.0.0.2,,10.9.0.254".into(), "line 2: the cell of an address is empty"),
        ("old,new,gateway\n10.0.0.2 10.9.0.254".into(), "fewer cells"),
        ("old\t\tnew\t\tgateway\n10.0.0.2\t10.9.0.2\t10.9.0.254".into(), "fewer cells"),
        (
            "old       new       old_port  new_port  vlan\n10.0.0.2  10.9.0.2  8301                20".into(),
            "`new_port` looks empty",
        ),
        (
            "10.0.0.2            b.example.com\n10.0.0.1  10.9.0.1  a.example.com".into(),
            "line 1: the new address may be missing",
        ),
    ] {
        check(SNAPSHOT, READDRESS, &list, Err(why));
    }
    for list in [
        &format!("{titles}10.0.0.2   10.9.0.2"),
        "name   old       new       note\nweb-2  10.0.0.2  10.9.0.2",
        "10.0.0.2  10.9.0.2\n10.0.0.7  10.9.0.7  a.example.com",
    ] {
        check(SNAPSHOT, READDRESS, list, Ok(&SNAPSHOT.replace("10.0.0.2:", "10.9.0.2:")));
    }
}

#[test]
fn a_port_in_a_map_is_never_dropped() {
    for list in [
        "old,new,port\n10.0.0.2,10.9.0.2,9301",
        "old ip,Ports,new ip\n10.0.0.2,9301/tcp,10.9.0.2",
        "old,new,serf_lan\n10.0.0.2,10.9.0.2,9301",
        "old,old port,new,port\n10.0.0.2,8301,10.9.0.2,9301",
        "old,new\n10.0.0.2,10.9.0.2,9301",
        "10.0.0.2 10.9.0.2 9301",
        r#"[{"old":"10.0.0.2","new":"10.9.0.2","port":9301}]"#,
        r#"[["10.0.0.2","10.9.0.2",9301]]"#,
    ] {
        check(SNAPSHOT, READDRESS, list, Err("may be an old or a new port"));
    }
    for list in ["old,new,vlan,port\n10.0.0.2,10.9.0.2,20,", "| |old|new|\n|1|10.0.0.2|10.9.0.2|"] {
        check(SNAPSHOT, READDRESS, list, Ok(&SNAPSHOT.replace("10.0.0.2:", "10.9.0.2:")));
    }
}

#[test]
fn neither_a_remark_nor_another_device_becomes_an_address() {
    for new in ["n.a.", "T.B.D", "k.A.", "none.", "not.assigned", "to_do", "entf.", "as-before"] {
        let list = format!("old,new\n10.0.0.1,10.9.0.1\n10.0.0.2,{new}");
        check(SNAPSHOT, READDRESS, &list, Err("line 3: the new address"));
    }
    for titles in [
        "old host,new host,new gateway ip",
        "old host,new host,new dns ip",
        "old ip,rack,new gateway",
        "old ip,gateway",
        "ip,new bmc ip",
        "old host,new host,old gateway ip,new gateway ip",
        "old ip,new ip,old ssh port,new ssh port",
    ] {
        let list = format!("{titles}\n10.0.0.2,10.9.0.2,10.9.0.254");
        check(SNAPSHOT, READDRESS, &list, Err("are ambiguous"));
    }
    for titles in ["old mgmt ip,new mgmt ip", "current,new", "old ip,new private ip"] {
        let list = format!("{titles}\n10.0.0.2,10.9.0.2");
        check(SNAPSHOT, READDRESS, &list, Ok(&SNAPSHOT.replace("10.0.0.2:", "10.9.0.2:")));
    }
}

#[test]
fn titles_never_choose_between_two_pairs_of_addresses() {
    let (ips, hosts) = (["10.0.0.2", "10.9.0.2"], ["a.example.com", "b.example.com"]);
    for (titles, agents) in [
        ("old server,new server,old gateway ip,new gateway ip", ips),
        ("old server,new server,old gateway ip,new gateway ip", ["web-2", "web-9"]),
        ("old box,new box,old router address,new router address", ips),
        ("old box,new box,old router address,new router address", hosts),
        ("alt,neu,old gateway ip,new gateway ip", ips),
        ("old server,new server,old ip,new ip", ips),
        ("old node,new node,old host,new host", ips),
        ("current ip,planned ip,from,to", ips),
        ("old ip,new ip,old gateway,new gateway", ips),
        ("old,new,old gateway ip,new gateway ip", ips),
    ] {
        let titles: Vec<_> = titles.split(',').collect();
        let cells = [agents[0], agents[1], "10.0.0.254", "10.9.0.254"];
        for order in [[0, 1, 2, 3], [2, 3, 0, 1], [0, 2, 1, 3]] {
            let (titles, cells) = (order.map(|at| titles[at]), order.map(|at| cells[at]));
            let fields = titles.iter().zip(cells).map(|(key, cell)| format!("{key:?}:{cell:?}"));
            let json = format!("[{{{}}}]", fields.collect::<Vec<_>>().join(","));
            let table = |between| format!("{}\n{}", titles.join(between), cells.join(between));
            for list in [table(","), table("\t"), json] {
                let (_directory, path) = temporary("snapshot");
                fs::write(&path, SNAPSHOT).unwrap();
                let mut command = serfsnap();
                command.args(READDRESS.split(' ')).arg("-").arg(&path);
                let output = run_with_input(&mut command, list.as_bytes());
                let refusal = stderr(&output);
                assert_eq!(output.status.code(), Some(2), "{list}\n{refusal}");
                let is_named = |title: &&str| refusal.contains(&format!("`{title}`"));
                assert!(titles.iter().all(is_named), "{list}\n{refusal}");
                assert!(refusal.contains("and remove the others"), "{refusal}");
            }
        }
    }
    let untitled = "old,new\n10.0.0.2,10.9.0.2,10.0.0.254,10.9.0.254";
    check(SNAPSHOT, READDRESS, untitled, Err("`old`, `new`, `column 3`, `column 4` are ambiguous"));
}

#[test]
fn one_pair_of_addresses_is_read_beside_other_columns() {
    for list in [
        "old,new,gateway,netmask\n10.0.0.2,10.9.0.2,10.9.0.254,255.255.255.0",
        "old ip,new ip,new gateway,new dns\n10.0.0.2,10.9.0.2,10.9.0.254,10.9.0.53",
        "old name,new name,old ip,new ip\nweb-2,web-9,10.0.0.2,10.9.0.2",
        "old fqdn,new fqdn,old ip,new ip\na.example.com,b.example.com,10.0.0.2,10.9.0.2",
        "old rack,new rack,old mgmt ip,new mgmt ip\nr1,r2,10.0.0.2,10.9.0.2",
    ] {
        check(SNAPSHOT, READDRESS, list, Ok(&SNAPSHOT.replace("10.0.0.2:", "10.9.0.2:")));
    }
}

#[test]
fn prompts_around_a_member_list_are_skipped() {
    for prompt in ["[root@s1 ~]# ", "me@s1:~$ ", "$ ", "/ # ", "PS C:\\> ", "C:\\>"] {
        let list = format!("{prompt}consul members\n{MEMBERS}{prompt}");
        check(SNAPSHOT, "check --members", &list, Ok(SNAPSHOT));
    }
    check(
        SNAPSHOT,
        "check --members",
        &MEMBERS.replace("alive", "\x1b[32malive\x1b[0m"),
        Ok(SNAPSHOT),
    );
    check(SNAPSHOT, "check --members", "[ERROR] no leader", Err("line 1: not a member"));
}

#[test]
fn remarks_around_a_complete_member_list_are_skipped() {
    let webs = SNAPSHOT.split("alive: db-1").next().unwrap();
    for remark in [
        "\nError determining leaders: 2 errors occurred:\n\t* Region \"db-1\": No cluster leader\n\t* Region \"b\": EOF\n",
        "\x1b[93m\x1b[1m\r\n==> View and manage Nomad servers in the Web UI:\x1b[0m http://s1:4646/ui/servers\r",
        "Defaulted container \"consul\" out of: consul, locality-init (init)",
        "Error determining leaders: 1 error occurred:\ncommand terminated with exit code 1",
        "Connection to db-1 closed.",
        "Shared connection to 10.0.0.4 closed.",
    ] {
        let between = MEMBERS.replace("web-2", &format!("{remark}\nweb-2"));
        for list in [format!("{MEMBERS}{remark}\n"), format!("{remark}\n{MEMBERS}"), between] {
            let stale = SNAPSHOT.replace("10.0.0.1", "10.9.0.1").replace("10.0.0.2", "10.9.0.2");
            check(&stale, "readdress --yes --assume-stopped --members", &list, Ok(SNAPSHOT));
            check(SNAPSHOT, PRUNE, &list, Ok(webs));
        }
    }
    for cut in [
        "Connection to s1 closed by remote host.",
        "command terminated with exit code 141",
        "command terminated with exit code 1",
    ] {
        check(SNAPSHOT, PRUNE, &format!("{MEMBERS}{cut}\n"), Err("would be removed"));
        check(SNAPSHOT, "check --members", &format!("{MEMBERS}{cut}\n"), Err("not a member"));
    }
}

#[test]
fn a_refusal_of_yaml_names_a_conversion_whose_output_is_read() {
    let webs = SNAPSHOT.split("alive: db-1").next().unwrap();
    let (ansible, yq) =
        ("`ansible all --list-hosts -i FILE`", "YAML: convert it with `yq -r tojson FILE`");
    let hosts = "  hosts (3):\n    web-1\n    web-2\n    web-3\n";
    let inventory = "all:\n  hosts:\n    web-1:\n    web-2:\n    web-3:\n";
    for (yaml, advice, converted) in [
        (inventory, ansible, hosts),
        (
            "# prod\n---\nall:\n  children:\n    web:\n      hosts:\n        web-[1:3]:\n",
            ansible,
            hosts,
        ),
        ("{ all: { hosts: { web-1: {}, web-2: {}, web-3: {} } } }", ansible, hosts),
        ("nodes:\n  - web-1\n  - web-2\n  - web-3\n", yq, r#"{"nodes":["web-1","web-2","web-3"]}"#),
        (
            "- name: web-1\n- name: web-2\n- name: web-3\n",
            yq,
            r#"[{"name":"web-1"},{"name":"web-2"},{"name":"web-3"}]"#,
        ),
        ("[web-1, web-2, web-3]", yq, r#"["web-1","web-2","web-3"]"#),
    ] {
        check(SNAPSHOT, PRUNE, yaml, Err(advice));
        check(SNAPSHOT, PRUNE, converted, Ok(webs));
    }
    check(SNAPSHOT, "prune --trust-list --keep-names", inventory, Err(ansible));
    check(SNAPSHOT, PRUNE, r#"{"names": ["db-1", "web-*"]}"#, Err("write the exact names"));
    for moves in ["10.0.0.2: 10.9.0.2", "- old: 10.0.0.2\n  new: 10.9.0.2"] {
        check(SNAPSHOT, READDRESS, moves, Err(yq));
    }
}

#[test]
fn a_token_is_sent_however_it_was_saved() {
    let text = "\u{feff}example-token\r\n";
    let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect();
    let files: [Vec<u8>; 3] = [text.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)];
    for file in files {
        let agent = Server::start(|_| (500, String::new()));
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("token"), file).unwrap();
        let line = format!("guard --once --consul {} --token-file token --state state", agent.addr);
        let _guard = KillOnDrop(start(serfsnap().args(line.split(' ')).current_dir(&directory)));
        wait_until("the guard asks", || !agent.requests("GET ").is_empty());
        let headers = agent.requests("GET ").remove(0).headers;
        assert!(headers.iter().any(|header| header.ends_with(": example-token")), "{headers:?}");
    }
}
