//! Keeps a client whose credentials are valid, through a run of any length.
//!
//! The SDK's own cache gives a helper five seconds, fails a request if one renewal fails, and keeps credentials
//! that the server reports as expired. Here a renewal begins early, the old credentials serve for as long as they
//! last, and everything is read again, so that a file that another program has rewritten is noticed.

use std::future::Future;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

use tokio::sync::Mutex;

use crate::store::error::StoreError;

/// Credentials are renewed this long before they expire, unless that exceeds half their lifetime.
const RENEWAL_MARGIN: Duration = Duration::from_secs(300);
/// The least time between two renewals that the server has not asked for.
const RENEWAL_INTERVAL_MIN: Duration = Duration::from_secs(10);

/// A value that expires and is renewed on demand.
pub(crate) struct Lease<T> {
    current: Mutex<Option<LeasedValue<T>>>,
    is_reported_expired: AtomicBool,
    /// The time, location and reason of the last failure to obtain initial credentials.
    last_failure: std::sync::Mutex<Option<(Instant, String, String)>>,
}

struct LeasedValue<T> {
    value: T,
    /// Wall-clock times, because credentials also age while the machine sleeps.
    expires_at: Option<SystemTime>,
    renew_at: Option<SystemTime>,
}

impl<T: Clone> Lease<T> {
    pub(crate) fn new() -> Self {
        Self {
            current: Mutex::new(None),
            is_reported_expired: AtomicBool::new(false),
            last_failure: std::sync::Mutex::default(),
        }
    }

    /// Notes that the server has reported the credentials as expired.
    pub(crate) fn mark_expired(&self) {
        self.is_reported_expired.store(true, Ordering::Relaxed);
    }

    /// The value, from `obtain` if there is none or renewal is due. Only failing to get the first value is fatal.
    pub(crate) async fn get(
        &self,
        now: SystemTime,
        obtain: impl Future<Output = Result<(T, Option<SystemTime>), StoreError>>,
    ) -> Result<T, StoreError> {
        let requested_at = Instant::now();
        let mut current = self.current.lock().await;
        let failure = || self.last_failure.lock().unwrap_or_else(PoisonError::into_inner);
        // Callers that waited for an attempt share its failure, so a user who declined is not prompted again.
        if let Some((_, location, why)) =
            failure().clone().filter(|(at, ..)| *at > requested_at && current.is_none())
        {
            return Err(StoreError::Credentials { location, why });
        }
        if let Some(old) = current.as_mut() {
            if self.is_reported_expired.swap(false, Ordering::Relaxed) {
                (old.expires_at, old.renew_at) = (Some(now), Some(now));
            }
            if old.renew_at.is_none_or(|due| now < due) {
                return Ok(old.value.clone());
            }
        }
        match (obtain.await, current.as_mut()) {
            (Ok((value, expires)), _) => {
                let lifetime = expires.map(|end| end.duration_since(now).unwrap_or_default());
                let renew_at = lifetime
                    .map(|life| now + (life - RENEWAL_MARGIN.min(life / 2)).max(RENEWAL_INTERVAL_MIN));
                *current = Some(LeasedValue { value: value.clone(), expires_at: expires, renew_at });
                Ok(value)
            }
            (Err(_), Some(old)) if old.expires_at.is_some_and(|end| now < end) => {
                old.renew_at = old.expires_at.min(Some(now + RENEWAL_INTERVAL_MIN));
                Ok(old.value.clone())
            }
            (Err(StoreError::Credentials { location, why }), Some(_)) => {
                Err(StoreError::Expired { location, why })
            }
            (Err(StoreError::Credentials { location, why }), None) => {
                *failure() = Some((Instant::now(), location.clone(), why.clone()));
                Err(StoreError::Credentials { location, why })
            }
            (Err(error), _) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    #[test]
    fn those_who_wait_for_a_first_attempt_share_its_failure() {
        let (lease, (tell, told)) = (Lease::new(), tokio::sync::oneshot::channel());
        let mut context = Context::from_waker(Waker::noop());
        let mut first = pin!(lease.get(SystemTime::now(), async { Err(told.await.unwrap()) }));
        let mut second = pin!(lease.get(SystemTime::now(), async { Ok(("asked again", None)) }));
        assert!(
            first.as_mut().poll(&mut context).is_pending() && second.as_mut().poll(&mut context).is_pending()
        );
        tell.send(StoreError::Credentials { location: "s3".into(), why: "declined".into() }).unwrap();
        assert!(matches!(first.poll(&mut context), Poll::Ready(Err(_))));
        assert!(matches!(second.poll(&mut context), Poll::Ready(Err(StoreError::Credentials { .. }))));
    }

    #[test]
    fn old_credentials_serve_while_they_last_and_a_failed_renewal_is_not_final() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        let lease = Lease::new();
        let get = |now: u64, offered: Option<&'static str>| {
            let none = StoreError::Credentials { location: "s3".into(), why: "none".into() };
            let obtain = async move { offered.map(|name| (name, Some(at(now + 3600)))).ok_or(none) };
            runtime.block_on(lease.get(at(now), obtain)).map_err(|error| error.is_transient())
        };
        assert_eq!(get(0, None), Err(false));
        assert_eq!(get(0, Some("first")), Ok("first"));
        assert_eq!(get(3299, Some("too early")), Ok("first"));
        assert_eq!(get(3300, None), Ok("first"));
        assert_eq!(get(3301, Some("too soon after")), Ok("first"));
        assert_eq!(get(3600, None), Err(true));
        assert_eq!(get(3601, Some("second")), Ok("second"));
        lease.mark_expired();
        assert_eq!(get(3602, None), Err(true));
        assert_eq!(get(3602, Some("third")), Ok("third"));
    }
}
