//! The headers that go with requests, and the way that these take.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::fake::Fake;
use super::{client, key, patient};
use crate::store::client::Client;
use crate::store::probe::unused_key;
use crate::store::s3::S3Store;
use crate::store::s3::features::FeatureSupport;
use crate::store::s3::options::S3Options;

const BODY: Bytes = Bytes::from_static(b"0123456789");

#[test]
fn a_checksum_goes_along_unless_it_is_switched_off_and_with_locked_objects_always() {
    for (options, is_sent) in [("", true), ("&checksum=off", false), ("&checksum=off&lock=governance", true)]
    {
        let fake = Fake::locking();
        client(fake.store(options)).create(&key("packs/00/a"), BODY).unwrap();
        // S3 refuses a locked object without the second one.
        for name in ["x-amz-checksum-crc32", "x-amz-sdk-checksum-algorithm"] {
            assert_eq!(fake.said(name)[0].is_some(), is_sent, "{options} {name}");
        }
    }
}

#[test]
fn whether_the_server_looks_at_checksums_is_found_out() {
    for ignores in [false, true] {
        let fake = Fake::new();
        if ignores {
            fake.ignore_checksums();
        }
        let store = Arc::new(patient(&fake));
        let client = Client::new(store.clone()).unwrap();
        let spare = unused_key(&client).unwrap();
        let features = client.block_on(store.probe_features(&spare)).unwrap();
        assert_eq!(features.checksums, if ignores { FeatureSupport::No } else { FeatureSupport::Yes });
    }
}

/// Makes requests of every kind: for objects, listings, versions, locks and the bucket.
fn use_fully(store: S3Store) {
    let store = Arc::new(store.with_timeout(Duration::from_secs(30)));
    let client = Client::new(store.clone()).unwrap();
    let keys = ["packs/ff/a", "packs/ff/b", "packs/ff/c"].map(key);
    keys.iter().for_each(|key| client.create(key, BODY).unwrap());
    client.put(&key("config"), BODY).unwrap();
    assert_eq!(client.get(&keys[0]).unwrap(), BODY);
    assert_eq!(client.get_range(&keys[0], 2..4).unwrap(), "23");
    assert_eq!(client.stat(&keys[0]).unwrap().size, 10);
    assert_eq!(client.list("packs/").unwrap().len(), 3);
    client.delete(&keys[0]).unwrap();
    client.delete_all(&keys[1..]).unwrap();
    assert!(client.deleted_at(&keys[0]).is_some());
    client.block_on(store.probe_features(&unused_key(&client).unwrap())).unwrap();
}

#[test]
fn the_requester_agrees_to_pay_in_every_request_and_every_upload_asks_for_encryption() {
    let (fake, plain) = (Fake::locking(), Fake::locking());
    use_fully(fake.store("&request-payer=true&sse=aws:kms&sse-kms-key=alias/backups"));
    let (log, queries) = (fake.log(), fake.said("?"));
    let mut kinds = BTreeSet::new();
    for (at, line) in log.iter().enumerate() {
        let (method, query) = (line.split(' ').next().unwrap(), queries[at].as_deref().unwrap());
        kinds.extend([method].into_iter().chain(query.split('&')));
        let said = |name| fake.said(name)[at].clone();
        assert_eq!(said("x-amz-request-payer").as_deref(), Some("requester"), "{line}");
        assert!(said("authorization").unwrap().contains("x-amz-request-payer"), "it is signed: {line}");
        // S3 refuses these two in any request but an upload.
        let upload =
            |value: &str| (method == "PUT" && !query.contains("retention")).then(|| value.to_owned());
        assert_eq!(said("x-amz-server-side-encryption"), upload("aws:kms"), "{line}");
        assert_eq!(said("x-amz-server-side-encryption-aws-kms-key-id"), upload("alias/backups"), "{line}");
    }
    for kind in ["GET", "HEAD", "PUT", "POST", "DELETE", "list-type", "versions", "retention", "object-lock"]
    {
        assert!(kinds.contains(kind), "no request of the kind {kind} among {kinds:?}");
    }
    use_fully(plain.store("&request-payer=false"));
    for name in ["x-amz-request-payer", "x-amz-server-side-encryption"] {
        assert!(plain.said(name).iter().all(Option::is_none), "{name}");
    }
}

#[test]
fn every_request_goes_to_the_proxy_of_the_url() {
    let (server, proxy) = (Fake::locking(), Fake::locking());
    let address = |fake: &Fake| fake.url().split_once("http://").unwrap().1.to_owned();
    use_fully(server.store(&format!("&proxy=http://{}", address(&proxy))));
    assert_eq!(server.log(), [""; 0]);
    let hosts: BTreeSet<_> = proxy.said("host").into_iter().collect();
    assert_eq!(hosts, [Some(address(&server))].into());
}

#[test]
fn a_named_checksum_is_the_one_that_is_sent() {
    // The check values of the catalogue of CRCs, in base64.
    for (name, sum) in [("crc32", "y/Q5Jg=="), ("crc32c", "4waSgw=="), ("crc64nvme", "rosUhgp5mIg=")] {
        let fake = Fake::new();
        let store = fake.store(&format!("&checksum={name}"));
        client(store).create(&key("packs/00/a"), Bytes::from("123456789")).unwrap();
        assert_eq!(fake.said(&format!("x-amz-checksum-{name}")), [Some(sum.to_owned())]);
        assert_eq!(fake.said("x-amz-sdk-checksum-algorithm"), [Some(name.to_uppercase())]);
    }
}

#[test]
fn former_options_do_what_they_did() {
    let options = S3Options::parse(
        "bucket?storage-class=STANDARD_IA&storage-class-packs=GLACIER&lock=governance&lock-renew=10d\
         &connect-timeout=500ms&first-byte-timeout=2m&stall-timeout=7s&conditional=time-based&settle=60s",
    )
    .unwrap();
    let classes = ["packs/ff/a", "packs/0f/a", "config"].map(|name| options.storage_class_for(&key(name)));
    assert_eq!(classes, [Some("GLACIER"), Some("STANDARD_IA"), Some("STANDARD_IA")]);
    assert_eq!(options.lock.unwrap().renew_below, Duration::from_secs(10 * 86_400));
    let limits = [options.connect_timeout.unwrap(), options.response_timeout(), options.transfer_timeout()];
    assert_eq!(limits, [500, 120_000, 7000].map(Duration::from_millis));
}
