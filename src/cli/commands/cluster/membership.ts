/** `carillon cluster status`, and the commands that change Raft membership or leadership. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import type { Cluster, Links } from '../../../api/cluster/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { adviceFor } from '../../../jobs/problems/problems.ts';
import { table } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  definedFields,
  requestAction,
  type Session,
  sessionAction,
} from '../common/session.ts';
import type { Call } from '../common/typed-calls.ts';

type Server = Cluster['servers'][number];

type ChangeCall = Call<'server-add' | 'server-promote' | 'server-replace'>;

interface ChangeFlags extends ClientFlags {
  readonly wait: boolean;
  readonly learner?: boolean;
  readonly with?: string;
}

const POLL_MS = 500;
const START_MS = 20_000;
const WAIT_MS = 10 * 60_000;

export function addServerCommands(cluster: Command): void {
  requestAction(
    cluster
      .command('status')
      .description("show each server's role and replication lag, servers waiting to be added, and broken links"),
    () => ({ operation: 'cluster' }),
    (reply) =>
      describeCluster(answerOf(reply)) +
      describeLinks(answerOf(reply).links) +
      describeRefusal(answerOf(reply)) +
      describeProblems(answerOf(reply).problems),
  );
  addMembershipChange(
    cluster
      .command('add')
      .argument('<server>', 'name of a running server that is waiting to join')
      .description('add a server to the cluster; it becomes a voter once it has caught up')
      .option('--learner', 'add it as a non-voting learner, until it is promoted'),
    ({ learner }, name) => ({
      operation: 'server-add',
      name,
      query: definedFields({ learner: learner === true ? 'true' : undefined }),
    }),
  );
  addMembershipChange(
    cluster
      .command('promote')
      .argument('<server>', 'name of a learner')
      .description('promote a learner to voter once it has caught up'),
    (_flags, name) => ({ operation: 'server-promote', name }),
  );
  addMembershipChange(
    cluster
      .command('replace')
      .argument('<server>', 'name of the lost server')
      .description('replace a lost server with a new one that is already running with an empty data directory')
      .option('--with <name>', 'name of the new server (default: the same name)'),
    ({ with: replacement }, name) => ({
      operation: 'server-replace',
      name,
      query: definedFields({ with: replacement }),
    }),
  );
  requestAction(
    cluster
      .command('remove')
      .argument('<server>', 'server name or ID')
      .description('remove a server from the cluster, unless that would lose quorum'),
    (_flags, name) => ({ operation: 'server-remove', name }),
    (reply, _session, name) => `${name} is removed\n${describeCluster(answerOf(reply))}`,
  );
  requestAction(
    cluster
      .command('transfer')
      .argument('[server]', 'the new leader (default: the most up-to-date server)')
      .description('transfer leadership to another server'),
    (_flags, to) => ({ operation: 'transfer', query: definedFields({ to }) }),
    (reply) => `${cellText(answerOf(reply).leader)} leads\n`,
  );
}

/** Sets up a command that requests a membership change and waits until the server has its new role. */
function addMembershipChange(command: Command, buildCall: (flags: ChangeFlags, name: string) => ChangeCall): void {
  sessionAction<ChangeFlags>(command.addOption(NO_WAIT), async (session, flags, name) => {
    const call = buildCall(flags, name);
    const newcomer = flags.with ?? name;
    if (flags.wait && call.operation !== 'server-promote') await waitForDiscovery(session, newcomer, call);
    await session.ask(call);
    return waitForRole(session, newcomer, flags.learner === true ? 'learner' : 'voter', flags);
  });
}

/** Waits until the cluster has discovered a newly started server. On failure it just returns: the caller reports it. */
async function waitForDiscovery({ ask, note }: Session, name: string, { operation }: ChangeCall): Promise<void> {
  const endMs = Date.now() + START_MS;
  for (let isNoted = false; Date.now() < endMs; isNoted = true) {
    const view = await ask({ operation: 'cluster' }).then(answerOf, () => undefined);
    if (view === undefined) return;
    const servers = [...view.waiting, ...(operation === 'server-add' ? view.servers : [])];
    if (servers.some((server) => server.name === name || server.node.startsWith(name))) return;
    if (!isNoted) note(`${name} has not been discovered yet: waiting up to ${START_MS / 1_000} s for it to start`);
    await pause(POLL_MS);
  }
}

const NO_WAIT = new Option('--no-wait', 'do not wait for the change to complete');

async function waitForRole(
  { ask, isJson, print, note }: Session,
  name: string,
  role: 'voter' | 'learner',
  flags: ChangeFlags,
): Promise<number> {
  const endMs = Date.now() + WAIT_MS;
  let noted = '';
  for (;;) {
    const reply = await ask({ operation: 'cluster' });
    const view = answerOf(reply);
    // During a replacement two servers can share a name; prefer the joining one.
    const named = view.servers.filter((other) => other.name === name && other.role !== 'leaving');
    const server = named.find((other) => other.role === 'joining') ?? named[0];
    const hasRole = server?.role === role && view.settled === true;
    if (hasRole || !flags.wait) {
      print(isJson ? `${reply.text}\n` : describeCluster(view));
      return 0;
    }
    const line = progressOf(name, server, view);
    if (line !== noted) note(line);
    noted = line;
    if (Date.now() > endMs) {
      throw new CodedError(
        'deadline',
        `${name} has not joined after ${WAIT_MS / 60_000} min (${line}): the cluster keeps trying`,
      );
    }
    await pause(POLL_MS);
  }
}

function progressOf(name: string, server: Server | undefined, view: Cluster): string {
  if (server === undefined) return `${name} is being added`;
  if (server.alive !== true) return `${name} is being notified of its membership`;
  if (server.replication === 'snapshot') return `${name} is receiving a snapshot`;
  const behind = view.last_index - server.match_index;
  if (behind > 0) return `${name} is ${behind} log entries behind`;
  return `${name} has caught up: waiting for the membership change to commit`;
}

function describeCluster(view: Cluster): string {
  const last = view.last_index;
  const rows = view.servers.map((server) => [
    cellText(server.name === '' ? server.node.slice(0, 8) : server.name),
    server.is_leader === true ? 'leader' : roleText(server),
    server.alive === null ? '-' : server.alive === true ? 'alive' : 'unreachable',
    behindText(server, last),
    server.wounded === true
      ? 'recovering lost log entries'
      : server.replication === 'snapshot'
        ? 'receiving a snapshot'
        : '-',
    server.node.slice(0, 8),
  ]);
  const waiting = view.waiting.map(({ name, node }) => `${cellText(name)} (${node.slice(0, 8)})`);
  const lines = [
    table(['SERVER', 'ROLE', 'STATUS', 'BEHIND', 'NOTE', 'ID'], rows, 'no servers'),
    view.leader === null ? `${noLeaderText(view)}; this is the view of the responding server\n` : '',
    `term ${cellText(view.term)}, committed up to ${cellText(view.commit_index)}, feature level ${cellText(view.feature_level)}`,
    view.settled === true ? '' : ', a change is under way',
    '\n',
    ...(view.level_issues ?? []).map((issue) => `the feature level cannot rise: ${issue}\n`),
    waiting.length === 0 ? '' : `waiting to be added: ${waiting.join(', ')}\n`,
  ];
  return lines.join('');
}

function describeRefusal({ write_refusal: refusal }: Cluster): string {
  return refusal === undefined ? '' : `${refusal.replaceAll('\n', '\n  -> ')}\n`;
}

export function describeProblems(problems: Cluster['problems'] = []): string {
  return problems
    .map((problem) => `problem: ${cellText(problem.text)}\n  -> ${cellText(adviceFor(problem, 'cluster status'))}\n`)
    .join('');
}

/** Prints nothing for an external NATS, since nothing was checked. */
function describeLinks(links: Links | undefined): string {
  if (links === undefined || links.status === 'external') return '';
  if (links.status === 'ok') return 'links: ok\n';
  const lines = [
    ...(links.status === 'broken' ? ['links: broken; the loss of a server may interrupt jobs'] : ['links: unknown']),
    ...links.problems.map(({ detail }) => `  ${detail}`),
    ...(links.omitted > 0 ? [`  and ${links.omitted} more`] : []),
    ...(links.unknown.length > 0 ? [`  no report from ${links.unknown.join(', ')}: just started`] : []),
  ];
  return `${lines.join('\n')}\n`;
}

/** Formats a server's replication lag in log entries. It is unknown until the server responds to the current leader. */
function behindText({ is_leader: isLeader, alive, match_index: matchIndex }: Server, lastIndex: number): string {
  if (isLeader === true || alive === null) return '-';
  return alive === false && matchIndex === 0 ? 'unknown' : String(Math.max(0, lastIndex - matchIndex));
}

function noLeaderText({ issues }: Cluster): string {
  return Array.isArray(issues) && issues.length > 0 ? issues.join('; ') : 'there is no leader';
}

function roleText({ role, replaces }: Server): string {
  if (role === 'joining') return replaces === null ? 'joins' : `replaces ${cellText(replaces)}`;
  return role === 'leaving' ? 'leaves' : cellText(role);
}
