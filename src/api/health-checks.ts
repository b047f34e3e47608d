/** A node's health checks, for `/readyz` and `carillon health`. The node is ready while all of them pass. */
import { pluralize } from '../base/text/pluralize.ts';
import { definitionOf } from '../jobs/problems/problems.ts';

export interface Check {
  readonly name: string;
  readonly isOk: boolean;
  readonly detail: string;
  /** For a failed `leader` check: the part of `detail` that says why. */
  readonly cause?: string;
}

export const LAGGING: Check = {
  name: 'log',
  isOk: false,
  detail: 'this server is catching up with the leader: use another server',
};

/** For these checks, a detail is a warning even when the check passes. */
const WARNING = new Set([
  'servers',
  'links',
  'state',
  'damage',
  'disk',
  'backlog',
  'jobs',
  'calendars',
  'problems',
  'writes',
]);

export function warningsOf(checks: readonly Check[]): string[] {
  return checks.filter(({ name, isOk, detail }) => isOk && detail !== '' && WARNING.has(name)).map(checkText);
}

export function checkText({ name, detail }: Check): string {
  return `${name}: ${detail}`;
}

/** A warning about `count` jobs with these kinds of problems. */
export function jobChecks(count: number, kinds: readonly string[]): readonly Check[] {
  const jobs = `${pluralize(count, 'job')} ${count === 1 ? 'needs' : 'need'} attention`;
  const detail = `${jobs}: see carillon run failures for ${titlesOf(kinds)}`;
  return count === 0 ? [] : [{ name: 'jobs', isOk: true, detail }];
}

/** Only a warning: all servers share the cluster's problems, so they must stay ready. */
export function clusterChecks(problems: readonly { readonly kind: string }[]): readonly Check[] {
  const detail = `${titlesOf(problems.map(({ kind }) => kind))}: see carillon cluster status`;
  return problems.length === 0 ? [] : [{ name: 'problems', isOk: true, detail }];
}

const AWAITING_RESTORE: Check = {
  name: 'writes',
  isOk: true,
  detail:
    'refused, because this empty cluster awaits a restore (await-restore): carillon cluster status shows how to proceed',
};

/** Only a warning: the server must stay ready, so that the restore can reach it. */
export async function restoreChecks(gate?: { isRefusing(): Promise<boolean> }): Promise<readonly Check[]> {
  return (await gate?.isRefusing()) === true ? [AWAITING_RESTORE] : [];
}

/** `/readyz` needs no token, so it shows no names or causes. */
function titlesOf(kinds: readonly string[]): string {
  return [...new Set(kinds)].map((kind) => definitionOf(kind).title).join(', ');
}
