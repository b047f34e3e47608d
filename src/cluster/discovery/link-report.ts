/**
 * What a node announces about its links to the built-in NATS servers, and the cluster-wide summary that each server
 * derives from those announcements. A node that announces none is listed as unknown.
 */

export const LINK_CAUSES = ['port', 'dns', 'certificate', 'route', 'empty-server', 'one-server'] as const;
export type LinkCause = (typeof LINK_CAUSES)[number];

export interface LinkProblem {
  /** The name of the unreachable server; null for `one-server`. */
  readonly to: string | null;
  readonly cause: LinkCause;
  readonly address: string | null;
  /** A complete sentence, including the cause. */
  readonly detail: string;
}

export interface LinkReport {
  readonly problems: readonly LinkProblem[];
  /** Whether some link has not been checked yet. */
  readonly isPending: boolean;
}

export interface LinkSummary {
  readonly status: 'ok' | 'broken' | 'unknown' | 'external';
  readonly problems: readonly (LinkProblem & { readonly from: string })[];
  readonly omitted: number;
  readonly unknown: readonly string[];
  /** With an external NATS: how many of its servers this node knows. */
  readonly natsServers?: number;
}

export interface ReportingNode {
  readonly name: string;
  readonly isServer: boolean;
  readonly links?: LinkReport | undefined;
}

const REPORTED_MAX = 8;
const TEXT_LENGTH_MAX = 400;
const LISTED_MAX = 50;
const IN_WARNING_MAX = 3;

export function summarizeLinks(nodes: readonly ReportingNode[]): LinkSummary {
  const sorted = nodes.toSorted(
    (left, right) => Number(right.isServer) - Number(left.isServer) || (left.name < right.name ? -1 : 1),
  );
  const problems = sorted.flatMap(
    ({ name, links }) => links?.problems.map((found) => ({ from: name, ...found })) ?? [],
  );
  const unknown = sorted.filter(({ links }) => links?.isPending !== false).map(({ name }) => name);
  return {
    status: problems.length > 0 ? 'broken' : unknown.length > 0 ? 'unknown' : 'ok',
    problems: problems.slice(0, LISTED_MAX),
    omitted: Math.max(0, problems.length - LISTED_MAX),
    unknown: unknown.slice(0, LISTED_MAX),
  };
}

/** The text of the `links` health check; empty if no problem is known. */
export function linkWarning({ problems, omitted }: LinkSummary): string {
  const shown = problems.slice(0, IN_WARNING_MAX).map(({ detail }) => detail);
  const more = problems.length + omitted - shown.length;
  return [...shown, ...(more > 0 ? [`and ${more} more: see carillon cluster status`] : [])].join('; ');
}

/**
 * Validates and bounds a report, or returns undefined. The texts reach terminals and metric labels, and may quote a
 * certificate. A cause that only a newer build knows is read as `route`.
 */
export function readLinkReport(value: unknown): LinkReport | undefined {
  const { problems, isPending } = (value ?? {}) as Record<string, unknown>;
  if (!Array.isArray(problems) || typeof isPending !== 'boolean') return undefined;
  return { problems: problems.slice(0, REPORTED_MAX).map(readProblem), isPending };
}

function readProblem(value: unknown): LinkProblem {
  const { to, cause, address, detail } = (value ?? {}) as Record<string, unknown>;
  return {
    to: printable(to),
    cause: LINK_CAUSES.find((known) => known === cause) ?? 'route',
    address: printable(address),
    detail: printable(detail) ?? '',
  };
}

function printable(value: unknown): string | null {
  return typeof value === 'string' ? value.slice(0, TEXT_LENGTH_MAX).replace(/[^ -~]/g, '?') : null;
}
