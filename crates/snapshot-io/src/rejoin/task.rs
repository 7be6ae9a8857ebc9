//! A run of a rejoiner as a future, for any runtime.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use snapshot_engine::Instant;

use super::{Contact, Rejoiner, Step};

impl Rejoiner {
    /// Does what [`run`](Self::run) does, without a thread, and with up to four contacts at a time. A contact no
    /// longer counts among the four once its node is recorded as alive, failed or gone.
    ///
    /// `join` gets a name and an address. `sleep` is the timer of the runtime. The run lasts until a close, a leave or
    /// [`cancel`](Self::cancel), and then drops the contacts in progress. You may also drop the run itself, and start
    /// another one.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let log = snapshot_io::Snapshotter::in_memory();
    /// let rejoiner = log.rejoin().with_seeds(["10.0.0.9:7946"]);
    /// // The host's gossip engine dials the address in this block.
    /// let join = |_name, _addr| async { false };
    /// let task = tokio::spawn(async move { rejoiner.run_async(join, tokio::time::sleep).await });
    /// log.close().await?;
    /// task.await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn run_async<Join, Sleep>(
        &self,
        mut join: impl FnMut(Vec<u8>, String) -> Join,
        mut sleep: impl FnMut(Duration) -> Sleep,
    ) where
        Join: Future<Output = bool>,
        Sleep: Future,
    {
        let mut contacts: Vec<(Contact, Pin<Box<Join>>)> = Vec::new();
        let mut timer: Option<(Instant, Pin<Box<Sleep>>)> = None;
        poll_fn(move |context| {
            // First, so that no contact continues after a leave.
            let wait_until = loop {
                match self.step_or_register(context) {
                    Step::Done => return Poll::Ready(()),
                    Step::Wait(at) => break at,
                    Step::Contact(contact) => {
                        let answer = join(contact.name().to_vec(), contact.addr().to_owned());
                        contacts.push((contact, Box::pin(answer)));
                    }
                }
            };
            // The end of a contact is a change, which wakes this task again.
            for (contact, mut answer) in std::mem::take(&mut contacts) {
                match answer.as_mut().poll(context) {
                    Poll::Ready(success) => contact.finish(success),
                    Poll::Pending => contacts.push((contact, answer)),
                }
            }
            if timer.as_ref().map(|(at, _)| *at) != wait_until {
                timer = wait_until.map(|at| (at, Box::pin(sleep(self.time_until(at)))));
            }
            if let Some((at, _)) =
                timer.take_if(|(_, sleep)| sleep.as_mut().poll(context).is_ready())
            {
                self.advance_to(at);
                context.waker().wake_by_ref();
            }
            Poll::Pending
        })
        .await;
    }

    /// Returns the next step. If that is to wait, the next change wakes the task.
    fn step_or_register(&self, context: &Context<'_>) -> Step {
        let mut schedule = self.0.schedule.lock();
        let step = self.step(&mut schedule);
        if matches!(step, Step::Wait(_)) {
            schedule.register(context.waker());
        }
        step
    }

    fn time_until(&self, at: Instant) -> Duration {
        self.0.schedule.lock().time_until(at)
    }

    /// Believes a timer of the host that this time has come.
    fn advance_to(&self, at: Instant) {
        let mut schedule = self.0.schedule.lock();
        let early = schedule.time_until(at);
        schedule.lead += early;
    }
}
