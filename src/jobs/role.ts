/** The RBAC roles. Each role includes all permissions of the roles before it. */
export const ROLES = {
  viewer: 'sees jobs, runs and nodes',
  runner: 'also runs jobs as they are, with another payload, stops them, and works for jobs',
  operator: 'also changes jobs, runs other commands and drains nodes',
  admin: 'also changes servers, settings and tokens',
} as const;

export type Role = keyof typeof ROLES;

const ORDER = Object.keys(ROLES) as readonly Role[];

export function isAtLeast(role: Role, least: Role): boolean {
  return ORDER.indexOf(role) >= ORDER.indexOf(least);
}
