//! Finds buckets at different services that use the same credentials. That happens easily, because all sections
//! read the environment by default, and none takes its endpoint from another.

use sterna_storage_bodies::{BucketConfig, BucketKind, Credentials};
use url::Url;

use super::backup::BackupLocation;
use super::bodies::BodiesSection;
use super::settings::Config;

/// Returns a warning for each such pair. It is no error, because one service can have several names.
pub(super) fn warnings(config: &Config) -> Vec<String> {
    let mut buckets = Vec::new();
    buckets.extend(config.bodies.bucket().map(|bucket| ("bodies", bucket)));
    let standby = config.standby.bodies.as_ref().and_then(BodiesSection::bucket);
    buckets.extend(standby.map(|bucket| ("standby.bodies", bucket)));
    if let Some(BackupLocation::Bucket(bucket)) = config.backup.location() {
        buckets.push(("backup", *bucket));
    }
    let mut warnings = Vec::new();
    for (place, (section, bucket)) in buckets.iter().enumerate() {
        for (first, other) in &buckets[..place] {
            let host = own_host(bucket);
            let is_shared = bucket.kind == other.kind && bucket.credentials == other.credentials;
            let is_at_issuer = bucket.credentials == Credentials::Instance && host.is_none();
            if is_shared && !is_at_issuer && host != own_host(other) {
                warnings.push(format!(
                    "[{section}] sends the credentials of [{first}] to another service ({}): correct \
                     {section}.endpoint, or give it a credentials_file of its own",
                    host.as_deref().unwrap_or("the cloud provider")
                ));
            }
        }
    }
    warnings
}

/// Returns the host of the endpoint, unless it is the cloud provider's.
fn own_host(bucket: &BucketConfig) -> Option<String> {
    let provider = match bucket.kind {
        BucketKind::S3 => ".amazonaws.com",
        BucketKind::Gcs => ".googleapis.com",
        BucketKind::Azure => ".core.windows.net",
    };
    let url = Url::parse(bucket.endpoint.as_deref()?).ok()?;
    url.host_str().filter(|host| !host.ends_with(provider)).map(str::to_owned)
}
