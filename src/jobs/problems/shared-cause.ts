/** Decides which problems of different jobs have the same cause. The overview and incidents both group by it. */
import { endingOfCause, redirectSuffix } from '../stored-wording.ts';

interface CausedProblem {
  readonly kind: string;
  readonly cause: string;
  /** Identifies the error in `cause`, whatever the type of its run. */
  readonly errorId?: string | undefined;
  /** The result of `placementCauseOf`. */
  readonly placement?: string | undefined;
  readonly lostNode?: string | undefined;
  readonly job?: { readonly httpHost?: string } | undefined;
}

const OF_ERRORS: readonly string[] = ['failed-run', 'failing-attempts', 'unretried-failures'];
const OF_PLACEMENT: readonly string[] = ['missed', 'unattended-backlog', 'growing-backlog', 'paused-backlog'];

/** If not, grouping need not read the problem's cause. */
export function mayShareCause({ kind, lostNode }: Pick<CausedProblem, 'kind' | 'lostNode'>): boolean {
  return lostNode !== undefined || OF_ERRORS.includes(kind) || OF_PLACEMENT.includes(kind);
}

/** Returns undefined if the cause is the job's own. If the cause is a cluster problem, the key is that problem's key. */
export function sharedCauseOf({
  kind,
  cause,
  errorId: id,
  placement,
  lostNode,
  job,
}: CausedProblem): string | undefined {
  // Unrelated services return the same statuses.
  const group = id && job?.httpHost ? `${id} ${job.httpHost}` : id;
  if (lostNode !== undefined) return `agent-down ${lostNode}`;
  if (!OF_ERRORS.includes(kind)) return placement;
  // Unrelated jobs end in the same ways, but a host that hangs is a shared cause.
  const ending = endingOfCause(cause);
  const isBare = (ending !== undefined && !(job?.httpHost && ending === 'timed-out')) || redirectSuffix(cause) !== '';
  return group === undefined || isBare ? undefined : `error ${group}`;
}
