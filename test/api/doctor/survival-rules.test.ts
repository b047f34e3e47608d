import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Facts } from '../../../src/api/doctor/facts.ts';
import { SURVIVAL_RULES } from '../../../src/api/doctor/survival-rules.ts';
import { factsOf, jobOf, LINKS, linesOf } from './cluster-facts.ts';

const DOWN = { isAlive: false, isSilent: true, voter: { alive: false } } as const;
const SHARED = { report: { machine: 'shared' } };
const FIVE = { s4: {}, s5: {} };
const ALONE = { s2: null, s3: null };
const WORKER = { isWorker: true, isSilent: true, executors: ['worker mail'] } as const;
const MAIL = { jobs: [jobOf('mail', { executor: 'worker' }), jobOf('thumbnails', { executor: 'worker' })] };
const external = (count: number) =>
  ({ cluster: { links: { ...LINKS, status: 'external', nats_servers: count } } }) as const;
const BROKEN = {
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
  ['quorum', 'three voters pass', factsOf(), /^ok: 3 of 3 voters are working, and quorum is 2$/],
  ['quorum', 'one voter fails', factsOf(ALONE), /^failed: the cluster has 1 voter,/],
  ['quorum', 'a learner is no third voter', factsOf({ s3: { voter: { role: 'learner' } } }), /^failed: .* 2 voters/],
  ['quorum', 'one of three down fails', factsOf({ s2: DOWN }), /^failed: 2 of 3 .*: s2$/],
  ['quorum', 'a recovering voter does not count', factsOf({ s3: { voter: { wounded: true } } }), /^failed: .*: s3$/],
  ['quorum', 'one of four down fails', factsOf({ s4: DOWN }), /^failed: 3 of 4 voters are working, and quorum is 3/],
  ['quorum', 'one of five down passes', factsOf({ ...FIVE, s2: DOWN }), /^ok: 4 of 5/],
  ['quorum', 'no leader fails', factsOf({}, { cluster: { leader: null, issues: ['why not'] } }), /^failed: why not$/],
  ['quorum', 'a membership change is unknown', factsOf({}, { cluster: { settled: false } }), /^unknown/],
  ['quorum', 'unreported liveness is unknown', factsOf({ s2: { voter: { alive: null } } }), /^unknown/],
  ['machines', 'separate machines pass', factsOf({ a1: SHARED, s1: SHARED }), /^ok: .* on 3 machines$/],
  ['machines', 'two of three on one fail', factsOf({ s1: SHARED, s3: SHARED }), /^failed: s1, s3 share a machine/],
  ['machines', 'two of five on one pass', factsOf({ ...FIVE, s1: SHARED, s3: SHARED }), /^ok: .* on 4 machines$/],
  [
    'machines',
    'two of five on one fail if a third is down',
    factsOf({ ...FIVE, s1: SHARED, s3: SHARED, s5: DOWN }),
    /^failed: s1, s3/,
  ],
  ['machines', 'a single server fails', factsOf(ALONE), /^failed/],
  ['machines', 'an older server is unknown', factsOf({ s2: { isSilent: true } }), /^unknown: the machine of s2 /],
  [
    'machines',
    'systems without an ID do not count as one machine',
    factsOf({ s1: { report: { machine: null } }, s2: { report: { machine: null } } }),
    /^unknown: the machine of s1, s2 is not known$/,
  ],
  ['links', 'working links pass', factsOf(), /^ok/],
  [
    'links',
    'only the links of servers are listed',
    factsOf({}, BROKEN),
    /^failed: s1 cannot reach s2\nunknown: the links of s3 are not known$/,
  ],
  ['links', 'a server that checks none is unknown', withoutLinks(factsOf()), /^unknown/],
  ['links', 'an external NATS is unknown', factsOf({}, external(3)), /^unknown/],
  ['agents', 'agents with a second server pass', factsOf(), /^ok/],
  [
    'agents',
    'only the links of agents are listed',
    factsOf({}, BROKEN),
    /^failed: a1 knows only s1\nunknown: the links of a2 are not known$/,
  ],
  [
    'agents',
    'omitted problems may concern agents',
    factsOf({}, { cluster: { links: { ...LINKS, omitted: 4 } } }),
    /^unknown: 4 more/,
  ],
  ['agents', 'a single server fails', factsOf(ALONE), /^failed/],
  [
    'agents',
    'one external address fails',
    factsOf({ a1: { report: { natsUrls: 1 } }, a2: { report: { natsUrls: 2 } } }, external(3)),
    /^failed: .* on a1$/,
  ],
  ['nats', 'the bundled NATS passes', factsOf(), /^ok/],
  ['nats', 'one external server fails', factsOf({}, external(1)), /^failed/],
  ['nats', 'two external addresses pass', factsOf({}, external(2)), /^ok: 2 addresses .* only one was contacted/],
  ['nats', 'no report is unknown', withoutLinks(factsOf()), /^unknown/],
  ['jobs', 'two machines pass', factsOf(), /^ok: every job/],
  ['jobs', 'servers without slots are no spare', factsOf({ a2: null }), /^failed: only a1 can run: report$/],
  ['jobs', 'a drained node is no spare', factsOf({ a1: { isDrained: true } }), /^failed: only a2 /],
  ['jobs', 'a server that is down is no spare', factsOf({ a2: null, s2: { ...DOWN, slots: 4 } }), /^failed: only a1 /],
  ['jobs', 'a node without the executor is no spare', factsOf({ a1: { executors: ['http'] } }), /^failed: only a2 /],
  [
    'jobs',
    'two nodes on one machine fail',
    factsOf({ a1: SHARED, a2: SHARED }),
    /^failed: only the machine of a1, a2 /,
  ],
  ['jobs', 'an older node may share the machine', factsOf({ a2: { isSilent: true } }), /^unknown: .* report may share/],
  ['jobs', 'an older third node does not matter', factsOf({ a1: { isSilent: true }, a3: {} }), /^ok/],
  [
    'jobs',
    'tags select the nodes',
    factsOf(
      { a1: { tags: { role: 'db' } } },
      { jobs: [jobOf('any'), jobOf('dump', { tags: { role: 'db:1' } }), jobOf('lost', { tags: { role: 'web' } })] },
    ),
    /^failed: no live node can run: lost\nfailed: only a1 can run: dump$/,
  ],
  [
    'jobs',
    'a worker serves only its own job',
    factsOf({ w1: WORKER, w2: WORKER }, MAIL),
    /^failed: no live node can run: thumbnails$/,
  ],
  ['jobs', 'one worker fails', factsOf({ w1: WORKER }, MAIL), /\nfailed: only w1 can run: mail$/],
  ['jobs', 'unread jobs are unknown', factsOf({}, { unreadJobs: 7 }), /^unknown: .* 7 were not checked$/],
];

for (const [check, name, facts, expected] of CASES)
  test(`${check}: ${name}`, () => assert.match(linesOf(SURVIVAL_RULES[check](facts)), expected));

test('the findings stay short however many jobs and nodes are affected', () => {
  const names = Array.from({ length: 300 }, (_, at) => `a${at}`);
  const nodes = Object.fromEntries(names.map((name) => [name, { tags: { host: name } }]));
  const jobs = names.map((name) => jobOf(`on-${name}`, { tags: { host: name } }));

  const results = SURVIVAL_RULES.jobs(factsOf(nodes, { jobs }));

  assert.equal(results.length, 11);
  assert.match(results.at(-1)?.detail ?? '', /^only one machine each can run: on-a10, .* and 280 more$/);
});
