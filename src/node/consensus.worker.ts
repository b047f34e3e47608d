/** Entry point of the thread that runs Raft, the state machine and the scheduler; see `consensus-thread.ts`. */

import { serveThread } from '../actors/thread-entry.ts';
import type { BackendMessage } from '../api/state/change-feed.ts';
import { logHelperFailures, queueLookups } from '../base/dns/system-resolver.ts';
import { createPinoLog, type LogLevel, setLogLevel } from '../base/log/pino-log.ts';
import { createPromMetrics } from '../base/metrics/prom-metrics.ts';
import { HeapGrowth } from '../base/process/heap-growth.ts';
import { systemHeap } from '../base/process/system-v8.ts';
import { reportLoopDelay, SystemClock } from '../base/system-clock.ts';
import type { NatsSteering } from '../cluster/nats/nats-endpoint.ts';
import { SecretBox } from '../cluster/secret-box.ts';
import { openZones } from '../jobs/schedule/time/system-zones.ts';
import type { Disk } from '../store/disk.ts';
import { openSystemDisk } from '../store/system-disk.ts';
import { startConsensus } from './consensus.ts';
import { THREAD } from './consensus-prestart.ts';
import type { ConsensusThreadConfig, MetricsMessage, ThreadMessage } from './consensus-thread.ts';
import { routeFrames } from './frame-router.ts';
import { openConsensusTransport } from './nats-connections.ts';

queueLookups();
const metrics = createPromMetrics();
let disk: Disk | undefined;
let moveNats: (steering?: NatsSteering) => void = () => {};
let stopActors: () => Promise<void> = () => Promise.resolve();

serveThread<ConsensusThreadConfig>({
  log: createPinoLog({ level: (process.env['CARILLON_LOG_LEVEL'] ?? 'info') as LogLevel }).with({
    node: process.env['CARILLON_NODE_NAME'],
  }),
  metrics,
  async start({ self, timing, minFreeBytes, directory, nats }, system, link) {
    logHelperFailures(system.log);
    const growth = new HeapGrowth(new SystemClock({ unref: true }), systemHeap);
    const onAppend = (bytes: number): void => growth.onLogWrite(bytes);
    disk = await openSystemDisk(directory, { lock: 'shared', log: system.log, onAppend });
    // Actor names are public: they are values of the `actor` label, and part of StatsD names.
    system.spawn<MetricsMessage, string>({
      name: 'metrics',
      create: () => ({
        receive: (_message, reply) => {
          system.sample();
          reportLoopDelay(metrics, THREAD);
          void metrics.text().then(reply);
        },
      }),
    });
    system.spawn<ThreadMessage>({
      name: 'thread',
      create: () => ({
        receive: (message) => (message.type === 'log-level' ? setLogLevel(message.level) : moveNats(message.steering)),
      }),
    });
    const backend = link.ref<BackendMessage, unknown>('backend');
    const services = {
      ...{ clock: system.clock, log: system.log, metrics },
      onNatsProblem: (purpose: string, problem: string | null) =>
        backend.send({ type: 'nats-problem', purpose, problem }),
    };
    const connections = nats === null ? null : openConsensusTransport(nats, self, services);
    moveNats = (steering) => connections?.move(steering);
    const consensus = await startConsensus({
      self,
      timing,
      minFreeBytes,
      system,
      disk,
      zones: openZones(),
      transport: connections?.transport ?? null,
      executor: link.ref('executor'),
      backend,
      secretBox: nats?.hearsAgents && new SecretBox([nats.key, ...(nats.otherKey ? [nats.otherKey] : [])]),
      messenger: link.ref('messenger'),
    });
    if (connections !== null) routeFrames(connections.transport, { consensus, work: null }, system);
    stopActors = async () => {
      system.stopAll();
      await consensus.stop();
      await connections?.close();
    };
  },
  async stop() {
    // Stop the actors first, so that none writes to a storage that is closing.
    await stopActors();
    await disk?.close();
  },
});
