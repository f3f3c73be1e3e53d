//! An injectable clock for the store wrappers, so that back-off tests are instant and reproducible.

use std::fmt;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::{Duration, Instant};

pub(crate) type Sleep = Pin<Box<dyn Future<Output = ()> + Send>>;

pub(crate) trait AsyncClock: Send + Sync + fmt::Debug {
    /// The time since a fixed moment.
    fn now(&self) -> Duration;

    fn sleep(&self, duration: Duration) -> Sleep;
}

/// The machine's clock. Sleeping needs a tokio runtime, which every client has.
#[derive(Debug)]
pub(crate) struct RealClock(pub Instant);

impl AsyncClock for RealClock {
    fn now(&self) -> Duration {
        self.0.elapsed()
    }

    fn sleep(&self, duration: Duration) -> Sleep {
        Box::pin(async move { tokio::time::sleep(duration).await })
    }
}

/// The result of `work`, or `None` if it takes longer than `timeout`; it is then dropped.
pub(crate) async fn with_timeout<T>(
    clock: &dyn AsyncClock,
    timeout: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    let mut work = pin!(work);
    let mut sleep = clock.sleep(timeout);
    poll_fn(|context| match work.as_mut().poll(context) {
        Poll::Ready(done) => Poll::Ready(Some(done)),
        Poll::Pending => sleep.as_mut().poll(context).map(|()| None),
    })
    .await
}

#[cfg(test)]
pub use virtual_clock::VirtualClock;

#[cfg(test)]
mod virtual_clock {
    use std::sync::{Arc, Mutex, PoisonError};
    use std::time::Duration;

    use super::{AsyncClock, Sleep};

    /// A test clock: a sleep returns immediately and advances the time to its deadline. A timeout therefore
    /// fires as soon as no other work is ready. Clones share the same time.
    #[derive(Clone, Debug, Default)]
    pub struct VirtualClock(Arc<Mutex<Duration>>);

    impl VirtualClock {
        pub fn advance(&self, time: Duration) {
            let mut now = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            *now = now.saturating_add(time);
        }
    }

    impl AsyncClock for VirtualClock {
        fn now(&self) -> Duration {
            *self.0.lock().unwrap_or_else(PoisonError::into_inner)
        }

        fn sleep(&self, time: Duration) -> Sleep {
            let clock = self.clone();
            let until = clock.now().saturating_add(time);
            Box::pin(async move {
                let mut now = clock.0.lock().unwrap_or_else(PoisonError::into_inner);
                *now = until.max(*now);
            })
        }
    }
}
