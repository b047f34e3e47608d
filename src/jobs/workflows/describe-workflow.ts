/** What the command line and the web UI both derive from a workflow run's JSON. */
import { describeMark, HIDDEN_ROOT, type MarkKind } from './workflow.ts';

interface Marked {
  readonly mark?: { readonly as: MarkKind; readonly by: string | null; readonly reason: string };
}

interface Contested {
  readonly rejections?: readonly NonNullable<Marked['mark']>[];
  readonly superseded_by?: string;
}

interface Outcome {
  readonly run: string | null;
  readonly state: string;
}

/** Such as `approved by ann@laptop: checked on staging`. Empty without a mark. */
export function markText({ mark }: Marked): string {
  if (mark === undefined) return '';
  return `${describeMark(mark.as)}${mark.by === null ? '' : ` by ${mark.by}`}${mark.reason && `: ${mark.reason}`}`;
}

/** The reasons to hesitate before approving a step, newest first. Each completes "the job was …". */
export function objectionsTo({ rejections = [], superseded_by: later }: Contested): readonly string[] {
  return [
    ...(later === undefined ? [] : [`already started by the later workflow run ${later}`]),
    ...rejections.map((mark) => `previously ${markText({ mark })}`).reverse(),
  ];
}

/** Whether the root job is outside the token's scope, so that the token can only approve or reject its own steps. */
export function isHiddenRoot(job: string): boolean {
  return job === HIDDEN_ROOT;
}

export function rootLabel(job: string): string {
  return isHiddenRoot(job) ? 'another team' : job;
}

/** The runs whose outcomes the step's own state does not show, oldest first. */
export function otherRunsOf<Run extends Outcome>(step: Outcome & { readonly history?: readonly Run[] }): Run[] {
  return step.history?.filter(({ run, state }) => run !== step.run || state !== step.state) ?? [];
}
