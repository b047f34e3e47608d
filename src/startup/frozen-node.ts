/** Runs `dev` or `server` on the frozen server, until the node stops or its cluster switches to data format 2. */

import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { setLogLevel } from '../base/log/pino-log.ts';
import { jobUsers } from '../base/process/system-job-users.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';
import type { Converter, HandOver, Host } from '../format-1/contract.ts';
import { SharedExecutors } from '../format-1/shared-executors.ts';
import type { DirectoryConverter } from '../format-1/system-converter.ts';
import { IS_FORMAT_2_ENABLED, withFrozenServer } from '../format-1/system-frozen-server.ts';
import { FORMAT_2_LEVEL } from '../scheduler/state/model/feature-level.ts';
import { hadSighup, type LoadedConfig } from './config-reload.ts';
import { createExecutors, type NodeExecutors } from './node-executors.ts';
import { phases } from './phases.ts';
import { pipedFiles } from './secrets.ts';
import type { ServerSettings } from './settings/read-settings.ts';
import { StopSignals } from './stop-signals.ts';

type Config = LoadedConfig<ServerSettings>;

/** The parts of the frozen server that the current server takes over. */
export interface Predecessor extends HandOver {
  readonly executors: NodeExecutors;
  /** Has been listening since the hand-over began. */
  readonly stop: StopSignals;
}

export interface FrozenNodeOptions extends Pick<Host, 'command' | 'version' | 'hasSample'> {
  readonly loaded: Config;
  readonly load: () => Promise<Config>;
  readonly log: Log;
  /** Loads the current server ahead of the switch, to shorten the pause. */
  readonly preload: () => Promise<unknown>;
}

/** Returns null after a shutdown. Otherwise the directory is now in format 2. */
export async function runFrozenNode(
  options: FrozenNodeOptions,
): Promise<{ readonly loaded: Config; readonly predecessor: Predecessor } | null> {
  const { command, version, hasSample, load, log } = options;
  let { loaded } = options;
  const { settings } = loaded;
  phases.starting('the format 1 server to open its directory and reach the other nodes');
  const isHeld = settings.heldLevel !== null && settings.heldLevel < FORMAT_2_LEVEL;
  const converter = IS_FORMAT_2_ENABLED && !isHeld ? await prepareSwitch(options) : null;
  let executors: NodeExecutors | undefined;
  let stop: StopSignals | undefined;
  const host: Host = {
    ...{ command, version, hasSample, sources: frozenSources(loaded), pipedFiles, hadSighup },
    converter: converter && withPhases(converter),
    // The frozen server would warn that the hold has no effect.
    given: new Set([...settings.given].filter((name) => name !== 'hold-feature-level')),
    jobUsers: jobUsers(),
    async reload() {
      const latest = await load();
      setLogLevel(latest.settings.logLevel);
      loaded = withReloadable(loaded, latest);
      return frozenSources(latest);
    },
    openExecutors(directory) {
      const created = createExecutors(settings, version, log, directory);
      if (converter === null) {
        phases.end();
        return { ...created, detach() {} };
      }
      phases.starting(LOADING);
      const shared = new SharedExecutors(created.executors, new SystemClock({ unref: true }));
      executors = { ...created, executors: shared.forNextServer };
      const detach = (): void => {
        // The frozen server would defer a signal, without a deadline, until its successor is up.
        stop = new StopSignals(settings.drainMs, log);
        phases.starting('the format 1 server to hand over');
        shared.detach();
      };
      return { ...created, executors: shared.forFrozenServer, detach };
    },
  };
  const handOver = await withFrozenServer((server) => server.run(host)).finally(() => converter?.close());
  if (handOver === null) return null;
  assert(converter !== null && executors !== undefined && stop !== undefined);
  phases.starting('the switch to data format 2 to be stored');
  await converter.commit();
  return { loaded, predecessor: { ...handOver, executors, stop } };
}

/** The frozen server has other defaults for these settings. */
function frozenSources({ sources, settings: { encryption, natsRole } }: Config): Config['sources'] {
  return { ...sources, flags: { ...sources.flags, encryption, 'nats-role': natsRole ?? 'none' } };
}

const LOADING = 'the format 1 server to load its log and state';

/** The frozen server reports no phases, but polls the converter as soon as it has started. */
function withPhases(converter: Converter): Converter {
  return {
    whyNotReady() {
      if (phases.current === LOADING) phases.end();
      return converter.whyNotReady();
    },
    prepare: (state, log) => converter.prepare(state, log),
    convert(state, log) {
      phases.starting('the conversion to data format 2');
      return converter.convert(state, log);
    },
  };
}

async function prepareSwitch({ loaded: { settings }, preload }: FrozenNodeOptions): Promise<DirectoryConverter> {
  const [{ DirectoryConverter }] = await Promise.all([import('../format-1/system-converter.ts'), preload()]);
  return new DirectoryConverter(resolve(settings.dataDir), settings.minFreeMib * 2 ** 20);
}

/** Takes over the credentials that a SIGHUP has replaced, so that the switch cannot bring back the old ones. */
function withReloadable(current: Config, { secrets, post, sso }: Config): Config {
  const apiToken = current.secrets.apiToken && (secrets.apiToken ?? current.secrets.apiToken);
  const certificate = current.secrets.certificate && secrets.certificate;
  return {
    ...current,
    secrets: { ...current.secrets, apiToken, ...(certificate && { certificate }) },
    post,
    ...(current.sso && sso && { sso }),
  };
}
