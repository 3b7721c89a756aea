//! Builds all services of a node, and binds their ports.

use std::sync::Arc;

use sterna_gateway_delivery::backup_mx::BackupMx;
use sterna_node_admin::http::{ApiState, EarlyApi};
use sterna_node_config::Config;

use super::{http, imap, jmap, managesieve, pop3, smtp};
use crate::api_state::api_state;
use crate::background::spawn_doctor;
use crate::client_admission::ClientAdmission;
use crate::context::NodeContext;
use crate::groupware;
use crate::listeners::{BoundListener, Ports};

/// The services that a node in a backup region starts before it opens its stores.
pub(crate) struct OpenedEarly {
    /// Serves port 25.
    pub(crate) mx: BackupMx,
    /// Serves the port of the admin API, if that port is open.
    pub(crate) api: Option<EarlyApi>,
}

/// Binds all ports that are not open yet, without serving them. Fails if any of these ports cannot be bound.
/// Also gives the calendars of `context` their way to send mail. Returns the ports, and the state of the admin API.
pub(crate) fn bind(
    config: &Config,
    context: &mut NodeContext,
    clients: &Arc<ClientAdmission>,
    early: Option<OpenedEarly>,
) -> anyhow::Result<(Vec<BoundListener>, Arc<ApiState>)> {
    let mut ports = Ports::new(&context.sessions(), clients);
    let submission = smtp::bind(config, context, early.is_none(), &mut ports)?;
    groupware::connect_mailer(config, context, submission.clone());
    let context = &*context;
    pop3::bind(config, context, &mut ports)?;
    let imap = imap::bind(config, context, &mut ports)?;
    managesieve::bind(config, context, &mut ports)?;
    let (backup, early_api) = early.map_or((None, None), |early| (Some(early.mx), early.api));
    let jmap = jmap::build(config, context, &imap, submission);
    let state = api_state(config, context, backup, jmap)?;
    spawn_doctor(context, &state);
    http::bind_public(config, context, &state, &mut ports)?;
    http::bind_admin(config, state.clone(), early_api, &context.drain, &mut ports)?;
    Ok((ports.into_bound(), state))
}
