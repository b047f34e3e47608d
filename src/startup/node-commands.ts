/** The commands that start a node: `carillon dev`, `server` and `agent`. */

import { Command } from 'commander';
import { CodedError } from '../base/errors.ts';
import { createPinoLog, logsText } from '../base/log/pino-log.ts';
import { isJournal, withPriority } from '../base/log/system-journald.ts';
import { readProxyConfig, setProxy } from '../base/net/system-proxy-settings.ts';
import { exitWithCode } from '../base/process/system-native-work.ts';
import type { Log } from '../base/telemetry.ts';
import { releaseReserveToStart } from '../store/system-disk-reserve.ts';
import { describeSearch, describeUp } from './banners.ts';
import type { ClusterNode } from './cluster-node.ts';
import { deferEarlySighup, type LoadedConfig } from './config-reload.ts';
import { asDirectoryError, checkJobDirectory, ownershipWarning } from './directories.ts';
import { NODE_EXIT_CODES } from './exit-codes.ts';
import { prepareJobUsers } from './job-users.ts';
import { migrateData } from './migrate-data.ts';
import { phases } from './phases.ts';
import { isNewDirectory, type LocalRequest, putDemoJobs, putSampleJob } from './sample-jobs.ts';
import { addSettingOptions, loadSettings, type NodeOptions } from './setting-options.ts';
import type { NodeCommand } from './settings/definition.ts';
import type { ServerSettings } from './settings/read-settings.ts';
import type { NodeSettings } from './settings/table.ts';

export function devCommand(version: string): Command {
  return nodeCommand(
    'dev',
    'start a single-node cluster; NATS is optional, and nats-server is started if installed',
    'carillon dev --demo\n  carillon dev --data-dir ./data --tag my_role=web',
    async (loaded, load, options) => {
      const hasDemo = options['demo'] === true && isNewDirectory(loaded.settings.dataDir);
      const hasSample = options['sample'] === true || hasDemo;
      await prepareServer(loaded.settings);
      const [{ startDevNode }, { describeStart, ownCommand }] = await Promise.all([
        import('./dev-node.ts'),
        import('./dev-banner.ts'),
      ]);
      const afterHttp = async (ask: LocalRequest): Promise<void> => {
        if (hasSample) await putSampleJob(ask, loaded.secrets.apiToken);
        if (hasDemo) await putDemoJobs(ask, loaded.secrets.apiToken);
      };
      const node = await startDevNode(loaded, version, load, afterHttp);
      printBanner(describeStart(loaded.settings, node, { hasSample, hasDemo }, ownCommand()));
      await node.ended;
    },
  )
    .option('--sample', 'create a sample job that runs every second')
    .option('--demo', 'in a new data directory, create the sample job, a queue and a workflow');
}

export function serverCommand(version: string): Command {
  return nodeCommand(
    'server',
    'start a server, which takes part in consensus, stores the state, serves clients and can run jobs',
    'carillon cluster key carillon.key     # once; copy it to the servers\n' +
      '  carillon server --join s1 --cluster-key-file carillon.key   # on each',
    async (loaded, load) => {
      const { settings } = loaded;
      await prepareServer(settings);
      const { startServerNode } = await import('./server-node.ts');
      const onFresh = (directory: string): void => {
        if (settings.join.length > 0) printBanner(describeSearch(settings, version, directory));
      };
      await runUntilStopped('server', settings, version, await startServerNode(loaded, version, load, onFresh));
    },
  );
}

export function agentCommand(version: string): Command {
  return nodeCommand(
    'agent',
    'start an agent, which runs the jobs that the servers assign to it',
    'carillon join-token create --tag my_role=web       # as an admin\n' +
      '  carillon agent --join s1 --join-token TOKEN        # on the new machine',
    async (loaded, load) => {
      const { startAgentNode } = await import('./agent-node.ts');
      await runUntilStopped('agent', loaded.settings, version, await startAgentNode(loaded, version, load));
    },
  );
}

/** The first steps of `dev` and `server`, before their code is loaded. */
async function prepareServer(settings: ServerSettings): Promise<void> {
  const { threads, logLevel, heldLevel } = settings;
  if (heldLevel !== null)
    startupLog(logLevel).info(`hold-feature-level is set: the feature level will not be raised above ${heldLevel}`);
  await migrateData(settings, startupLog(logLevel));
  if (threads > 1) (await import('../node/consensus-prestart.ts')).startWorkerEarly();
}

function nodeCommand(
  kind: NodeCommand,
  description: string,
  examples: string,
  start: (
    loaded: LoadedConfig<ServerSettings>,
    load: () => Promise<LoadedConfig<ServerSettings>>,
    options: NodeOptions,
  ) => Promise<void>,
): Command {
  const command = new Command(kind)
    .description(description)
    .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : NODE_EXIT_CODES.settings));
  return addSettingOptions(command, kind)
    .addHelpText('after', `\nExamples:\n  ${examples}`)
    .action(async (options: NodeOptions) => {
      deferEarlySighup();
      let dataDir = '';
      try {
        const load = () => loadSettings<ServerSettings>(kind, options);
        phases.starting('its settings and secret files');
        const loaded = await load();
        setProxy(readProxyConfig(loaded.settings, process.env));
        exportLogSettings(loaded.settings);
        phases.log = startupLog(loaded.settings.logLevel);
        phases.starting('the check of its directories and job users');
        checkJobDirectory(loaded.settings.jobDir);
        await prepareJobUsers(loaded.settings, (message) => startupLog(loaded.settings.logLevel).warn(message));
        dataDir = loaded.settings.dataDir;
        const warning = ownershipWarning(dataDir);
        if (warning !== undefined) startupLog(loaded.settings.logLevel).warn(warning);
        if (dataDir !== '') await releaseReserveToStart(dataDir, startupLog(loaded.settings.logLevel));
        phases.starting('its code to load');
        await start(loaded, load, options);
        phases.stopping('its last connections and timers to close');
      } catch (thrown) {
        const error = asDirectoryError(thrown, dataDir);
        if (!(error instanceof CodedError)) throw error;
        reportStartFailure(kind, error);
        exitWithCode(NODE_EXIT_CODES[error.code] ?? 1);
      }
    });
}

/** Prints plain text on a terminal, for `dev` and for invalid settings, and otherwise a structured log line. */
function reportStartFailure(kind: NodeCommand, { code, message }: CodedError): void {
  if (kind !== 'dev' && code !== 'settings' && !logsText())
    return startupLog('error').error(`the ${kind} failed to start: ${message}`, { code });
  const text = `carillon ${kind}: ${message}\n`;
  process.stderr.write(isJournal(STDERR) ? withPriority('error', text) : text);
}

function startupLog(level: NodeSettings['logLevel']): Log {
  return createPinoLog({ level }).with({ node: process.env['CARILLON_NODE_NAME'] });
}

const STDOUT = 1;
const STDERR = 2;

/** Other threads configure their loggers from these variables. */
function exportLogSettings({ logLevel, logFormat, nodeName }: NodeSettings): void {
  process.env['CARILLON_LOG_FORMAT'] = logFormat;
  process.env['CARILLON_LOG_LEVEL'] = logLevel;
  process.env['CARILLON_NODE_NAME'] = nodeName;
}

async function runUntilStopped(
  kind: 'server' | 'agent',
  settings: NodeSettings,
  version: string,
  node: ClusterNode | null,
): Promise<void> {
  if (node === null) return;
  printBanner(describeUp(kind, settings, version, node, isJournal(STDOUT)));
  await node.ended;
}

/** Prints a start-up banner, ignoring write errors such as a full disk or a closed pipe. */
export function printBanner(text: string): void {
  // An unhandled asynchronous write error would crash the node.
  process.stdout.on('error', () => {});
  process.stdout.write(isJournal(STDOUT) ? withPriority('info', text) : text);
}
