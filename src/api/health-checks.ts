/** A node's health checks, for `/readyz` and `carillon health`. The node is ready while all of them pass. */
export interface Check {
  readonly name: string;
  readonly isOk: boolean;
  readonly detail: string;
}

export const LAGGING: Check = {
  name: 'log',
  isOk: false,
  detail: 'this server is catching up with the leader: use another server',
};

/** For these checks, a detail is a warning even when the check passes. */
const WARNING = new Set(['servers', 'links', 'state', 'damage', 'disk', 'backlog', 'jobs', 'calendars']);

export function warningsOf(checks: readonly Check[]): string[] {
  return checks.filter(({ name, isOk, detail }) => isOk && detail !== '' && WARNING.has(name)).map(checkText);
}

export function checkText({ name, detail }: Check): string {
  return `${name}: ${detail}`;
}
