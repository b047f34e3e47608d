/** The `carillon doctor` checks of whether a cluster survives the loss of any one machine. */
import assert from 'node:assert/strict';
import type { Facts } from '../../../src/api/doctor/facts.ts';
import { SURVIVAL_RULES } from '../../../src/api/doctor/survival-rules.ts';
import { test } from '../../helpers/slow.ts';
import { factsOf, formatResults, jobOf, LINKS } from './cluster-facts.ts';

const DOWN = { isAlive: false, isSilent: true, voter: { alive: false } } as const;
const SHARED_MACHINE = { report: { machine: 'shared' } };
const FIVE_SERVERS = { s4: {}, s5: {} };
const SINGLE_SERVER = { s2: null, s3: null };
const WORKER = { isWorker: true, isSilent: true, executors: ['worker mail'] } as const;
const WORKER_JOBS = { jobs: [jobOf('mail', { executor: 'worker' }), jobOf('thumbnails', { executor: 'worker' })] };
const externalNats = (count: number) =>
  ({ cluster: { links: { ...LINKS, status: 'external', nats_servers: count } } }) as const;
const BROKEN_LINKS = {
  cluster: {
    links: {
      ...LINKS,
      status: 'broken',
      problems: [
        { from: 's1', to: 's2', cause: 'port', address: '10.0.0.2:6280', detail: 's1 cannot reach s2' },
        { from: 'a1', to: null, cause: 'one-server', address: null, detail: 'a1 knows only s1' },
      ],
      unknown: ['s3', 'a2'],
    },
  },
} as const;

function withoutLinks(facts: Facts): Facts {
  const { links: _, ...cluster } = facts.cluster;
  return { ...facts, cluster };
}

const CASES: readonly (readonly [keyof typeof SURVIVAL_RULES, string, Facts, RegExp])[] = [
  ['quorum', 'passes with three voters', factsOf(), /^ok: 3 of 3 voters are working, and quorum is 2$/],
  ['quorum', 'fails with a single voter', factsOf(SINGLE_SERVER), /^failed: the cluster has 1 voter,/],
  [
    'quorum',
    'does not count a learner as a voter',
    factsOf({ s3: { voter: { role: 'learner' } } }),
    /^failed: .* 2 voters/,
  ],
  ['quorum', 'fails if one of three voters is down', factsOf({ s2: DOWN }), /^failed: 2 of 3 .*: s2$/],
  ['quorum', 'does not count a recovering voter', factsOf({ s3: { voter: { wounded: true } } }), /^failed: .*: s3$/],
  [
    'quorum',
    'fails if one of four voters is down',
    factsOf({ s4: DOWN }),
    /^failed: 3 of 4 voters are working, and quorum is 3/,
  ],
  ['quorum', 'passes if one of five voters is down', factsOf({ ...FIVE_SERVERS, s2: DOWN }), /^ok: 4 of 5/],
  [
    'quorum',
    'fails without a leader',
    factsOf({}, { cluster: { leader: null, issues: ['why not'] } }),
    /^failed: why not$/,
  ],
  ['quorum', 'is inconclusive during a membership change', factsOf({}, { cluster: { settled: false } }), /^unknown/],
  [
    'quorum',
    'is inconclusive if the liveness of a voter is unknown',
    factsOf({ s2: { voter: { alive: null } } }),
    /^unknown/,
  ],
  [
    'machines',
    'passes if each server has its own machine',
    factsOf({ a1: SHARED_MACHINE, s1: SHARED_MACHINE }),
    /^ok: .* on 3 machines$/,
  ],
  [
    'machines',
    'fails if two of three servers share a machine',
    factsOf({ s1: SHARED_MACHINE, s3: SHARED_MACHINE }),
    /^failed: s1, s3 share a machine/,
  ],
  [
    'machines',
    'passes if two of five servers share a machine',
    factsOf({ ...FIVE_SERVERS, s1: SHARED_MACHINE, s3: SHARED_MACHINE }),
    /^ok: .* on 4 machines$/,
  ],
  [
    'machines',
    'fails if two of five servers share a machine and a third is down',
    factsOf({ ...FIVE_SERVERS, s1: SHARED_MACHINE, s3: SHARED_MACHINE, s5: DOWN }),
    /^failed: s1, s3/,
  ],
  ['machines', 'fails with a single server', factsOf(SINGLE_SERVER), /^failed/],
  [
    'machines',
    'is inconclusive if a server sends no report',
    factsOf({ s2: { isSilent: true } }),
    /^unknown: the machine of s2 /,
  ],
  [
    'machines',
    'does not treat servers without a machine ID as sharing a machine',
    factsOf({ s1: { report: { machine: null } }, s2: { report: { machine: null } } }),
    /^unknown: the machine of s1, s2 is not known$/,
  ],
  ['links', 'passes if all connections between servers work', factsOf(), /^ok/],
  [
    'links',
    'lists only the broken connections of servers',
    factsOf({}, BROKEN_LINKS),
    /^failed: s1 cannot reach s2\nunknown: the links of s3 are not known$/,
  ],
  ['links', 'is inconclusive if the server tests no connections', withoutLinks(factsOf()), /^unknown/],
  ['links', 'is inconclusive with external NATS', factsOf({}, externalNats(3)), /^unknown/],
  ['agents', 'passes if agents can reach a second server', factsOf(), /^ok/],
  [
    'agents',
    'lists only the broken connections of agents',
    factsOf({}, BROKEN_LINKS),
    /^failed: a1 knows only s1\nunknown: the links of a2 are not known$/,
  ],
  [
    'agents',
    'allows for omitted connection problems that may affect agents',
    factsOf({}, { cluster: { links: { ...LINKS, omitted: 4 } } }),
    /^unknown: 4 more/,
  ],
  ['agents', 'fails with a single server', factsOf(SINGLE_SERVER), /^failed/],
  [
    'agents',
    'fails with only one external NATS address',
    factsOf({ a1: { report: { natsUrls: 1 } }, a2: { report: { natsUrls: 2 } } }, externalNats(3)),
    /^failed: .* on a1$/,
  ],
  ['nats', 'passes with the bundled NATS', factsOf(), /^ok/],
  ['nats', 'fails with a single external NATS server', factsOf({}, externalNats(1)), /^failed/],
  [
    'nats',
    'passes with two external NATS addresses',
    factsOf({}, externalNats(2)),
    /^ok: 2 addresses .* only one was contacted/,
  ],
  ['nats', 'is inconclusive without a connection report', withoutLinks(factsOf()), /^unknown/],
  ['jobs', 'passes if two machines can run every job', factsOf(), /^ok: every job/],
  [
    'jobs',
    'does not count a server without slots as a fallback',
    factsOf({ a2: null }),
    /^failed: only a1 can run: report$/,
  ],
  ['jobs', 'does not count a drained node as a fallback', factsOf({ a1: { isDrained: true } }), /^failed: only a2 /],
  [
    'jobs',
    'does not count a server that is down as a fallback',
    factsOf({ a2: null, s2: { ...DOWN, slots: 4 } }),
    /^failed: only a1 /,
  ],
  [
    'jobs',
    'does not count a node without the executor as a fallback',
    factsOf({ a1: { executors: ['http'] } }),
    /^failed: only a2 /,
  ],
  [
    'jobs',
    'fails if both eligible nodes share a machine',
    factsOf({ a1: SHARED_MACHINE, a2: SHARED_MACHINE }),
    /^failed: only the machine of a1, a2 /,
  ],
  [
    'jobs',
    'is inconclusive if one of two eligible nodes does not report its machine',
    factsOf({ a2: { isSilent: true } }),
    /^unknown: .* report may share/,
  ],
  [
    'jobs',
    'passes with two known machines, even if a third node sends no report',
    factsOf({ a1: { isSilent: true }, a3: {} }),
    /^ok/,
  ],
  [
    'jobs',
    'counts only nodes that match the tags of a job',
    factsOf(
      { a1: { tags: { role: 'db' } } },
      { jobs: [jobOf('any'), jobOf('dump', { tags: { role: 'db:1' } }), jobOf('lost', { tags: { role: 'web' } })] },
    ),
    /^failed: no live node can run: lost\nfailed: only a1 can run: dump$/,
  ],
  [
    'jobs',
    'counts a worker only for the job that it serves',
    factsOf({ w1: WORKER, w2: WORKER }, WORKER_JOBS),
    /^failed: no live node can run: thumbnails$/,
  ],
  [
    'jobs',
    'fails if a job has only one worker',
    factsOf({ w1: WORKER }, WORKER_JOBS),
    /\nfailed: only w1 can run: mail$/,
  ],
  [
    'jobs',
    'is inconclusive if some jobs were not read',
    factsOf({}, { unreadJobs: 7 }),
    /^unknown: .* 7 were not checked$/,
  ],
];

for (const [check, name, facts, expected] of CASES)
  test(`the ${check} check ${name}`, () => assert.match(formatResults(SURVIVAL_RULES[check](facts)), expected));

test('the findings stay short however many jobs and nodes are affected', { slow: true }, () => {
  const names = Array.from({ length: 300 }, (_, index) => `a${index}`);
  const nodes = Object.fromEntries(names.map((name) => [name, { tags: { host: name } }]));
  const jobs = names.map((name) => jobOf(`on-${name}`, { tags: { host: name } }));

  const results = SURVIVAL_RULES.jobs(factsOf(nodes, { jobs }));

  assert.equal(results.length, 11);
  assert.match(results.at(-1)?.detail ?? '', /^only one machine each can run: on-a10, .* and 280 more$/);
});
