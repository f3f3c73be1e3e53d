//! Limits the size of responses.
//!
//! The SDK buffers every response except object bodies before parsing it, including errors, so a server that
//! never stops sending would exhaust memory. Object bodies have their own limits (see `transfer`).

use aws_sdk_s3::config::interceptors::{
    BeforeDeserializationInterceptorContextMut, BeforeTransmitInterceptorContextRef,
};
use aws_sdk_s3::config::{ConfigBag, Intercept, RuntimeComponents};
use aws_sdk_s3::error::BoxError;
use aws_sdk_s3::primitives::SdkBody;
use aws_smithy_types::config_bag::{Storable, StoreReplace};
use http_body_util::Limited;

/// Maximum size of a non-object response. A listing page has 1,000 keys of 1 KiB, plus as much metadata.
pub(crate) const RESPONSE_MAX_BYTES: u64 = 16 << 20;

#[derive(Debug)]
pub(crate) struct ResponseLimit;

/// Whether a successful response contains an object.
#[derive(Debug)]
struct HasObject(bool);

impl Storable for HasObject {
    type Storer = StoreReplace<Self>;
}

impl Intercept for ResponseLimit {
    fn name(&self) -> &'static str {
        "Bounds"
    }

    fn read_before_transmit(
        &self,
        context: &BeforeTransmitInterceptorContextRef<'_>,
        _: &RuntimeComponents,
        config: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        // The SDK marks requests for objects like this.
        let has_object = context.request().uri().contains("x-id=GetObject");
        config.interceptor_state().store_put(HasObject(has_object));
        Ok(())
    }

    fn modify_before_deserialization(
        &self,
        context: &mut BeforeDeserializationInterceptorContextMut<'_>,
        _: &RuntimeComponents,
        config: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        let has_object = config.load::<HasObject>().is_some_and(|has_object| has_object.0);
        let response = context.response_mut();
        if !(has_object && response.status().is_success()) {
            let body = std::mem::replace(response.body_mut(), SdkBody::taken());
            *response.body_mut() = SdkBody::from_body_1_x(Limited::new(body, RESPONSE_MAX_BYTES as usize));
        }
        Ok(())
    }
}
