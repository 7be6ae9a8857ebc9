//! Carries out what the guards decide.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use cluster_guard::file::Reader;
use cluster_guard::{
    AgentConfig, Files, Guard, Member, Members, Next, OwnList, Record, Run, State,
};
use rand::RngExt;

use super::{Answers, Event, Host, Merge, Network, Rule, Seeds, wall};

/// How long a question or a join takes if nothing answers.
const TIMEOUT: Duration = Duration::from_millis(1500);

impl Network {
    pub(super) fn start_guard(&mut self, host: usize) {
        if self.rule == Rule::Absent || self.hosts[host].guard.is_some() {
            return;
        }
        let (seed, now) = (self.random.random(), self.instant());
        let stored = &self.hosts[host].disk.record;
        let file = stored.write_to(Reader::new(seed).finish(None).head);
        let record = Record::read_from(stored.own(), &file, wall(self.now));
        let mut guard = Guard::new(self.settings, Run::default(), record, seed, now);
        if self.is_consul() {
            guard = guard.with_seeds();
            if self.rule == Rule::Complete(Seeds::TrustedName) {
                guard = guard.with_trusted_seeds();
            }
            let mut config = AgentConfig::new(self.settings.encryption);
            config.rejoin_after_leave = self.hosts[host].rejoins_after_leave;
            guard.configure(config);
        }
        let machine = &mut self.hosts[host];
        (machine.guard, machine.wake, machine.knows_leave) = (Some(guard), None, false);
        self.drive(host);
    }

    pub(super) fn stop_guard(&mut self, host: usize) {
        self.hosts[host].guard = None;
        self.hosts[host].life += 1;
    }

    pub(super) fn write_file(&mut self, host: usize) {
        let host = &mut self.hosts[host];
        if let Some(guard) = &mut host.guard
            && guard.take_changed()
        {
            host.disk.record = guard.record().clone();
        }
    }

    /// Tells the guard of a host that a node has been pruned from the list of its agent.
    pub(super) fn notice_pruned(&mut self, host: usize, name: &[u8]) {
        if let Some(guard) = &mut self.hosts[host].guard
            && guard.record().node(name).is_some_and(|node| node.status.is_kept())
        {
            guard.handle_removal(name);
        }
    }

    /// Tells the guard of a host what its disk shows, as `serfsnap guard` does before each list.
    fn report_files(&mut self, index: usize, list: Option<&OwnList>) {
        let (now, is_hidden, host) = (self.instant(), self.hides_files, &mut self.hosts[index]);
        let (guard, snapshot) = (host.guard.as_mut().unwrap(), &host.disk.snapshot);
        let since = wall(if is_hidden { Duration::ZERO } else { host.disk.changed });
        let is_kept = is_hidden || snapshot.names_others || snapshot.has_leave;
        guard.handle_files(if is_kept { Files::Kept { since } } else { Files::SnapshotLost });
        let has_left = snapshot.has_leave && (list.is_none() || !host.rejoins_after_leave);
        if !std::mem::replace(&mut host.knows_leave, has_left) && has_left {
            guard.handle_leave(now);
            self.note_own_leave(index);
        }
    }

    pub(super) fn handle(&mut self, event: Event) {
        let (host, life) = match event {
            Event::Start { host } => return self.start(host),
            Event::Move { host, home } => return self.arrive(host, home),
            Event::Tick => return self.tick(),
            Event::Heal(zone) => {
                return self
                    .hosts
                    .iter_mut()
                    .filter(|host| host.zone == zone)
                    .for_each(|host| host.zone = 0);
            }
            Event::Wake { host, life }
            | Event::Listed { host, life }
            | Event::Asked { host, life, .. }
            | Event::Answered { host, life, .. }
            | Event::Joined { host, life, .. } => (host, life),
        };
        if life != self.hosts[host].life {
            return;
        }
        let (now, clocks) = (self.instant(), self.both_clocks());
        match event {
            Event::Wake { .. } if self.hosts[host].wake != Some(self.now) => return,
            Event::Wake { .. } => self.hosts[host].wake = None,
            Event::Listed { .. } => {
                let name = self.hosts[host].name.clone();
                let list = self.list(host).map(|members| OwnList { name, members });
                self.note_members(host, self.hosts[host].addr);
                if self.is_consul() {
                    self.note_seen(host);
                    self.report_files(host, list.as_ref());
                }
                self.hosts[host].guard.as_mut().unwrap().handle_list(clocks, list);
            }
            Event::Asked { question, addr, .. } => {
                let servers = self.hosts[host].guard.as_ref().unwrap().servers_to_ask(question);
                let reports = servers.iter().filter_map(|addr| self.report(host, *addr)).collect();
                let indexes = servers.iter().filter_map(|addr| self.index(host, *addr)).collect();
                let there = self.answer(host, addr);
                let wait = if there.is_some() { self.latency() } else { TIMEOUT };
                let answers = Answers { reports, indexes, there };
                return self.after(wait, Event::Answered { host, life, question, answers });
            }
            Event::Answered { question, answers, .. } => {
                let guard = self.hosts[host].guard.as_mut().unwrap();
                if let Some(trials) = &mut self.trials {
                    trials.run(guard, clocks, question, &answers);
                }
                answers.pass_to(guard, now, question);
            }
            Event::Joined { addr, .. } => {
                let is_up = self.hosts[host].group.is_some();
                let target = self.at(addr, self.hosts[host].zone).filter(|_| is_up);
                if let Some(target) = target {
                    self.judge(host, target);
                    self.note_wrong_join(host, target);
                    self.join(host, target);
                }
                self.hosts[host].guard.as_mut().unwrap().handle_join(now, target.is_some());
            }
            Event::Start { .. } | Event::Move { .. } | Event::Tick | Event::Heal(_) => {}
        }
        self.drive(host);
    }

    /// Does what a guard asks for until it waits.
    fn drive(&mut self, host: usize) {
        let now = self.instant();
        let life = self.hosts[host].life;
        loop {
            let next = self.hosts[host].guard.as_mut().unwrap().poll(now);
            if self.hosts[host].guard.as_mut().unwrap().take_seed_request() {
                let seeds = self.seeds(host);
                self.hosts[host].guard.as_mut().unwrap().handle_seeds(now, seeds);
                if matches!(next, Next::Wait(_)) {
                    continue;
                }
            }
            let latency = self.latency();
            match next {
                Next::List => {
                    self.calls.lists += 1;
                    self.after(latency, Event::Listed { host, life });
                }
                Next::Ask { question, addr } => {
                    self.calls.questions += 1;
                    self.after(latency, Event::Asked { host, life, question, addr });
                }
                Next::Join { addr } => {
                    self.calls.joins += 1;
                    self.after(latency, Event::Joined { host, life, addr });
                }
                Next::SetAside => {}
                Next::Wait(at) => {
                    if let Some(at) = at {
                        let wait = at.0.saturating_sub(self.now).max(Duration::from_millis(1));
                        let wake = self.now + wait;
                        if self.hosts[host].wake.is_none_or(|earlier| wake < earlier) {
                            self.hosts[host].wake = Some(wake);
                            self.after(wait, Event::Wake { host, life });
                        }
                    }
                    break;
                }
                Next::Done => break,
            }
        }
        while let Some(notice) = self.hosts[host].guard.as_mut().unwrap().poll_notice() {
            self.hosts[host].notices.push(notice);
        }
        self.write_file(host);
    }

    fn answer(&mut self, host: usize, addr: SocketAddr) -> Option<Members> {
        let target = self.at(addr, self.hosts[host].zone)?;
        self.note_members(host, addr);
        if self.rule != Rule::Trusting {
            return self.gossip(target);
        }
        let record = self.hosts[host].guard.as_ref().unwrap().record();
        let hoped_for = record.nodes().filter(|node| node.addr == addr).map(|node| Member {
            name: node.name.clone(),
            addr,
            id: node.id.clone(),
            is_server: node.is_server,
            area: "dc1".to_owned(),
            state: State::Alive,
        });
        Some(hoped_for.collect())
    }

    /// Notes who runs with the agent at an address.
    fn note_members(&mut self, host: usize, addr: SocketAddr) {
        let target = self.at(addr, self.hosts[host].zone);
        let group = target.and_then(|target| self.hosts[target].group);
        let members = group.map_or_else(BTreeSet::new, |group| self.members(group));
        self.hosts[host].answers.insert(addr, members);
    }

    /// Notes whether a join merges two clusters.
    fn judge(&mut self, host: usize, target: usize) {
        let (Some(here), Some(there)) = (self.hosts[host].group, self.hosts[target].group) else {
            return;
        };
        if here == there {
            return;
        }
        let (ours, theirs) = (self.members(here), self.members(there));
        let homes = |members: &BTreeSet<usize>, only_servers: bool| -> BTreeSet<usize> {
            let natives = members.iter().map(|host| &self.hosts[*host]);
            let natives =
                natives.filter(|host| host.is_native && (host.is_server || !only_servers));
            natives.map(|host| host.home).collect()
        };
        let count =
            |only_servers| homes(&ours, only_servers).union(&homes(&theirs, only_servers)).count();
        let (nodes, servers) = (count(false), count(true));
        let is_copied = |copies: &BTreeSet<usize>, originals: &BTreeSet<usize>| {
            let mut of = copies.iter().filter_map(|copy| self.hosts[*copy].copy_of);
            of.any(|original| originals.contains(&original))
        };
        let has_both = is_copied(&ours, &theirs) || is_copied(&theirs, &ours);
        if nodes < 2 && !has_both {
            return;
        }
        let merge = match (nodes, servers) {
            (0 | 1, _) => Merge::Copy,
            (_, 0 | 1) => Merge::WithoutServers,
            _ => Merge::Clusters,
        };
        self.merges.push((merge, self.is_race(host, target)));
    }

    /// Returns whether either side has got new members since the guard of a host asked for them.
    pub(super) fn is_race(&self, host: usize, target: usize) -> bool {
        [host, target].map(|side| &self.hosts[side]).iter().any(|side| {
            let now = self.members(side.group.unwrap());
            self.hosts[host].answers.get(&side.addr).is_none_or(|before| !now.is_subset(before))
        })
    }

    /// Starts a host in its new cluster, which it joins at once.
    fn arrive(&mut self, host: usize, home: usize) {
        let others = self.running(home);
        let Some(other) = self.pick(&others).filter(|_| self.hosts[host].group.is_none()) else {
            return self.move_later(host, home, Duration::from_secs(5));
        };
        self.rename_for(host, home);
        let moved = &mut self.hosts[host];
        (moved.home, moved.dns_name, moved.is_native) = (home, home, false);
        (moved.disk.log, moved.disk.changed) = (None, self.now);
        self.start(host);
        self.join(other, host);
    }

    /// Renames a host whose name is taken in its new cluster, because agents refuse a second member with that name.
    pub(super) fn rename_for(&mut self, host: usize, home: usize) {
        let is_taken = |other: &Host| other.home == home && other.name == self.hosts[host].name;
        if self.hosts.iter().any(is_taken) {
            self.hosts[host].name = format!("m{host}").into_bytes();
        }
    }

    fn latency(&mut self) -> Duration {
        Duration::from_millis(self.random.random_range(1..=20))
    }
}
