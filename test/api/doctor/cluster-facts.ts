/** Builds the input (`Facts`) of the `carillon doctor` checks: a healthy cluster, with overrides. */
import type { Facts, JobFacts, NodeFacts } from '../../../src/api/doctor/facts.ts';
import type { Result } from '../../../src/api/doctor/findings.ts';
import type { NodeReport, ServerReport } from '../../../src/api/doctor/node-report.ts';

const HOUR_MS = 3_600_000;
export const BACKUPS = { location: 'shared', everyMs: 24 * HOUR_MS, ageMs: 3 * HOUR_MS };
export const LINKS = { status: 'ok', problems: [], omitted: 0, unknown: [] } as const;

export interface NodeChange extends Partial<Omit<NodeFacts, 'reply'>> {
  readonly report?: Partial<NodeReport>;
  readonly server?: Partial<ServerReport>;
  readonly clock?: { readonly aheadMs: number; readonly errorMs: number };
  /** The node sends no report. */
  readonly isSilent?: true;
  readonly voter?: Partial<Facts['cluster']['servers'][number]>;
}

/** Nodes whose names start with `s` are servers. `nodes` changes or adds nodes, and null removes one. */
export function factsOf(
  nodes: Readonly<Record<string, NodeChange | null>> = {},
  { cluster, ...otherFacts }: Partial<Omit<Facts, 'cluster'>> & { readonly cluster?: Partial<Facts['cluster']> } = {},
): Facts {
  const presentNodes = Object.entries<NodeChange | null>({ s1: {}, s2: {}, s3: {}, a1: {}, a2: {}, ...nodes }).flatMap(
    ([name, change]) => (change === null ? [] : [{ name, change }]),
  );
  const servers = presentNodes
    .filter(({ name }) => name.startsWith('s'))
    .map(({ name, change }) => ({
      name,
      node: `id-${name}`,
      role: 'voter' as const,
      alive: true,
      wounded: false,
      ...change.voter,
    }));
  return {
    cluster: { leader: 's1', settled: true, feature_level: 18, servers, links: LINKS, ...cluster },
    knownLevel: 18,
    serverLevels: [],
    nodes: presentNodes.map(({ name, change }) => nodeOf(name, change)),
    jobs: [jobOf('report')],
    unreadJobs: 0,
    hasJobs: true,
    undelivered: 0,
    receiverProblems: [],
    tokens: 2,
    ...otherFacts,
  };
}

function nodeOf(name: string, { report, server, clock, isSilent, voter: _, ...overrides }: NodeChange): NodeFacts {
  const isServer = name.startsWith('s');
  const serverFields = {
    server: { requiresToken: true, syncMs: 2, notifications: 'rules', backups: BACKUPS, ...server },
  };
  const fullReport: NodeReport = {
    machine: `machine-${name}`,
    http: 'tls',
    nats: 'tls',
    natsUrls: 0,
    ...(isServer ? serverFields : {}),
    ...report,
  };
  return {
    ...{ name, node: `id-${name}`, isServer, isWorker: false, isAlive: true, isDrained: false },
    ...{ slots: isServer ? 0 : 4, tags: {}, version: '0.10.0', executors: ['shell'] },
    ...(isSilent ? {} : { reply: { report: fullReport, aheadMs: 3, errorMs: 1, ...clock } }),
    ...overrides,
  };
}

export function jobOf(name: string, change: Partial<JobFacts> = {}): JobFacts {
  return { name, tags: null, executor: 'shell', isQueue: false, hasTimeLimit: true, onFailure: 'notified', ...change };
}

export function formatResults(results: readonly Result[]): string {
  return results.map(({ status, detail }) => `${status}: ${detail}`).join('\n');
}
