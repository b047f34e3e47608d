/** Rolling upgrades from data format 1, rollbacks and new servers. `runScenario` supplies the load and the shared checks. */
import assert from 'node:assert/strict';
import { rm, statfs, writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { TinyDisk } from '../chaos/cluster/tiny-disk.ts';
import { SERVERS } from '../helpers/cluster.ts';
import { carillon } from '../helpers/dev-node.ts';
import { checkStaysInFormat1, runScenario, type Scenario, untilFormat } from '../helpers/format-upgrade/scenario.ts';

/** The defaults of a queue's `lease` and of `--min-free-mib`. */
const LEASE_SECONDS = 30;
const MIN_FREE_BYTES = 100 * 2 ** 20;

const SCENARIOS: readonly Scenario[] = [
  {
    title:
      'when the leader is upgraded first, attempts keep running beyond their lease time after the format conversion',
    async steps({ cluster, load, attempts }) {
      await cluster.makeLeader('s1');
      await cluster.rollingRestart(['s1', 's2']);
      await attempts.start(['s1', 's2']);
      await cluster.rollingRestart(['s3']);
      await untilFormat(cluster, 2);
      await load.untilProgress(LEASE_SECONDS);
    },
  },
  {
    title: 'a rolling upgrade completes with the leader upgraded last and clients connected over NATS',
    transport: 'nats',
    async steps({ cluster, attempts }) {
      for (const name of SERVERS) {
        if (name === 's3') await attempts.start(['s1', 's2']);
        await cluster.makeLeader('s3');
        await cluster.rollingRestart([name]);
      }
    },
  },
  {
    title: 'a cluster with built-in NATS, encryption and an agent identity is upgraded',
    nats: 'built-in',
    async steps({ cluster, attempts }) {
      await cluster.rollingRestart(['s1', 's2']);
      await attempts.start(['s1', 's2']);
      await cluster.rollingRestart(['s3']);
    },
  },
  {
    title: 'a server can be rolled back before the format conversion, which then waits until it is upgraded again',
    async steps({ cluster, load, attempts }) {
      await cluster.rollingRestart(['s1', 's2']);
      await cluster.makeLeader('s2');
      await load.untilProgress();
      await cluster.rollingRestart(['s2'], 'released');
      await cluster.rollingRestart(['s3']);
      await attempts.start(['s1', 's3']);
      await cluster.makeLeader('s1');
      await checkStaysInFormat1({ cluster, load });
      await cluster.rollingRestart(['s2']);
    },
  },
  {
    title: 'with format conversion disabled, an upgraded cluster keeps the old format and can be rolled back',
    format: 1,
    async steps({ cluster, load, attempts }) {
      await attempts.start([]);
      await cluster.rollingRestart(SERVERS, 'switch-off');
      await checkStaysInFormat1({ cluster, load });
      await cluster.rollingRestart(SERVERS, 'released');
    },
  },
  {
    title: 'new servers can join both a mixed-version cluster and a cluster that has converted to the new format',
    async steps({ cluster, attempts }) {
      await cluster.rollingRestart(['s1']);
      await cluster.add('s4');
      await untilFormat(cluster, 1);
      await attempts.start(['s1', 's4']);
      await cluster.rollingRestart(['s2', 's3']);
      await untilFormat(cluster, 2);
      await cluster.add('s5');
      await cluster.makeLeader('s5');
    },
  },
  {
    title: 'a server without disk space keeps the cluster on the old format until space is freed',
    async prepare(cluster, t) {
      const disk = await TinyDisk.mount(cluster.path('s2'), '256m');
      t.after(() => disk.unmount());
    },
    async steps({ cluster, load, attempts }) {
      await cluster.rollingRestart(['s1', 's2']);
      await attempts.start(['s1', 's2']);
      const filler = cluster.path('s2', 'filler');
      const { bavail, bsize } = await statfs(cluster.path('s2'));
      await writeFile(filler, Buffer.alloc(bavail * bsize - MIN_FREE_BYTES));
      await cluster.untilLogged('s2', 'cannot convert to data format 2');
      await cluster.rollingRestart(['s3']);
      await checkStaysInFormat1({ cluster, load });
      const health = await carillon(['health'], {
        CARILLON_URL: cluster.node('s2').url,
        CARILLON_TOKEN: cluster.token,
      });
      assert.equal(health.code, 0, health.error);
      assert.match(health.error, /warning: .*cannot convert to data format 2/);
      await rm(filler);
    },
  },
];

for (const scenario of SCENARIOS) test(scenario.title, (t) => runScenario(scenario, t));
