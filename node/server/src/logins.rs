//! Creates the node's authenticator, keeps it in step with the settings, and connects it with the other nodes, so
//! that they share verified passwords. It also judges the owners of join tokens.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_login::{Authenticator, LoginConfig, LoginPeers, SharedLoginCache};
use sterna_gateway_net::Drain;
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::join::admission::TokenOwner;
use sterna_node_cluster::login_calls::LoginCalls;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{Config, LiveConfig};
use sterna_node_operations::webhooks::Owners;
use sterna_storage_types::boxed;

/// Creates the authenticator, and starts its background tasks.
pub(crate) fn authenticator(
    config: &LiveConfig,
    stores: &Stores,
    cluster: Option<&Arc<ClusterNode>>,
    drain: &Drain,
    is_backup: bool,
) -> anyhow::Result<Authenticator> {
    let settings = login_config(&config.current());
    let authenticator = Authenticator::new(stores.directory.clone(), &settings)?;
    if let Some(cluster) = cluster.filter(|_| !is_backup) {
        let peers = Box::new(Peers(cluster.login_calls()));
        let cache = SharedLoginCache::new(peers, stores.cluster_key.clone(), settings.cache_idle);
        authenticator.set_shared_cache(cache.clone());
        cluster.answer_login_calls(Box::new(move |from, request| cache.answer(from, request)));
    }
    if let Some(cluster) = cluster {
        let owners = Owners { directory: stores.directory.clone(), authenticator: authenticator.clone() };
        cluster.registrar().check_owners_with(Box::new(move |TokenOwner { account, ownership, created }| {
            let owners = owners.clone();
            Box::pin(async move {
                Ok(owners.role(account, &ownership, None, created).await?.is_ok_and(|role| role.mail_access))
            })
        }));
    }
    let running = authenticator.clone();
    config.follow(login_config, move |config| {
        let change = running.prepare(&login_config(config))?;
        Ok(Box::new(move || change.apply()))
    });
    drain.spawn(authenticator.clone().follow_scram_keys(drain.clone()));
    if !is_backup {
        drain.spawn_until_shutdown(authenticator.clone().follow_external_users());
        drain.spawn_until_shutdown(authenticator.clone().record_external_domains());
    }
    Ok(authenticator)
}

fn login_config(config: &Config) -> LoginConfig {
    let queue_timeout = Duration::from_secs(config.limits.login_timeout_seconds);
    LoginConfig { queue_timeout, ..config.login.login_config() }
}

struct Peers(LoginCalls);

#[boxed]
impl LoginPeers for Peers {
    fn own(&self) -> u64 {
        self.0.own()
    }

    fn nodes(&self) -> Arc<[u64]> {
        self.0.nodes()
    }

    fn holders(&self) -> Arc<[u64]> {
        self.0.holders()
    }

    async fn call(&self, node: u64, request: Bytes, timeout: Duration) -> Option<Bytes> {
        self.0.call(node, request, timeout).await
    }
}
