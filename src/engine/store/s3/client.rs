//! Creates the SDK's client from the options: credentials, trusted certificates, region and time limits.

use std::time::{Duration, SystemTime};

use aws_config::environment::credentials::EnvironmentVariableCredentialsProvider;
use aws_config::environment::region::EnvironmentVariableRegionProvider;
use aws_config::meta::region::RegionProviderChain;
use aws_config::profile::ProfileFileCredentialsProvider;
use aws_config::profile::region::ProfileFileRegionProvider;
use aws_config::provider_config::ProviderConfig;
use aws_config::{BehaviorVersion, SdkConfig};
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials as _;
use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_s3::Client;
use aws_sdk_s3::config::http::HttpRequest;
use aws_sdk_s3::config::interceptors::BeforeTransmitInterceptorContextMut;
use aws_sdk_s3::config::retry::RetryConfig;
use aws_sdk_s3::config::timeout::TimeoutConfig;
use aws_sdk_s3::config::{
    ConfigBag, Intercept, Region, RequestChecksumCalculation, ResponseChecksumValidation, RuntimeComponents,
    SharedHttpClient, StalledStreamProtectionConfig,
};
use aws_sdk_s3::error::BoxError;
use aws_smithy_http_client::proxy::ProxyConfig;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;
use aws_smithy_http_client::tls::{Provider, TlsContext, TrustStore};
use aws_smithy_http_client::{Builder, Connector};
use aws_types::os_shim_internal::{Env, Fs};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::base::secret::SecretText;
use crate::store::error::StoreError;
use crate::store::s3::addressing::{configured_endpoint, needs_path_style};
use crate::store::s3::errors;
use crate::store::s3::options::S3Options;
use crate::store::s3::response_limit::ResponseLimit;
use crate::sys::file::read_pem;

const BUNDLE_MAX_BYTES: u64 = 4 << 20;
/// The region for signing requests if a self-hosted server names none.
const REGION_DEFAULT: &str = "us-east-1";
/// How long a credential helper may take: it may wait for a vault, or for somebody to touch a hardware token.
const CREDENTIALS_TIMEOUT: Duration = Duration::from_secs(120);
/// Idle connection timeout. Shorter than the servers' own, to avoid reusing a closed connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);

/// A client for `options`, and the time at which its credentials expire. Requests credentials if the caller has
/// none. Sends requests to the store only if the endpoint comes from the AWS configuration.
pub(crate) async fn connect(
    options: &S3Options,
    location: &str,
    credentials: Option<Credentials>,
) -> Result<(Client, Option<SystemTime>), StoreError> {
    let sdk_config = load_sdk_config(options, location, credentials).await?;
    let resolved_credentials =
        resolve_credentials(&sdk_config).await.map_err(|error| StoreError::Credentials {
            location: location.to_owned(),
            why: errors::describe_provider_error(&error),
        })?;
    // A pasted key, or one from a CI system's secret, often ends with a space or a line feed.
    let (id, secret) =
        (resolved_credentials.access_key_id().trim(), resolved_credentials.secret_access_key().trim());
    let token = resolved_credentials.session_token().map(str::trim).filter(|token| !token.is_empty());
    if [id, secret].into_iter().chain(token).any(|part| part.contains(char::is_control)) {
        let why = "the access key contains a line break or another control character".into();
        return Err(StoreError::Credentials { location: location.to_owned(), why });
    }
    // Without their expiry, so that the SDK leaves renewals to `lease`.
    let static_credentials = Credentials::new(id, secret, token.map(str::to_owned), None, "lease");
    let validation = match options.checksum {
        Some(_) => ResponseChecksumValidation::WhenSupported,
        None => ResponseChecksumValidation::WhenRequired,
    };
    let connect_timeout = options.connect_timeout.unwrap_or(options.timeout);
    let mut config = aws_sdk_s3::config::Builder::from(&sdk_config)
        .credentials_provider(static_credentials)
        // One call is one attempt; `watch` detects stalled transfers by this store's own limits.
        .retry_config(RetryConfig::disabled())
        .stalled_stream_protection(StalledStreamProtectionConfig::disabled())
        .interceptor(ResponseLimit)
        .timeout_config(TimeoutConfig::builder().connect_timeout(connect_timeout).build())
        // Uploads carry their own checksum; responses are checked if the server sends one, unless `checksum=off`.
        .request_checksum_calculation(RequestChecksumCalculation::WhenRequired)
        .response_checksum_validation(validation);
    if let Some(endpoint) = &options.endpoint {
        config = config.endpoint_url(endpoint);
    }
    if options.request_payer {
        config = config.interceptor(RequesterPays);
    }
    let is_path_style = match (options.path_style, configured_endpoint(&sdk_config)) {
        (None, Some(endpoint)) => {
            needs_path_style(&config, &endpoint, &options.bucket, connect_timeout).await
        }
        (is_path_style, _) => is_path_style.unwrap_or(false),
    };
    Ok((Client::from_conf(config.force_path_style(is_path_style).build()), resolved_credentials.expiry()))
}

async fn resolve_credentials(sdk_config: &SdkConfig) -> Result<Credentials, CredentialsError> {
    let provider = sdk_config.credentials_provider().ok_or_else(CredentialsError::not_loaded_no_source)?;
    let result = tokio::time::timeout(CREDENTIALS_TIMEOUT, provider.provide_credentials()).await;
    result.unwrap_or_else(|_| Err(CredentialsError::provider_timed_out(CREDENTIALS_TIMEOUT)))
}

/// Adds the requester-pays header to every request. S3 refuses any other request to such a bucket, and not every
/// operation of the SDK has a field for it.
#[derive(Debug)]
struct RequesterPays;

impl Intercept for RequesterPays {
    fn name(&self) -> &'static str {
        "RequesterPays"
    }

    fn modify_before_signing(
        &self,
        context: &mut BeforeTransmitInterceptorContextMut<'_>,
        _: &RuntimeComponents,
        _: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        context.request_mut().headers_mut().insert("x-amz-request-payer", "requester");
        Ok(())
    }
}

/// The bucket's access key, region and any endpoint that its address lacks, in credentials-file format; `None` without a long-term key.
pub(crate) async fn long_term_key(
    options: &S3Options,
    location: &str,
) -> Result<Option<SecretText>, StoreError> {
    let sdk_config = load_sdk_config(options, location, None).await?;
    let Some(provider) = sdk_config.credentials_provider() else { return Ok(None) };
    let credentials = provider.provide_credentials().await.ok();
    let long_term = credentials.filter(|found| found.session_token().is_none() && found.expiry().is_none());
    let region = sdk_config.region().map(|region| format!("region = {region}\n")).unwrap_or_default();
    let endpoint = configured_endpoint(&sdk_config).filter(|_| options.endpoint.is_none());
    let endpoint = endpoint.map(|url| format!("endpoint_url = {url}\n")).unwrap_or_default();
    Ok(long_term.map(|found| {
        let (id, secret) = (found.access_key_id().trim(), found.secret_access_key().trim());
        SecretText::new(format!(
            "aws_access_key_id = {id}\naws_secret_access_key = {secret}\n{region}{endpoint}"
        ))
    }))
}

/// The options that the environment and the AWS profile add to an address without an endpoint, if they name a server.
pub(crate) async fn implied_options(
    options: &S3Options,
    location: &str,
) -> Result<Vec<(&'static str, String)>, StoreError> {
    if options.endpoint.is_some() {
        return Ok(Vec::new());
    }
    let sdk_config = load_sdk_config(options, location, None).await?;
    let Some(endpoint) = configured_endpoint(&sdk_config) else { return Ok(Vec::new()) };
    let region =
        sdk_config.region().filter(|_| options.region.is_none()).map(|region| ("region", region.to_string()));
    // With an endpoint in the address, the default would be path style, which Amazon's own servers may refuse.
    let is_amazon = endpoint.contains(".amazonaws.com") && options.path_style.is_none();
    let style = is_amazon.then(|| ("path-style", "false".to_owned()));
    Ok([("endpoint", endpoint)].into_iter().chain(region).chain(style).collect())
}

/// HTTP, region and credentials, found as every AWS tool finds them.
async fn load_sdk_config(
    options: &S3Options,
    location: &str,
    credentials: Option<Credentials>,
) -> Result<SdkConfig, StoreError> {
    let http = http_client(options, location)?;
    let region = resolve_region(options, &http, location).await?;
    let mut loader = aws_config::defaults(BehaviorVersion::latest()).http_client(http.clone());
    if let Some(credentials) = credentials {
        loader = loader.credentials_provider(credentials);
    } else if options.profile.is_some() || relies_on_undefined_profile().await {
        // The default chain would try the environment before the profile, and the machine's role after it.
        let provider =
            ProviderConfig::without_region().with_http_client(http).with_region(Some(region.clone()));
        let mut profile_provider = ProfileFileCredentialsProvider::builder().configure(&provider);
        if let Some(name) = &options.profile {
            (loader, profile_provider) = (loader.profile_name(name), profile_provider.profile_name(name));
        }
        loader = loader.credentials_provider(profile_provider.build());
    }
    Ok(loader.region(region).load().await)
}

/// Whether the environment has no key, and selects a profile that ~/.aws lacks, or one whose `source_profile` it lacks.
async fn relies_on_undefined_profile() -> bool {
    if EnvironmentVariableCredentialsProvider::new().provide_credentials().await.is_ok() {
        return false;
    }
    let loaded = aws_config::profile::load(&Fs::real(), &Env::real(), &Default::default(), None).await;
    let Some(profiles) = loaded.ok().filter(|profiles| !profiles.is_empty()) else { return false };
    let selected = profiles.selected_profile();
    match profiles.get_profile(selected) {
        Some(profile) => {
            profile.get("source_profile").is_some_and(|name| profiles.get_profile(name).is_none())
        }
        None => selected != "default",
    }
}

/// The region: from the options, the environment, the profile, or the machine.
async fn resolve_region(
    options: &S3Options,
    http: &SharedHttpClient,
    location: &str,
) -> Result<Region, StoreError> {
    if let Some(region) = &options.region {
        return Ok(Region::new(region.clone()));
    }
    let mut profile = ProfileFileRegionProvider::builder();
    if let Some(name) = &options.profile {
        profile = profile.profile_name(name);
    }
    let chain =
        RegionProviderChain::first_try(EnvironmentVariableRegionProvider::new()).or_else(profile.build());
    if let Some(region) = chain.region().await {
        return Ok(region);
    }
    // Only AWS provides the region through instance metadata; elsewhere the query wastes seconds.
    let fallback = Region::from_static(REGION_DEFAULT);
    if options.endpoint.is_some() {
        return Ok(fallback);
    }
    // An endpoint in the AWS configuration may be Amazon's own, such as that of a VPC.
    let from_machine = RegionProviderChain::default_provider().region().await;
    let mut loader =
        aws_config::defaults(BehaviorVersion::latest()).http_client(http.clone()).no_credentials();
    if let Some(name) = &options.profile {
        loader = loader.profile_name(name);
    }
    let has_endpoint = configured_endpoint(&loader.region(fallback.clone()).load().await).is_some();
    from_machine.or(has_endpoint.then_some(fallback)).ok_or_else(|| StoreError::Unsupported {
        location: location.to_owned(),
        why: "the bucket's region is not known; set region=… in the URL, or AWS_REGION".into(),
    })
}

/// Whether `endpoint` is on this machine, and so unreachable through a proxy.
fn is_loopback(endpoint: &str) -> bool {
    let host = endpoint.split_once("://").map_or(endpoint, |(_, host)| host);
    ["127.", "localhost", "[::1]"].iter().any(|local| host.starts_with(local))
}

fn http_client(options: &S3Options, location: &str) -> Result<SharedHttpClient, StoreError> {
    let unsupported = |why| StoreError::Unsupported { location: location.to_owned(), why };
    let mut trust_store = TrustStore::default();
    if let Some(path) = &options.ca_bundle {
        let bundle_error = |why: &dyn std::fmt::Display| {
            unsupported(format!("cannot load the certificates in {}: {why}", path.display()))
        };
        let pem = read_pem(path, BUNDLE_MAX_BYTES).map_err(|error| bundle_error(&error))?;
        check_bundle(&pem).map_err(|why| bundle_error(&why))?;
        trust_store = trust_store.with_pem_certificate(pem);
    }
    let tls = TlsContext::builder().with_trust_store(trust_store).build();
    let tls = tls.map_err(|error| unsupported(format!("cannot set up TLS: {error}")))?;
    let is_local = options.endpoint.as_deref().is_some_and(is_loopback);
    let proxy = match &options.proxy {
        Some(url) => ProxyConfig::all(url.as_str())
            .map_err(|error| unsupported(format!("cannot use the proxy {url}: {error}")))?,
        // The SDK reads the proxy settings from the environment itself, as it does credentials.
        None if options.uses_proxy && !is_local => ProxyConfig::from_env(),
        None => ProxyConfig::disabled(),
    };
    Ok(Builder::new().pool_idle_timeout(IDLE_TIMEOUT).build_with_connector_fn(move |settings, components| {
        let mut connector = Connector::builder().proxy_config(proxy.clone()).pool_idle_timeout(IDLE_TIMEOUT);
        connector.set_connector_settings(settings.cloned());
        connector.set_sleep_impl(components.and_then(|components| components.sleep_impl()));
        connector.tls_provider(Provider::Rustls(CryptoMode::Ring)).tls_context(tls.clone()).build()
    }))
}

/// Checks a certificate file, because the TLS library assumes that it is valid.
fn check_bundle(pem: &[u8]) -> Result<(), String> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(pem) {
        let certificate = certificate.map_err(|error| format!("the file is not valid PEM: {error}"))?;
        roots
            .add(certificate)
            .map_err(|error| format!("the file contains an unusable certificate: {error}"))?;
    }
    if roots.is_empty() { Err("the file contains no certificate".into()) } else { Ok(()) }
}

/// Adds Content-MD5 to a request with an XML body. The SDK sends a newer checksum, which older servers do not accept.
pub(super) fn add_md5(request: &mut HttpRequest) {
    if let Some(digest) = request.body().bytes().map(Md5::digest) {
        request.headers_mut().insert("content-md5", STANDARD.encode(digest));
    }
}
