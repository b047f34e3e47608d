/** The RBAC roles. Each role includes all permissions of the roles before it. */
export const ROLES = {
  viewer: 'can view jobs, runs and nodes',
  runner: 'can also start and cancel runs, override their payload, and act as a worker',
  operator: 'can also change jobs, run arbitrary commands and drain nodes',
  admin: 'can also manage servers, settings and tokens',
} as const;

export type Role = keyof typeof ROLES;

const ORDER = Object.keys(ROLES) as readonly Role[];

export function isAtLeast(role: Role, least: Role): boolean {
  return ORDER.indexOf(role) >= ORDER.indexOf(least);
}
