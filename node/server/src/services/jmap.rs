//! Builds the JMAP service, which the HTTP ports serve.

use std::sync::Arc;

use sterna_gateway_delivery::inbound::submission::Submission;
use sterna_node_config::Config;
use sterna_node_imap::ImapContext;
use sterna_node_jmap::{JmapConfig, JmapContext, JmapServices};
use sterna_storage_types::Live;

use crate::context::NodeContext;

/// Builds the state of JMAP. It shares IMAP's cache of columns, and its queue for the spam filters.
pub(super) fn build(
    config: &Config,
    context: &NodeContext,
    imap: &ImapContext,
    submission: Live<Submission>,
) -> Arc<JmapContext> {
    let services = JmapServices {
        store: context.stores.mail.clone(),
        bodies: context.stores.bodies.clone(),
        directory: context.stores.directory.clone(),
        groupware: context.groupware.clone(),
        authenticator: context.authenticator.clone(),
        browser_sessions: config.public.webmail.then(|| context.browser_sessions()),
        budget: context.budget.clone(),
        drain: context.drain.clone(),
        trainer: imap.trainer.clone(),
        columns: imap.columns.clone(),
        submission,
        push: context.push.clone(),
    };
    let settings = context.config.map(|config| JmapConfig {
        host_name: config.host_name().to_string(),
        recipients: config.smtp.recipients,
        message_octets: config.smtp.message_octets,
        search_index: config.search.index,
        list_principals: config.sharing.list_principals,
        trusted_networks: config.login.trusted_networks.clone(),
        upload_origins: config.http.upload_origins.clone(),
        cors_origins: config.http.cors_origins.clone(),
    });
    Arc::new(JmapContext::new(services, settings))
}
