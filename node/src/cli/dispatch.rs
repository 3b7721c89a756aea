//! Runs the subcommand that was typed.

use sterna_node_api::client::{Refusal, requests};
use sterna_node_cluster::regions::rejoin::prepare_return;
use sterna_node_config::{Config, LiveConfig, trial};
use sterna_node_server::recovery::mark_restored;
use sterna_node_server::shortened_stores::accept_store;
use sterna_storage_types::Timestamp;

use super::api_client::{base_url, connect};
use super::api_commands::ApiCommands;
use super::command_line::Command;
use super::commands::account::AccountCommand;
use super::commands::backup::BackupCommand;
use super::commands::bodies::BodiesCommand;
use super::commands::check::CheckArgs;
use super::commands::cluster::ClusterCommand;
use super::commands::domain::DomainCommand;
use super::commands::metadata::MetadataCommand;
use super::commands::region::RegionCommand;
use super::commands::sieve::SieveCommand;
use super::commands::{backup, check, cluster, migrate, recovery, salvage, sieve};
use super::config_file::GlobalOptions;
use super::output::{Output, must_finish};
use super::saved_login::SavedLogin;
use super::{help, login, mail_export, node_only, setup};

/// Runs any command except `serve`, `witness`, `demo` and `probe`.
pub async fn run(options: &GlobalOptions, command: Command) -> anyhow::Result<()> {
    if options.not_after.is_some_and(|end| end < Timestamp::now()) {
        anyhow::bail!("the time of --not-after has passed: nothing was done");
    }
    let output = Output { json: options.json };
    match command {
        Command::Version => Ok(help::version(&output)?),
        Command::Completion { shell } => Ok(help::completion(shell, &output)?),
        Command::Setup(arguments) => must_finish(Box::pin(setup::run(options, &arguments)).await),
        Command::Login(arguments) => Box::pin(login::log_in(options, arguments, &output)).await,
        Command::Logout => Box::pin(login::log_out(options, &output)).await,
        Command::Sieve(SieveCommand::Check { file }) => sieve::check(&file, &output),
        // It reads only files, and packages run it during an upgrade, regardless of a saved login.
        Command::Check(CheckArgs { directory: false, .. }) => {
            Box::pin(run_on_node(options, command, output)).await
        }
        _ => {
            let saved = SavedLogin::for_options(options)?;
            let is_https = options.server.as_ref().is_some_and(|url| base_url(url).starts_with("https://"));
            match saved.is_some() || (is_https && options.config.is_none()) {
                true => Box::pin(run_remotely(options, saved, command, output)).await,
                false => Box::pin(run_on_node(options, command, output)).await,
            }
        }
    }
}

/// Runs a command for a server whose configuration and data folder are not known here.
async fn run_remotely(
    options: &GlobalOptions,
    saved: Option<SavedLogin>,
    command: Command,
    output: Output,
) -> anyhow::Result<()> {
    node_only::refuse(&command)?;
    let client = match &saved {
        Some(saved) => saved.client(options)?,
        None => connect(options, &options.configuration()?)?,
    };
    let defaults = LiveConfig::fixed(Config::default());
    match Box::pin(run_on_server(ApiCommands { client, output }, &defaults, command)).await {
        Err(error) if Refusal::is(&error, "forbidden") && saved.as_ref().is_some_and(SavedLogin::is_token) => {
            Err(error.context(
                "refused for your API token. If your role comes from single sign-on, a login to the console renews it",
            ))
        }
        result => result,
    }
}

/// Runs a command with the configuration of this machine.
async fn run_on_node(options: &GlobalOptions, command: Command, output: Output) -> anyhow::Result<()> {
    let live = options.live_configuration()?;
    let config = live.current();
    if config.is_trial && reaches_beyond_trial(&command) {
        anyhow::bail!("this command is not available, because {}", trial::NOTICE);
    }
    match &command {
        Command::Check(arguments) => {
            check::run(options, &config, arguments, &output)?;
            if !arguments.directory {
                return Ok(());
            }
        }
        Command::Cluster(ClusterCommand::Init) => return cluster::init(&config, &output),
        Command::Cluster(ClusterCommand::Join { node, token, authority }) => {
            return cluster::join(&config, node, token, *authority, &output).await;
        }
        Command::Cluster(ClusterCommand::Key { command: None }) => return cluster::key(&config, &output),
        Command::Cluster(ClusterCommand::Recover { accept_loss }) => {
            return recovery::recover(&config, *accept_loss, &output).await;
        }
        Command::Region(RegionCommand::Promote { accept_loss }) => {
            return promote(options, &config, *accept_loss, output).await;
        }
        Command::Region(RegionCommand::Rejoin { node, token, authority }) => {
            prepare_return(&config, node).await?;
            return cluster::join(&config, node, token, *authority, &output).await;
        }
        Command::Migrate(arguments) => return migrate::run(&config, arguments, &output).await,
        Command::Salvage(arguments) => return salvage::run(&config, arguments, &output).await,
        Command::Backup(BackupCommand::Restore(wanted)) if wanted.all => {
            return backup::restore_all(&config, wanted, &output).await;
        }
        Command::Bodies(BodiesCommand::Recover { folder, cluster_key }) => {
            return mail_export::recover(&config, cluster_key.as_deref(), folder, &output).await;
        }
        Command::Restored { store: Some(store), .. } => {
            accept_store(&config.server.data, store).await?;
            return Ok(output.say(format!("The store {store} continues with what is left of its log."))?);
        }
        Command::Restored { store: None, skip_erasures } => {
            if mark_restored(&config, *skip_erasures).await? {
                output.say(
                    "The log has lost its end. All mail, accounts and settings that were stored after that point \
                     are lost, which may be nearly all. A backup may have more.",
                )?;
            }
            return Ok(output.say("The next start skips all ids that may have been used since the backup.")?);
        }
        _ => {}
    }
    Box::pin(run_on_server(ApiCommands { client: connect(options, &config)?, output }, &live, command)).await
}

/// Returns whether a command itself changes other machines or buckets, and not through the server.
fn reaches_beyond_trial(command: &Command) -> bool {
    matches!(
        command,
        Command::Cluster(ClusterCommand::Init | ClusterCommand::Join { .. } | ClusterCommand::Recover { .. })
            | Command::Domain(DomainCommand::Publish(_))
            | Command::Region(_)
            | Command::Migrate(_)
    )
}

/// Promotes through the server if it runs, and otherwise in its data folder.
async fn promote(
    options: &GlobalOptions,
    config: &Config,
    is_accepted: bool,
    output: Output,
) -> anyhow::Result<()> {
    let asked = async {
        let client = connect(options, config)?;
        let status = client.send(&requests::region()).await?;
        anyhow::Ok((client, status))
    };
    match asked.await {
        Ok((client, status)) => ApiCommands { client, output }.region_promote(status, is_accepted).await,
        // A server that is named in this way is on another machine.
        Err(error) if options.server.is_some() && config.cluster.region.is_none() => Err(error),
        Err(_) => recovery::promote(config, is_accepted, &output).await,
    }
}

/// Runs a command through the admin API.
async fn run_on_server(commands: ApiCommands, config: &LiveConfig, command: Command) -> anyhow::Result<()> {
    if matches!(
        command,
        Command::Doctor(_)
            | Command::Account(AccountCommand::Import(_))
            | Command::Region(RegionCommand::Drill { .. })
    ) {
        commands.add_cluster_values(config, matches!(command, Command::Doctor(_))).await?;
    }
    let is_endangered = commands.endangers_administrator(&command).await;
    let result = send_to_server(&commands, &config.current(), command).await;
    if is_endangered {
        commands.warn_without_administrator().await?;
    }
    result
}

async fn send_to_server(commands: &ApiCommands, config: &Config, command: Command) -> anyhow::Result<()> {
    match command {
        Command::Cluster(command) => commands.cluster(command).await,
        Command::Doctor(given) => commands.doctor(config, given).await,
        Command::Domain(command) => commands.domain(config, command).await,
        Command::Account(command) => commands.account(config, command).await,
        Command::Alias(command) => commands.alias(command).await,
        Command::Group(command) => commands.group(command).await,
        Command::Calendar(command) => commands.calendar(command).await,
        Command::Import(command) => must_finish(commands.import_mail(command).await),
        Command::Apply(arguments) if arguments.dry_run => commands.apply(arguments).await,
        Command::Apply(arguments) => must_finish(commands.apply(arguments).await),
        Command::Export { account: Some(account), path: Some(path), deleted, .. } => {
            must_finish(mail_export::run(&commands.client, &commands.output, &account, &path, deleted).await)
        }
        Command::Export { .. } => commands.export_directory().await,
        Command::Sieve(command) => commands.sieve(command).await,
        Command::Queue(command) => commands.queue(command).await,
        Command::Report(command) => commands.report(command).await,
        Command::Audit(wanted) => commands.audit(wanted).await,
        Command::Statistics(wanted) => commands.statistics(wanted).await,
        Command::Trace(wanted) => commands.trace(wanted).await,
        Command::Webhook(command) => commands.webhook(command).await,
        Command::Recall(wanted) => commands.recall(wanted).await,
        Command::Quarantine(command) => commands.quarantine(command).await,
        Command::Sync(command) => commands.sync(command).await,
        Command::Backup(command) => commands.backup(command).await,
        Command::Bodies(command) => commands.bodies(command).await,
        Command::Metadata(MetadataCommand::Size) => commands.metadata_size().await,
        Command::Damage(command) => commands.damage(command).await,
        Command::Move(command) => commands.moving(config, command).await,
        Command::Spam(command) => commands.spam(command).await,
        Command::Search(command) => commands.search(command).await,
        Command::Region(RegionCommand::Drill { authority }) => commands.region_drill(config, authority).await,
        Command::Region(command) => commands.region(command).await,
        Command::Config(command) => commands.config(command).await,
        Command::Settings(command) => commands.settings(command).await,
        Command::Resolve { address } => commands.resolve(&address).await,
        Command::Check(_) => commands.check_directory().await,
        // These commands run without the admin API.
        Command::Serve
        | Command::Demo(_)
        | Command::Probe(_)
        | Command::Migrate(_)
        | Command::Salvage(_)
        | Command::Restored { .. } => Ok(()),
        Command::DocumentText
        | Command::WorkbookTable
        | Command::Setup(_)
        | Command::Witness(_)
        | Command::Login(_)
        | Command::Logout
        | Command::Version
        | Command::Completion { .. } => Ok(()),
    }
}
