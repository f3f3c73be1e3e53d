//! Waits for all replicas to respond, or for enough of them plus a grace period.

use std::time::{Duration, Instant};

use tokio::task::JoinSet;

/// The grace period, as a multiple of the time it took for enough replicas to respond.
const GRACE_FACTOR: u32 = 4;

/// Passes each replica's index and result to a callback, which returns true once it has enough. The others then get
/// four times the elapsed time, but at least the minimum grace period, before they are abandoned.
pub(super) async fn gather<T: Send + 'static>(
    mut tasks: JoinSet<(usize, T)>,
    min_grace: Duration,
    mut on_result: impl FnMut(usize, T) -> bool,
) {
    let started_at = Instant::now();
    let mut deadline: Option<Instant> = None;
    loop {
        let joined = match deadline {
            None => tasks.join_next().await,
            Some(deadline) => {
                let time_left = deadline.saturating_duration_since(Instant::now());
                tokio::time::timeout(time_left, tasks.join_next()).await.unwrap_or(None)
            }
        };
        let Some(joined) = joined else { return };
        let is_enough = joined.is_ok_and(|(at, result)| on_result(at, result));
        if is_enough && deadline.is_none() {
            deadline = Some(Instant::now() + (started_at.elapsed() * GRACE_FACTOR).max(min_grace));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use tokio::task::JoinSet;

    use super::gather;

    /// The replicas seen, of some that take so many milliseconds, when two are enough.
    fn seen(milliseconds: &[u64]) -> (Vec<usize>, Duration) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let began = Instant::now();
        let mut seen = Vec::new();
        runtime.block_on(async {
            let mut work = JoinSet::new();
            for (at, milliseconds) in milliseconds.iter().enumerate() {
                let pause = Duration::from_millis(*milliseconds);
                work.spawn(async move { (at, tokio::time::sleep(pause).await) });
            }
            gather(work, Duration::from_millis(200), |at, ()| {
                seen.push(at);
                seen.len() >= 2
            })
            .await;
        });
        (seen, began.elapsed())
    }

    #[test]
    fn the_slowest_is_given_up_when_enough_have_answered_and_no_sooner() {
        let (all, took) = seen(&[60_000, 1, 5]);
        assert_eq!(all, [1, 2]);
        assert!(took >= Duration::from_millis(200) && took < Duration::from_secs(30), "{took:?}");
        assert_eq!(seen(&[1, 3]).0, [0, 1], "nothing is waited for where all have answered");
        let (all, took) = seen(&[400, 1, 300]);
        assert_eq!(all, [1, 2, 0], "it gets a multiple of what the others took");
        assert!(took >= Duration::from_millis(400), "{took:?}");
    }
}
