/** Prepares what a job's process needs: its environment variables, the path of its program, and its user. */

import { execFile } from 'node:child_process';
import { accessSync, constants, readFileSync, statSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { UserInfo } from '../../base/process/system-job-users.ts';
import { SUBJECT_HEADER } from '../../jobs/run.ts';
import type { EndedBatch } from '../../jobs/runs/ended-batch.ts';
import { RUN_ATTRIBUTES, renamedAttributes } from '../../jobs/runs/run-attributes.ts';
import { outgoingTrace } from '../../jobs/runs/trace-context.ts';
import type { AttemptContext, AttemptWorkflow, ParentRun } from '../run-context.ts';

/** Returns the node's environment variables that children inherit: those in `PASSED`, or all with `inherit`. */
export function environmentForChildren(
  environment: Readonly<Record<string, string | undefined>>,
  inherit: boolean,
): Readonly<Record<string, string>> {
  const passed: Record<string, string> = {};
  for (const [name, value] of Object.entries(environment)) {
    if (value !== undefined && (inherit || PASSED.has(name))) passed[name] = value;
  }
  passed['PATH'] ??= '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
  return passed;
}

export function attemptEnvironment(spec: AttemptContext): Readonly<Record<string, string>> {
  const { parents = [], scheduleKey } = spec;
  const parent = parents.at(-1);
  const subject = spec.headers?.[SUBJECT_HEADER];
  return {
    ENV_JOB_NAME: spec.job,
    CARILLON_JOB: spec.job,
    CARILLON_RUN: spec.run,
    CARILLON_EXECUTION: spec.execution,
    CARILLON_ATTEMPT: String(spec.attempt),
    CARILLON_SCHEDULED_AT: spec.scheduledAtMs === null ? '' : new Date(spec.scheduledAtMs).toISOString(),
    CARILLON_FENCE: String(spec.fence),
    CARILLON_NODE_PID: String(process.pid),
    ...(parent === undefined
      ? {}
      : {
          CARILLON_PARENT_JOB: parent.job,
          CARILLON_PARENT_RUN: parent.run,
          CARILLON_PARENT_STATE: parent.state,
          CARILLON_PARENT_RESULT: parent.result ?? '',
          ...(parent.result_omitted && { CARILLON_PARENT_RESULT_OMITTED: 'true' }),
          CARILLON_PARENTS: `[${parents.map(parentText).join()}]`,
        }),
    ...(spec.workflow && workflowVariables(spec.workflow)),
    ...(spec.batch && batchVariables(spec.batch)),
    ...(spec.headers && { CARILLON_HEADERS: JSON.stringify(spec.headers) }),
    ...(subject === undefined || subject.includes('\0') ? {} : { CARILLON_SUBJECT: subject }),
    ...(scheduleKey === undefined || scheduleKey.includes('\0') ? {} : { CARILLON_SCHEDULE_KEY: scheduleKey }),
    ...renamedAttributes(spec, (name) => RUN_ATTRIBUTES[name].variable),
    ...(spec.event === undefined ? {} : { CARILLON_EVENT: spec.event }),
    ...Object.fromEntries(Object.entries(outgoingTrace(spec)).map(([name, value]) => [name.toUpperCase(), value])),
  };
}

/** Linux does not start a process with a variable above 128 KiB, and also limits their total size. */
const INPUTS_BYTES_MAX = 96 * 1024;
/** Allows for the prefix of an input's variable, and the pointer to it. */
const BYTES_PER_INPUT = 24;

/** If the inputs are too large, the largest are omitted and counted. */
function workflowVariables(workflow: AttemptWorkflow): Readonly<Record<string, string>> {
  const { id, logicalTime, logicalDate, inputs, omittedInputs = 0 } = workflow;
  const all = Object.entries(inputs);
  const sizes = all.map((input) => ({ input, bytes: BYTES_PER_INPUT + Buffer.byteLength(JSON.stringify(input)) }));
  let left = INPUTS_BYTES_MAX;
  const omitted = new Set<string>();
  for (const { input, bytes } of sizes.sort((one, other) => one.bytes - other.bytes)) {
    left -= bytes;
    if (left < 0) omitted.add(input[0]);
  }
  const passed = all.filter(([name]) => !omitted.has(name));
  return {
    CARILLON_WORKFLOW_RUN: id,
    // With milliseconds, like `CARILLON_SCHEDULED_AT`.
    CARILLON_LOGICAL_TIME: new Date(logicalTime).toISOString(),
    CARILLON_LOGICAL_DATE: logicalDate,
    CARILLON_WORKFLOW_INPUTS: JSON.stringify(Object.fromEntries(passed)),
    ...Object.fromEntries(passed.map(([name, value]) => [`CARILLON_INPUT_${name}`, String(value)])),
    ...(omitted.size + omittedInputs === 0 ? {} : { CARILLON_INPUTS_OMITTED: String(omitted.size + omittedInputs) }),
  };
}

function batchVariables(batch: EndedBatch): Readonly<Record<string, string>> {
  return {
    CARILLON_BATCH: batch.id,
    CARILLON_BATCH_JOB: batch.job,
    CARILLON_BATCH_RUNS: String(batch.runs),
    CARILLON_BATCH_SUCCEEDED: String(batch.succeeded),
    CARILLON_BATCH_FAILED: String(batch.failed),
    CARILLON_BATCH_CANCELLED: String(batch.cancelled),
    CARILLON_BATCH_MISSED: String(batch.missed),
    CARILLON_BATCH_REFUSED: String(batch.refused),
  };
}

/** Embeds the result unparsed: it may be too deeply nested to parse, or contain numbers that would be rounded. */
function parentText({ result, ...parent }: ParentRun): string {
  return `${JSON.stringify(parent).slice(0, -1)},"result":${result}}`;
}

export function withoutUser(environment: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const { HOME: _home, USER: _user, LOGNAME: _logname, SHELL: _shell, ...rest } = environment;
  return rest;
}

/** The node's settings, and its credentials for backups and traces. */
const NODE_VARIABLE = /^(CARILLON_|AWS_|OTEL_|CREDENTIALS_DIRECTORY$)/;
/** What the clients of brokers, container engines and clusters read. */
const CLIENT_VARIABLE =
  /^(DOCKER_|KUBECONFIG$|KUBERNETES_|GOOGLE_|GCE_|PUBSUB_|GRPC_|SSL_CERT_|NODE_EXTRA_CA_CERTS$|XDG_RUNTIME_DIR$|(https?|no|grpc|no_grpc)_proxy$)/i;

/** Returns the part of the node's environment that hosts get if jobs run as a separate user. */
export function environmentForUser(
  environment: Readonly<Record<string, string | undefined>>,
  inherit: boolean,
  user: UserInfo,
): Readonly<Record<string, string | undefined>> {
  const isPassed = (name: string): boolean =>
    inherit ? !NODE_VARIABLE.test(name) : PASSED.has(name) || CLIENT_VARIABLE.test(name);
  return { ...Object.fromEntries(Object.entries(environment).filter(([name]) => isPassed(name))), ...user.environment };
}

const PASSED: ReadonlySet<string> = new Set(['PATH', 'HOME', 'LANG', 'TZ']);

/** Resolves a program as if run from `directory` (empty for the current one). Returns undefined if it is not found. */
export function findProgram(program: string, path: string, directory = ''): string | undefined {
  if (program.includes('/')) {
    const file = resolve(directory, program);
    return isExecutable(file) ? file : undefined;
  }
  const directories = path.split(delimiter).filter((entry) => entry !== '');
  return directories.map((entry) => join(entry, program)).find(isExecutable);
}

export function isExecutable(file: string): boolean {
  try {
    // Most PATH entries lack the file, and throwing for each of them would dominate the cost.
    if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true) return false;
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** A network user directory may be slow or unreachable. */
const LOOKUP_TIMEOUT_MS = 10_000;

/** Looks up the user of `su` on a node without `job-user`. Returns an error message on failure. */
export async function findUser(text: string): Promise<UserInfo | string> {
  if (process.getuid?.() === 0) return lookUpUser(text);
  return 'only a node that runs as root can change the user, or one with job-user and su-users';
}

/** Looks up `user` or `user:group`, by name or ID. Returns an error message on failure. */
export async function lookUpUser(text: string): Promise<UserInfo | string> {
  const [userName = '', groupName = ''] = text.split(':');
  const user = userName === '' ? undefined : await findRow('passwd', userName);
  if (user === undefined) return `no user ${userName}`;
  const [name = '', , uid, primaryGid, , home = '/', shell = ''] = user;
  const gid = groupName === '' ? primaryGid : (await findRow('group', groupName))?.[2];
  if (gid === undefined) return `no group ${groupName}`;
  const listed = (await stdoutOf('id', ['-G', name]))?.split(' ').map(Number) ?? [];
  return {
    uid: Number(uid),
    gid: Number(gid),
    groups: [...new Set([Number(gid), ...listed])],
    environment: { HOME: home, USER: name, LOGNAME: name, SHELL: shell === '' ? '/bin/sh' : shell },
  };
}

/** Returns only the group that `user` or `user:group` runs with, which is cheaper than `lookUpUser`. */
export async function lookUpGid(text: string): Promise<number | undefined> {
  const [user = '', group = ''] = text.split(':');
  const gid = group === '' ? (await findRow('passwd', user))?.[3] : (await findRow('group', group))?.[2];
  return gid === undefined ? undefined : Number(gid);
}

/**
 * Returns the command prefix that runs a command as a user with supplementary groups, which Node's `spawn` cannot set.
 * Returns an error message if no suitable `setpriv` is installed; BusyBox's version cannot do this.
 */
export async function setprivPrefix({ uid, gid, groups }: UserInfo): Promise<readonly string[] | string> {
  const program = findProgram('setpriv', process.env['PATH'] ?? '') ?? '';
  const words = [`--reuid=${uid}`, `--regid=${gid}`, `--groups=${groups.join(',')}`, '--'];
  if ((await stdoutOf(program, [...words, 'true'])) !== undefined) return [program, ...words];
  return `has the groups ${groups.join(', ')}, which only setpriv of util-linux can set: install it on this node`;
}

/** Searches the file in /etc first, then the system's other sources, such as LDAP. */
async function findRow(database: 'passwd' | 'group', nameOrNumber: string): Promise<readonly string[] | undefined> {
  const rows = readFileSync(`/etc/${database}`, 'utf8').split('\n');
  const row = rows
    .map((line) => line.split(':'))
    .find((cells) => cells[0] === nameOrNumber || cells[2] === nameOrNumber);
  // `getent` would treat the name as an option and list all entries.
  if (row !== undefined || nameOrNumber.startsWith('-')) return row;
  return (await stdoutOf('getent', [database, nameOrNumber]))?.split(':');
}

/** Returns a program's stdout, or undefined if it fails or is missing. */
async function stdoutOf(program: string, words: readonly string[]): Promise<string | undefined> {
  try {
    const { stdout } = await promisify(execFile)(program, words, { timeout: LOOKUP_TIMEOUT_MS });
    return stdout.trim();
  } catch {
    return undefined;
  }
}
