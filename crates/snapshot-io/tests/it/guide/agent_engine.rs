/// Starts a thread for the contacts. Returns its rejoiner, and a function that requests another run.
fn rejoin(log: &Snapshotter, engine: Arc<Engine>) -> (Rejoiner, impl Fn() + use<>) {
    // The seed nodes of the configuration.
    let rejoiner = log.rejoin().with_seeds(["10.0.0.9:7946"]);
    let (request_run, requests) = mpsc::sync_channel(1);
    let runner = rejoiner.clone();
    thread::spawn(move || {
        // One run now, and one for each request.
        for () in iter::once(()).chain(requests) {
            runner.run(|_name, addr| engine.contact(addr));
        }
    });
    // If the channel is full, another run is requested already.
    (rejoiner, move || _ = request_run.try_send(()))
}

// Replace everything below by your gossip engine. This one finds a cluster, loses it, finds one peer again, and stops.
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

enum Heard {
    Joined(&'static str, &'static str),
    Failed(&'static str),
    Left(&'static str),
    User(u64),
}

struct Engine {
    clock: Arc<LamportClock>,
    has_joined: AtomicBool,
    events: Mutex<Option<mpsc::Sender<Heard>>>,
}

impl Engine {
    fn start(clock: Arc<LamportClock>) -> (Arc<Self>, mpsc::Receiver<Heard>) {
        let (sender, events) = mpsc::channel();
        let engine = Self { clock, has_joined: false.into(), events: Some(sender).into() };
        (Arc::new(engine), events)
    }

    /// Returns the present state, which can be ahead of the events in the channel.
    fn has_peers(&self) -> bool {
        self.events.lock().unwrap().is_none()
    }

    fn contact(&self, addr: &str) -> bool {
        let mut events = self.events.lock().unwrap();
        if self.has_joined.swap(true, Ordering::Relaxed) {
            let Some(events) = events.take_if(|_| addr == "10.0.0.2:7946") else { return false };
            println!("finds web-2 again");
            return events.send(Heard::Joined("web-2", "10.0.0.2:7946")).is_ok();
        }
        println!("joins at {addr}, at Lamport time {}", self.clock.increment());
        let news = [
            Heard::Joined("web-2", "10.0.0.2:7946"),
            Heard::Joined("web-3", "10.0.0.3:7946"),
            Heard::Joined("web-4", "10.0.0.4:7946"),
            Heard::User(41),
            Heard::Failed("web-3"),
            Heard::Left("web-4"),
            Heard::Failed("web-2"),
        ];
        events.as_ref().is_some_and(|events| news.into_iter().all(|it| events.send(it).is_ok()))
    }
}
