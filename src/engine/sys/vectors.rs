//! Runs a loop with the widest vectors that this processor has.

/// Runs `work`, of which the compiler makes a second version for AVX2. That reaches only what is inlined into it.
pub fn widely<T>(work: impl FnOnce() -> T) -> T {
    #[cfg(target_arch = "x86_64")]
    if std::arch::is_x86_feature_detected!("avx2") {
        #[target_feature(enable = "avx2")]
        fn with_avx2<T>(work: impl FnOnce() -> T) -> T {
            work()
        }
        // SAFETY: the function needs nothing but AVX2, which this processor has.
        return unsafe { with_avx2(work) };
    }
    work()
}
