use std::sync::{Arc, mpsc};

use snapshot_io::LamportClock;

enum Heard {
    Joined(&'static str, &'static str),
    Failed(&'static str),
    Left(&'static str),
    User(u64),
}

/// Finds a cluster at its first contact, loses it, finds one peer again, and stops.
struct Engine {
    clock: Arc<LamportClock>,
    events: Option<mpsc::Sender<Heard>>,
    has_joined: bool,
}

impl Engine {
    fn start(clock: Arc<LamportClock>) -> (Self, mpsc::Receiver<Heard>) {
        let (sender, events) = mpsc::channel();
        (Self { clock, events: Some(sender), has_joined: false }, events)
    }

    fn contact(&mut self, addr: &str) -> bool {
        let web_2 = || Heard::Joined("web-2", "10.0.0.2:7946");
        if std::mem::replace(&mut self.has_joined, true) {
            let events = self.events.take_if(|_| addr == "10.0.0.2:7946");
            return events.is_some_and(|events| events.send(web_2()).is_ok());
        }
        println!("joins at {addr}, at Lamport time {}", self.clock.increment());
        let web_3 = Heard::Joined("web-3", "10.0.0.3:7946");
        let news = [web_2(), web_3, Heard::User(41), Heard::Left("web-3"), Heard::Failed("web-2")];
        news.into_iter().all(|it| self.events.as_ref().is_some_and(|to| to.send(it).is_ok()))
    }
}
