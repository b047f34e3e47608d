/** Runs the same scenarios against real servers for every client library, each through a driver program. See README.md. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { Cluster } from '../helpers/cluster.ts';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { Barrier } from './barrier.ts';
import { DRIVERS } from './driver-programs.ts';
import { ScenarioContext, type Scenarios } from './scenario-context.ts';
import { APPLICATION_SCENARIOS } from './scenarios/application.ts';
import { BACKPRESSURE_SCENARIOS } from './scenarios/backpressure.ts';
import { CHECKPOINT_SCENARIOS, CRASH_SCENARIOS } from './scenarios/checkpoints.ts';
import { FAKE_SELECTION_SCENARIOS } from './scenarios/fake-selection.ts';
import { HANDLER_SCENARIOS, RUN_OPTION_SCENARIOS } from './scenarios/handler.ts';
import { NETWORK_SCENARIOS } from './scenarios/network.ts';
import { CLUSTER_SCENARIOS, RESTART_SCENARIOS } from './scenarios/outage.ts';
import { POLICY_SCENARIOS } from './scenarios/policies.ts';
import { PRODUCER_SCENARIOS } from './scenarios/producer.ts';
import { QUEUE_METHOD_SCENARIOS } from './scenarios/queue-methods.ts';
import { RECOVERY_SCENARIOS } from './scenarios/recovery.ts';
import { REFUSAL_SCENARIOS } from './scenarios/refusals.ts';
import { REQUEST_STREAM_SCENARIOS } from './scenarios/request-stream.ts';
import { SELECTION_SCENARIOS } from './scenarios/selection.ts';
import { TYPE_SCENARIOS } from './scenarios/types.ts';
import { SLOT_SCENARIOS, WORKER_SCENARIOS } from './scenarios/worker.ts';

interface Setup<Servers> {
  readonly servers: Servers;
  /** The running servers. */
  readonly nodes: () => readonly DevNode[];
  readonly close: () => Promise<unknown>;
}

const scenarioFilter = new RegExp(process.env['CARILLON_SCENARIOS'] ?? '');
const drivers = await Promise.all(
  (process.env['CARILLON_DRIVERS']?.split(',') ?? Object.keys(DRIVERS)).map(async (name) => {
    const build = DRIVERS[name];
    assert.ok(build, `CARILLON_DRIVERS: unknown driver ${name}; allowed: ${Object.keys(DRIVERS).join(', ')}`);
    return { name, program: await build() };
  }),
);
let contextCount = 0;

describe('client libraries', { concurrency: true }, () => {
  suite(
    'on a faulty network',
    { ...CRASH_SCENARIOS, ...NETWORK_SCENARIOS, ...RECOVERY_SCENARIOS, ...REQUEST_STREAM_SCENARIOS },
    4,
    oneNode,
  );
  describe('serially', { concurrency: 1 }, () => {
    suite(
      'on one node',
      {
        ...PRODUCER_SCENARIOS,
        ...BACKPRESSURE_SCENARIOS,
        ...SELECTION_SCENARIOS,
        ...FAKE_SELECTION_SCENARIOS,
        ...QUEUE_METHOD_SCENARIOS,
        ...REFUSAL_SCENARIOS,
        ...HANDLER_SCENARIOS,
        ...RUN_OPTION_SCENARIOS,
        ...WORKER_SCENARIOS,
        ...APPLICATION_SCENARIOS,
        ...TYPE_SCENARIOS,
        ...POLICY_SCENARIOS,
        ...CHECKPOINT_SCENARIOS,
        ...SLOT_SCENARIOS,
      },
      2,
      oneNode,
    );
    suite('on a node that restarts', RESTART_SCENARIOS, 1, restartableNode);
    suite('on three servers', CLUSTER_SCENARIOS, 1, threeServers);
  });
});

function suite<Servers>(
  title: string,
  scenarios: Scenarios<Servers>,
  concurrency: number,
  start: () => Promise<Setup<Servers>>,
): void {
  const entries = Object.entries(scenarios).filter(([name]) => scenarioFilter.test(name));
  if (entries.length === 0) return;
  describe(title, { concurrency }, () => {
    let setup: Setup<Servers>;
    before(async () => {
      setup = await start();
    });
    after(() => setup.close());

    for (const [name, scenario] of entries) {
      describe(name, { concurrency: true }, () => {
        const barrier = new Barrier(drivers.length);
        for (const { name: driver, program } of drivers) {
          test(`${driver}: ${name}`, async () => {
            contextCount += 1;
            const queue = `${driver}-${contextCount}`;
            const context = new ScenarioContext({
              queue,
              program,
              servers: setup.nodes,
              together: (action) => barrier.arrive(action),
            });
            await context.execute(() => scenario(context, setup.servers).finally(() => barrier.leave()));
          });
        }
      });
    }
  });
}

async function oneNode() {
  const node = await startDevNode();
  return { servers: node, nodes: () => [node], close: () => node.stop('SIGKILL') };
}

async function restartableNode() {
  const options = { directory: await temporaryDirectory(), args: ['--http-addr', `127.0.0.1:${await freePort()}`] };
  let node = await startDevNode(options);
  const servers = {
    stop: (signal: NodeJS.Signals) => node.stop(signal),
    async start() {
      node = await startDevNode(options);
    },
  };
  return { servers, nodes: () => [node], close: () => node.stop('SIGKILL') };
}

async function threeServers() {
  const cluster = await Cluster.start({});
  return { servers: cluster, nodes: () => [...cluster.servers.values()], close: () => cluster.close() };
}
