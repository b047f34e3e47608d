/** The entry point of the frozen server. It implements `FrozenServer` in `format-1/contract.ts`. */
import { isJournal, withPriority } from '../base/log/system-journald.ts';
import { readProxyConfig, setProxy } from '../base/net/system-proxy-settings.ts';
import { setJobUsers } from '../base/process/system-job-users.ts';
import { silentLog } from '../base/telemetry.ts';
import type { ServerSettings } from '../cli/settings/read-settings.ts';
import { settingsFor } from '../cli/settings/table.ts';
import { deferEarlySighup, type LoadedConfig } from '../cli/startup/config-reload.ts';
import { mint } from '../cli/startup/node-parts.ts';
import { pipedFiles } from '../cli/startup/secrets.ts';
import { loadSettings } from '../cli/startup/setting-options.ts';
import type { HandOver, Host, Recovered, RecoverOptions, SettingSources } from '../format-1/contract.ts';
import { startWorkerEarly } from '../node/consensus-prestart.ts';
import { KNOWN_LEVEL } from '../scheduler/state/model/feature-level.ts';

const STDOUT = 1;

export async function run(host: Host): Promise<HandOver | null> {
  const { version, hasSample } = host;
  deferEarlySighup(host.hadSighup());
  for (const [path, bytes] of host.pipedFiles) pipedFiles.set(path, bytes);
  const loaded = await loadKnownSettings(host, host.sources);
  pipedFiles.clear();
  const reload = async () => loadKnownSettings(host, await host.reload());
  const { settings } = loaded;
  setProxy(readProxyConfig(settings, process.env));
  setJobUsers(host.jobUsers);
  if (settings.threads > 1) startWorkerEarly();
  const formatSwitch = new (await import('./format-switch.ts')).FormatSwitch(host);
  if (host.command === 'dev') {
    const [{ startDevNode }, { describeStart, ownCommand, putSampleJob }] = await Promise.all([
      import('../cli/startup/dev-node.ts'),
      import('../cli/startup/dev-banner.ts'),
    ]);
    const node = await startDevNode(
      loaded,
      version,
      reload,
      async (ask) => {
        if (hasSample) await putSampleJob(ask, loaded.secrets.apiToken);
      },
      formatSwitch,
    );
    if (await formatSwitch.isServing) printBanner(describeStart(settings, node, hasSample, ownCommand()));
    await node.ended;
    return formatSwitch.result;
  }
  const [{ startServerNode }, { describeSearch, describeUp }] = await Promise.all([
    import('../cli/startup/server-node.ts'),
    import('../cli/startup/banners.ts'),
  ]);
  const onFresh = (directory: string): void => {
    if (settings.join.length > 0) printBanner(describeSearch(settings, version, directory));
  };
  const node = await startServerNode(loaded, version, reload, onFresh, formatSwitch);
  if (node === null) return null;
  if (await formatSwitch.isServing) printBanner(describeUp('server', settings, version, node, isJournal(STDOUT)));
  await node.ended;
  return formatSwitch.result;
}

export async function recover({ directory, version, converter }: RecoverOptions): Promise<Recovered | null> {
  const [{ recoverServer }, { openSystemDisk }, { oldState }] = await Promise.all([
    import('../node/recover-server.ts'),
    import('../store/system-disk.ts'),
    import('./old-state.ts'),
  ]);
  const disk = await openSystemDisk(directory);
  try {
    return await recoverServer({
      ...{ disk, log: silentLog, version, knownLevel: KNOWN_LEVEL, nowMs: Date.now(), mint },
      ...(converter && { convert: (storage) => converter.convert(oldState(storage), silentLog) }),
    });
  } finally {
    await disk.close();
  }
}

/** For tests that replay the logs of released builds. */
export async function loadStateMachine() {
  const [{ apply }, { State }, { decodeCommand }] = await Promise.all([
    import('../scheduler/state/apply.ts'),
    import('../scheduler/state/core/state.ts'),
    import('../scheduler/state/model/command.ts'),
  ]);
  return { apply, State, decodeCommand };
}

async function loadKnownSettings(
  { command, given }: Host,
  sources: SettingSources,
): Promise<LoadedConfig<ServerSettings>> {
  const known = new Set<string>(settingsFor(command).map(([name]) => name));
  const file = Object.fromEntries(Object.entries(sources.file ?? {}).filter(([name]) => known.has(name)));
  const loaded = await loadSettings<ServerSettings>(command, { ...sources, file });
  const ignored = [...given].filter((name) => !known.has(name));
  const warnings = ignored.map((name) => `--${name} takes effect only when the cluster has switched to data format 2`);
  return { ...loaded, secrets: { ...loaded.secrets, warnings: [...loaded.secrets.warnings, ...warnings] } };
}

/** Ignores write errors such as a full disk or a closed pipe. */
function printBanner(text: string): void {
  process.stdout.on('error', () => {});
  process.stdout.write(isJournal(STDOUT) ? withPriority('info', text) : text);
}
