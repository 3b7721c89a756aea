//! The steps of a promotion that need the Raft groups closed.

use anyhow::Context;
use sterna_node_config::Config;
use sterna_storage_raft::ReplicaFolder;
use sterna_storage_raft::cluster::{NodeAddress, RegionName, Succession};
use sterna_storage_raft::membership::promotion::log_end;
use sterna_storage_types::boxed;

use crate::copies::standby::{copy_bucket_owner, has_unused_copy};
use crate::files::ClusterFolder;
use crate::groups::{CONFIG_GROUP, MAIL_GROUP, group_config};
use crate::placement::Restart;
use crate::recovery::{folder_of_node, has_own_bodies, keep_only};
use crate::region_files::{Plan, Promotion, Stage};

/// Takes the next step of a promotion, if one is under way. Must be called before the cluster node starts. Fails
/// with [`Restart`] if the configuration must be read again.
#[boxed]
pub async fn continue_promotion(config: &Config) -> anyhow::Result<()> {
    let Some(mut promotion) = ClusterFolder::below(&config.server.data).promotion()? else { return Ok(()) };
    let (folder, credentials) = folder_of_node(config)?;
    let groups =
        [CONFIG_GROUP, MAIL_GROUP].map(|name| group_config(config, name, credentials.facts.identity.node));
    let follows_bodies = |plan: &Plan| plan.to.bucket.is_some() && config.standby.bodies.is_some();
    let must_swap = promotion.plan().is_some_and(follows_bodies)
        && config.standby.is_promoted != promotion.uses_standby_bodies;
    promotion.stage = match promotion.stage {
        Stage::Joined => {
            groups.iter().try_for_each(|group| ReplicaFolder::of(group).resume())?;
            Stage::Frozen([log_end(&groups[0]).await?, log_end(&groups[1]).await?])
        }
        Stage::Decided(_) if must_swap => {
            folder.set_promoted(promotion.uses_standby_bodies)?;
            return Err(Restart("the bodies are in the other bucket").into());
        }
        Stage::Decided(plan) => {
            keep_only(&folder, |node| plan.members.contains(&node.0))?;
            for (group, planned) in groups.iter().zip(&plan.groups) {
                planned
                    .apply(group)
                    .await
                    .with_context(|| format!("promoting the Raft group {}", group.name))?;
            }
            save_primary(&folder, &plan.to.region)?;
            Stage::Applied(plan)
        }
        Stage::Frozen(_) | Stage::Applied(_) | Stage::Finished(_) => return Ok(()),
    };
    Ok(folder.save_promotion(&promotion)?)
}

/// Records that a command has made this stopped standby the only node of its cluster. Returns whether the bodies
/// are in the standby's own bucket from now on. May be repeated.
pub fn record_promotion(config: &Config, former_voters: Vec<NodeAddress>) -> anyhow::Result<bool> {
    let (folder, credentials) = folder_of_node(config)?;
    let identity = credentials.facts.identity;
    let region = config.cluster.region.clone().context("cluster.region is not set")?;
    if !config.has_raft_region() {
        let has_second = config.standby.bodies.is_some();
        folder.set_promoted(has_second)?;
        return Ok(has_second);
    }
    let regions = folder.regions()?.unwrap_or_default();
    if folder.members()?.primary_region.as_ref() == Some(&region) && !has_unused_copy(config, &regions) {
        return Ok(config.standby.bodies.is_some());
    }
    let promotion = match folder.promotion()?.filter(|it| matches!(it.stage, Stage::Applied(_))) {
        Some(interrupted) => interrupted,
        None => {
            let to = Succession {
                region: region.clone(),
                voters: config.cluster.address.iter().cloned().collect(),
                former_voters,
                bucket: copy_bucket_owner(config, identity, &regions),
            };
            Promotion {
                epoch: folder.epoch()? + 1,
                coordinator: identity.node.0,
                is_automatic: false,
                uses_standby_bodies: config.standby.is_promoted != has_own_bodies(config)?,
                stage: Stage::Applied(Plan { to, members: [identity.node.0].into(), groups: Vec::new() }),
            }
        }
    };
    folder.save_promotion(&promotion)?;
    folder.set_promoted(promotion.uses_standby_bodies)?;
    save_primary(&folder, &region)?;
    Ok(config.standby.bodies.is_some())
}

/// Makes the next start begin in the primary region. A switch that was under way has ended.
fn save_primary(folder: &ClusterFolder, region: &RegionName) -> anyhow::Result<()> {
    if let Some(mut regions) = folder.regions()? {
        regions.switch = None;
        folder.save_regions(&regions)?;
    }
    let mut members = folder.members()?;
    members.primary_region = Some(region.clone());
    Ok(folder.save_members(&members)?)
}
