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
    /// `join` gets a name and an address. `sleep` is the timer of the runtime. After a leave, a close or
    /// [`cancel`](Self::cancel), the run ends at once and drops the contacts in progress. You may also drop the run
    /// itself, and start another one.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), snapshot_io::InvalidMember> {
    /// let log = snapshot_io::Snapshotter::in_memory();
    /// log.record_alive("a", "10.0.0.1:7946")?;
    /// let join = |name: Vec<u8>, addr: String| {
    ///     let log = log.clone();
    ///     // The host's gossip engine contacts the address; its member events report the result.
    ///     async move { log.record_alive(name, addr).is_ok() }
    /// };
    /// log.rejoin().run_async(join, tokio::time::sleep).await;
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
                match self.step_or_register(context, !contacts.is_empty()) {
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
    fn step_or_register(&self, context: &Context<'_>, has_contacts: bool) -> Step {
        let mut schedule = self.0.schedule.lock();
        let step = match self.step(&mut schedule) {
            // An engine may report a member before its join is complete.
            Step::Done if has_contacts && !schedule.rejoin.is_cancelled() => Step::Wait(None),
            step => step,
        };
        let is_registered = schedule.wakers.iter().any(|waker| waker.will_wake(context.waker()));
        if matches!(step, Step::Wait(_)) && !is_registered {
            schedule.wakers.push(context.waker().clone());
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
