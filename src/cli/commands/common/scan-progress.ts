/** Shows the progress of a scan by selector on stderr, and warns of anything that it could not search. */
import { unknownJob } from '../../../api/problem.ts';
import type { FoundRuns } from '../../../api/selection/schemas.ts';
import { parseReply } from '../../../client/client.ts';
import { retrying } from '../../../client/retry.ts';
import { omissionsText } from '../../../jobs/runs/search-progress.ts';
import { notingResolvedEnds } from './resolved-ends.ts';
import type { Session } from './session.ts';
import { printProgress } from './terminal.ts';
import type { Ask } from './typed-calls.ts';

type Step = Partial<FoundRuns & Record<'count' | 'matched', number>>;

/** The interval between progress lines in a pipe or file. */
const NOTE_MS = 2_000;

/** Runs `scan` with an `ask` that reports each step, and rides out a failover. */
export async function withProgress<Result>(session: Session, scan: (ask: Ask) => Promise<Result>): Promise<Result> {
  const ask: Ask = retrying(notingResolvedEnds(session), session.retryPolicy);
  const isLive = !session.isJson && process.stderr.isTTY === true;
  const sum = { matches: 0, scanned: 0, total: 0, skipped_payloads: 0, partial_outputs: 0 };
  let noteMs = 0;
  const show = (): void => {
    const text = `${sum.matches} matched so far, ${sum.scanned}${sum.total > sum.scanned ? ` of about ${sum.total}` : ''} scanned`;
    if (isLive) printProgress(text);
    else if (performance.now() >= noteMs) {
      session.note(text);
      noteMs = performance.now() + NOTE_MS;
    }
  };
  try {
    return await scan(async (call) => {
      if (sum.scanned > 0) show();
      const reply = await ask(call);
      const step: Step = parseReply(reply);
      // On the command line, this is more likely a typo than a queue that does not exist yet.
      if (step.unknown_job !== undefined) throw unknownJob(step.unknown_job);
      sum.matches += step.matched ?? step.count ?? step.items?.length ?? 0;
      for (const field of ['scanned', 'total', 'skipped_payloads', 'partial_outputs'] as const)
        sum[field] += step[field] ?? 0;
      return reply;
    });
  } finally {
    if (isLive) printProgress('');
    const omissions = omissionsText({ ...sum, items: [], next: null });
    if (omissions !== '') session.warn(omissions);
  }
}
