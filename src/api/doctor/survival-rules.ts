/** The rules that decide whether a cluster would survive the loss of any one machine. */
import { pluralize } from '../../base/text/pluralize.ts';
import type { LinkCause } from '../../cluster/discovery/link-report.ts';
import { isCandidate } from '../../jobs/placement/placement.ts';
import { majority } from '../../raft/model/configuration.ts';
import {
  type Facts,
  type JobFacts,
  type NodeFacts,
  reportingNodes,
  START_NODES,
  silentNodes,
  unreadJobs,
} from './facts.ts';
import { about, failed, ok, type Result, unknown, unlessAny } from './findings.ts';

export const SURVIVAL_RULES = {
  quorum: checkQuorum,
  machines: checkMachines,
  links: checkLinks,
  agents: checkAgents,
  nats: checkNats,
  jobs: checkJobs,
};

export const NO_LEADER_ADVICE =
  'Check the process and network of each unreachable server. If most are lost for good, see carillon cluster recover --help.';

function votersOf({ cluster }: Facts) {
  const voters = cluster.servers.filter(({ role }) => role === 'voter');
  const working = voters.filter(({ alive, wounded }) => alive !== false && !wounded);
  return { voters, working, quorum: majority(voters.length) };
}

function checkQuorum(facts: Facts): readonly Result[] {
  const { leader, issues = [], settled } = facts.cluster;
  const { voters, working, quorum } = votersOf(facts);
  if (leader === null) return [failed(issues[0] ?? 'there is no leader', NO_LEADER_ADVICE)];
  if (voters.length < 3) {
    const detail = `the cluster has ${pluralize(voters.length, 'voter')}, and stops if one server is lost`;
    const advice =
      'Start servers on other machines until there are three, and add each with carillon cluster add NAME.';
    return [failed(detail, advice)];
  }
  const count = `${working.length} of ${voters.length} voters are working, and quorum is ${quorum}`;
  if (working.length <= quorum) {
    const advice =
      'Check their processes and network, or let them recover. Replace a lost server with carillon cluster replace NAME.';
    const missing = voters.filter((voter) => !working.includes(voter));
    return about(missing, (names) => failed(`${count}; unreachable or recovering: ${names}`, advice));
  }
  if (!settled || voters.some(({ alive }) => alive === null)) {
    const advice = 'Run carillon doctor again once carillon cluster status shows no change in progress.';
    return [unknown('the servers or their leader are changing', advice)];
  }
  return [ok(count)];
}

function checkMachines(facts: Facts): readonly Result[] {
  const { voters, working, quorum } = votersOf(facts);
  if (voters.length === 1)
    return [failed('the only voter is on one machine', 'Run three servers, each on its own machine.')];
  const machines = new Map(facts.nodes.map((node) => [node.node, machineOf(node)]));
  const located = working.map(({ name, node }) => ({ name, machine: machines.get(node) ?? null }));
  const groups = [...new Set(located.flatMap(({ machine }) => machine ?? []))].map((machine) =>
    located.filter((voter) => voter.machine === machine),
  );
  const move = 'Start a server on another machine, and run carillon cluster replace NAME --with NEW.';
  const problems = [
    ...groups
      .filter(({ length }) => length > 1 && working.length - length < quorum)
      .flatMap((group) =>
        about(group, (names) => failed(`${names} share a machine, whose loss ends the quorum`, move)),
      ),
    ...about(
      located.filter(({ machine }) => machine === null),
      (names) => unknown(`the machine of ${names} is not known`, START_NODES),
    ),
  ];
  return unlessAny(problems, `the ${working.length} working voters run on ${pluralize(groups.length, 'machine')}`);
}

function machineOf({ reply }: NodeFacts): string | null {
  return reply?.report.machine ?? null;
}

export const LINK_ADVICE: Readonly<Record<LinkCause, string>> = {
  port: 'Start that server if it is down. Otherwise open that port in the firewalls of both machines.',
  dns: 'Add that name to DNS or /etc/hosts on all nodes.',
  certificate: "Issue nats-tls-cert for the server's name and for both serverAuth and clientAuth, and trust its CA.",
  route: 'Look for "nats-server:" in the logs of both servers, and check that they have the same cluster and key.',
  'empty-server': 'Start that server with its original data directory, or replace it.',
  'one-server': 'Open the NATS port of all servers to that agent, or fix the name or certificate in the message.',
};

/** The broken and unchecked links that start at servers, or those that start at agents. */
function linkProblems({ cluster: { links }, nodes, cluster }: Facts, isFromServer: boolean): readonly Result[] {
  if (links === undefined) return [unknown('the responding server does not check links', START_NODES)];
  const servers = new Set([...cluster.servers, ...nodes.filter(({ isServer }) => isServer)].map(({ name }) => name));
  const isOwn = (name: string): boolean => servers.has(name) === isFromServer;
  const others = 'Fix the listed links, and run carillon doctor again.';
  return [
    ...links.problems.filter(({ from }) => isOwn(from)).map(({ detail, cause }) => failed(detail, LINK_ADVICE[cause])),
    ...(links.omitted > 0 ? [unknown(`${pluralize(links.omitted, 'more broken link')} not listed`, others)] : []),
    ...about(
      links.unknown.filter(isOwn).map((name) => ({ name })),
      (names) => unknown(`the links of ${names} are not known`, START_NODES),
    ),
  ];
}

function checkLinks(facts: Facts): readonly Result[] {
  const { servers, links } = facts.cluster;
  if (servers.length === 1) return [ok('a single server needs no links')];
  if (links?.status === 'external') {
    const advice = 'Verify that your NATS servers run on separate machines and all connect to each other.';
    return [unknown('Carillon cannot see the routes of an external NATS', `${advice} Then use --skip links.`)];
  }
  return unlessAny(linkProblems(facts, true), 'every server reaches every other one directly');
}

function checkAgents(facts: Facts): readonly Result[] {
  const agents = reportingNodes(facts).filter(({ isServer }) => !isServer);
  const { servers, links } = facts.cluster;
  if (agents.length === 0) return [ok('no agents are running')];
  if (links?.status === 'external') {
    // A running agent learns the other NATS servers, but forgets them when it restarts.
    const single = about(
      agents.filter(({ reply }) => reply?.report.natsUrls === 1),
      (names) => failed(`nats-url has only one address on ${names}`, 'List all NATS servers in nats-url.'),
    );
    return unlessAny([...single, ...silentNodes(agents)], 'every agent has the address of a second NATS server');
  }
  if (servers.length === 1) return [failed('there is no second server for the agents', 'Add two more servers.')];
  return unlessAny(linkProblems(facts, false), 'every agent knows a second server');
}

function checkNats({ cluster: { links, servers } }: Facts): readonly Result[] {
  if (links === undefined) {
    if (servers.length === 1) return [ok('a single server needs no NATS to schedule jobs')];
    return [unknown('the responding server does not report its NATS', START_NODES)];
  }
  if (links.status !== 'external') return [ok('each server runs its own NATS server')];
  const { nats_servers: count = 0 } = links;
  if (count > 1) return [ok(`${count} addresses of the external NATS are known; only one was contacted`)];
  const advice =
    'Run a NATS cluster on three machines and list them all in nats-url, or use --join. If the address is a load balancer for a NATS cluster, use --skip nats.';
  return [failed('only one external NATS server is known, and no job starts without it', advice)];
}

/** Where a job can run: on no node, on one machine, on several, or on several nodes that may share a machine. */
type Spread = { readonly type: 'none' | 'several' | 'unsure' } | { readonly type: 'one'; readonly names: string };

function spreadOf(job: JobFacts, nodes: readonly NodeFacts[]): Spread {
  const candidates: NodeFacts[] = [];
  const machines = new Set<string | null>();
  for (const node of nodes) {
    if (!node.isAlive || node.isDrained || !isCandidate(node, job)) continue;
    candidates.push(node);
    // Carillon cannot tell where workers run, so each counts as a machine.
    machines.add(node.isWorker ? node.node : machineOf(node));
    if (machines.size > (machines.has(null) ? 2 : 1)) return { type: 'several' };
  }
  if (candidates.length === 0) return { type: 'none' };
  if (candidates.length > 1 && machines.has(null)) return { type: 'unsure' };
  const names = candidates.slice(0, 3).map(({ name }) => name);
  return { type: 'one', names: candidates.length === 1 ? names.join() : `the machine of ${names.join(', ')}` };
}

/** More machines than this with jobs of their own share one finding. */
const MACHINES_MAX = 10;

function checkJobs(facts: Facts): readonly Result[] {
  const { jobs, nodes } = facts;
  // Most jobs share their executor and tags.
  const spreads = new Map<string, Spread>();
  const stranded = { none: [] as JobFacts[], unsure: [] as JobFacts[] };
  const pinned = new Map<string, JobFacts[]>();
  for (const job of jobs) {
    const key = JSON.stringify([job.executor, job.tags, job.executor === 'worker' ? job.name : '']);
    const spread = spreads.getOrInsertComputed(key, () => spreadOf(job, nodes));
    if (spread.type === 'one') {
      const place = pinned.has(spread.names) || pinned.size < MACHINES_MAX ? spread.names : 'one machine each';
      pinned.getOrInsert(place, []).push(job);
    } else if (spread.type !== 'several') stranded[spread.type].push(job);
  }
  const start = 'Start a node or worker with matching tags and executor';
  const spare = `${start} on another machine. If these jobs belong to their machine, use --skip jobs.`;
  const problems = [
    ...about(stranded.none, (names) => failed(`no live node can run: ${names}`, `${start}, or disable these jobs.`)),
    ...[...pinned].flatMap(([place, own]) => about(own, (names) => failed(`only ${place} can run: ${names}`, spare))),
    ...about(stranded.unsure, (names) => unknown(`the nodes that can run ${names} may share a machine`, START_NODES)),
    ...unreadJobs(facts),
  ];
  return unlessAny(problems, jobs.length === 0 ? 'no jobs are enabled' : 'every job can run on a second machine');
}
