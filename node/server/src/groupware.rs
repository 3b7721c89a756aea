//! Builds the service for calendars and contacts, and connects it to the mail.

use std::sync::Arc;

use futures::FutureExt;
use sterna_gateway_delivery::deliver::invitations::{HasCalendars, MaySendMeetings};
use sterna_gateway_delivery::inbound::submission::Submission;
use sterna_gateway_delivery::scripts::Notices;
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::dns::Resolver;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{Config, LiveConfig};
use sterna_node_groupware::{
    Error, Groupware, GroupwareConfig, GroupwareServices, Reception, SubmittingMailer,
};
use sterna_storage_types::{Error as StorageError, Live};

use crate::context::NodeContext;

/// Returns the service. It sends no mail before [`connect_mailer`].
pub(crate) fn service(
    config: &LiveConfig,
    stores: &Stores,
    budget: &Budget,
    trace: &Trace,
) -> anyhow::Result<Groupware> {
    let services = GroupwareServices {
        store: stores.groupware(),
        directory: stores.directory.clone(),
        budget: budget.clone(),
    };
    let settings = config.map(|config| GroupwareConfig {
        has_calendars: config.public.has_calendars(),
        list_principals: config.sharing.list_principals,
    });
    // It looks up only TXT records, on which `[outbound]` has no effect.
    let started = config.current();
    let resolver = Some(Resolver::new(&started.dns.dns_config(&started.outbound))?);
    Ok(Groupware::new(services, settings).with_reception(Reception { trace: trace.clone(), resolver }))
}

/// Returns the test by which a delivery finds out whether an account's invitations go into its calendar.
pub(crate) fn has_calendars(groupware: &Groupware) -> HasCalendars {
    let groupware = Arc::new(groupware.clone());
    Arc::new(move |account| {
        let groupware = groupware.clone();
        let failed = |error: Error| StorageError::Unavailable(error.to_string().into());
        async move { groupware.takes_invitations(account).await.map_err(failed) }.boxed()
    })
}

/// Returns the test by which the submission finds out whether a user may send meetings on behalf of a person.
pub(crate) fn may_send_meetings(groupware: &Groupware) -> MaySendMeetings {
    let groupware = Arc::new(groupware.clone());
    Arc::new(move |user, person, mail| {
        let groupware = groupware.clone();
        let failed = |error: Error| StorageError::Unavailable(error.to_string().into());
        async move { groupware.may_send_meetings(user, person, &mail).await.map_err(failed) }.boxed()
    })
}

/// Lets the service send its mail through submission. Clones that were made before send none.
pub(crate) fn connect_mailer(config: &Config, context: &mut NodeContext, submission: Live<Submission>) {
    let mailer = SubmittingMailer { submission, budget: context.budget.clone() };
    let notices =
        Notices::new(context.stores.directory.clone(), context.deliverer.clone(), config.host_name());
    context.groupware = context.groupware.clone().with_mailer(Arc::new(mailer)).with_notices(notices);
}
