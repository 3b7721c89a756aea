//! Configures a client's source of instance credentials: those of the machine, container or pod.

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};

/// Where a machine asks for its own identity: link-local addresses, their counterpart in AWS's IPv6 networks, and
/// Google's name for one. A proxy cannot reach them, or would get its own identity.
pub(super) const LOCAL_HOSTS: &str = "169.254.0.0/16,fe80::/10,fd00:ec2::/64,metadata.google.internal";

/// Returns the value of an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Reads the environment of this process. An empty variable counts as unset.
pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Passes on the variables of IRSA, ECS and Pod Identity. The builder must have its region.
pub(super) fn s3(mut builder: AmazonS3Builder, environment: Environment<'_>) -> AmazonS3Builder {
    use AmazonS3ConfigKey as Key;
    // The client would send the pod's token to `amazonaws.com`, which is another cloud.
    if let Some(region) = builder.get_config_value(&Key::Region).filter(|region| region.starts_with("cn-")) {
        builder = builder.with_config(Key::StsEndpoint, format!("https://sts.{region}.amazonaws.com.cn"));
    }
    let given = [
        ("AWS_WEB_IDENTITY_TOKEN_FILE", Key::WebIdentityTokenFile),
        ("AWS_ROLE_ARN", Key::RoleArn),
        ("AWS_ROLE_SESSION_NAME", Key::RoleSessionName),
        ("AWS_ENDPOINT_URL_STS", Key::StsEndpoint),
        ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", Key::ContainerCredentialsRelativeUri),
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", Key::ContainerCredentialsFullUri),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", Key::ContainerAuthorizationTokenFile),
    ];
    for (name, key) in given {
        if let Some(value) = environment(name) {
            builder = builder.with_config(key, value);
        }
    }
    builder
}

/// Passes on the variables of Azure's managed and workload identities.
pub(super) fn azure(
    mut builder: MicrosoftAzureBuilder,
    environment: Environment<'_>,
) -> MicrosoftAzureBuilder {
    let given = [
        ("AZURE_CLIENT_ID", AzureConfigKey::ClientId),
        ("AZURE_TENANT_ID", AzureConfigKey::AuthorityId),
        ("AZURE_FEDERATED_TOKEN_FILE", AzureConfigKey::FederatedTokenFile),
    ];
    for (name, key) in given {
        if let Some(value) = environment(name) {
            builder = builder.with_config(key, value);
        }
    }
    match environment("AZURE_AUTHORITY_HOST") {
        // AKS ends the URL with a slash, and the client appends another.
        Some(url) => builder.with_authority_host(url.trim_end_matches('/')),
        None => builder,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn only(name: &'static str, value: &'static str) -> impl Fn(&str) -> Option<String> {
        move |asked| (asked == name).then(|| value.to_owned())
    }

    #[test]
    fn aws_token_goes_to_cloud_of_region() {
        let endpoint = |region: &str, name| {
            let builder = s3(AmazonS3Builder::new().with_region(region), &only(name, "https://sts.example"));
            builder.get_config_value(&AmazonS3ConfigKey::StsEndpoint)
        };
        assert_eq!(endpoint("eu-central-1", "OTHER"), None);
        assert_eq!(
            endpoint("cn-north-1", "OTHER").as_deref(),
            Some("https://sts.cn-north-1.amazonaws.com.cn")
        );
        assert_eq!(endpoint("cn-north-1", "AWS_ENDPOINT_URL_STS").as_deref(), Some("https://sts.example"));
    }

    #[test]
    fn azure_token_goes_to_named_authority() {
        let builder =
            azure(MicrosoftAzureBuilder::new(), &only("AZURE_AUTHORITY_HOST", "https://login.example/"));
        let authority = builder.get_config_value(&AzureConfigKey::AuthorityHost);
        assert_eq!(authority.as_deref(), Some("https://login.example"));
    }
}
