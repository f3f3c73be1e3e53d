//! Waits for all replicas to respond, or for enough of them plus a grace period.

use std::time::{Duration, Instant};

use tokio::task::{JoinError, JoinSet};

/// The grace period, as a multiple of the time it took for enough replicas to respond.
const GRACE_FACTOR: u32 = 4;

/// Sends `requests` at once, and returns the responses in the same order. Once those so far are enough, the others get four
/// times the elapsed time, but at least `min_grace`. `None` stands for a replica that is not asked, or is abandoned.
pub(super) async fn gather<T: Send + 'static>(
    requests: Vec<Option<impl Future<Output = T> + Send + 'static>>,
    min_grace: Duration,
    mut is_enough: impl FnMut(&[Option<T>]) -> bool,
) -> Vec<Option<T>> {
    let (mut responses, mut tasks) = (Vec::from_iter(requests.iter().map(|_| None)), JoinSet::new());
    for (index, request) in requests.into_iter().enumerate() {
        let Some(request) = request else { continue };
        tasks.spawn(async move { (index, request.await) });
    }
    let (started_at, mut deadline) = (Instant::now(), None);
    while let Some(joined) = join_before(&mut tasks, deadline).await {
        let Ok((index, response)) = joined else { continue };
        responses[index] = Some(response);
        if deadline.is_none() && is_enough(&responses) {
            deadline = Some(Instant::now() + (started_at.elapsed() * GRACE_FACTOR).max(min_grace));
        }
    }
    responses
}

/// The next of `tasks` to end; `None` if none is left, or none ends before `deadline`.
pub(super) async fn join_before<T: 'static>(
    tasks: &mut JoinSet<T>,
    deadline: Option<Instant>,
) -> Option<Result<T, JoinError>> {
    let time_left = deadline.map_or(Duration::MAX, |time| time.saturating_duration_since(Instant::now()));
    tokio::time::timeout(time_left, tasks.join_next()).await.unwrap_or(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which replicas are heard, of some that take so many milliseconds, when two are enough.
    fn seen(milliseconds: &[u64]) -> (Vec<bool>, Duration) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let request = |pause| Some(async move { tokio::time::sleep(Duration::from_millis(pause)).await });
        let (began, requests) = (Instant::now(), milliseconds.iter().copied().map(request).collect());
        let heard = gather(requests, Duration::from_millis(200), |all| all.iter().flatten().count() >= 2);
        (runtime.block_on(heard).iter().map(Option::is_some).collect(), began.elapsed())
    }

    #[test]
    fn the_slowest_is_given_up_when_enough_have_answered_and_no_sooner() {
        let (all, took) = seen(&[60_000, 1, 5]);
        assert_eq!(all, [false, true, true]);
        assert!(took >= Duration::from_millis(200) && took < Duration::from_secs(30), "{took:?}");
        assert_eq!(seen(&[1, 3]).0, [true; 2], "nothing is waited for where all have answered");
        let (all, took) = seen(&[400, 1, 300]);
        assert_eq!(all, [true; 3], "it gets a multiple of what the others took");
        assert!(took >= Duration::from_millis(400), "{took:?}");
    }
}
