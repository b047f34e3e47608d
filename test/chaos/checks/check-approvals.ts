/** The rule for steps with `approve_within`. */
import type { Finding, Outcome } from './ledger.ts';

/** One workflow run's request for an approval. */
export interface ApprovalRequest {
  readonly workflow: string;
  readonly decisions: Decision[];
  /** The step, once its workflow run has finished. */
  step?: { readonly state: string; readonly run: string | null } | undefined;
}

export interface Decision {
  readonly as: 'approved' | 'rejected';
  readonly outcome: Outcome;
  /** The handler had run before this request was sent. */
  readonly hadRun: boolean;
}

/** `deliveries` has the workflow run of each attempt that the handler saw. The job has no retries. */
export function* checkApprovals(
  requests: readonly ApprovalRequest[],
  deliveries: readonly string[],
): Iterable<Finding> {
  for (const workflow of new Set([...requests.map((request) => request.workflow), ...deliveries])) {
    const finding = (text: string): Finding => ({
      rule: 'approval',
      text: `the step in ${workflow} ${text}`,
      circumstances: [],
    });
    const { decisions = [], step } = requests.find((request) => request.workflow === workflow) ?? {};
    const attempts = deliveries.filter((delivered) => delivered === workflow).length;
    const approvals = decisions.filter(({ as, outcome }) => as === 'approved' && outcome !== 'refused');
    const accepted = decisions.filter(({ outcome }) => outcome === 'accepted');
    if (attempts > 0 && approvals[0]?.hadRun !== false) yield finding('ran without an approval');
    if (attempts > 1) yield finding(`ran ${attempts} times`);
    if (accepted.length > 1) yield finding(`accepted ${accepted.length} decisions`);
    if (step?.state === 'succeeded' && attempts === 0) yield finding('succeeded, but never reached its handler');
    if (accepted[0]?.as === 'approved' && !step?.run)
      yield finding(`was approved, but is ${step?.state} without a run`);
  }
}
