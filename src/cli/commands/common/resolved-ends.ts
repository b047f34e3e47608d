import { parseReply } from '../../../client/client.ts';
import { isDate } from '../../../jobs/schedule/time/instant.ts';
import type { Session } from './session.ts';
import type { Ask } from './typed-calls.ts';

const FLAGS = { until: '--until', due_until: '--due-until' } as const;

/** Returns the session's `ask`, which also prints once at which instant the server has ended a date in a write. */
export function notingResolvedEnds({ ask, note }: Pick<Session, 'ask' | 'note'>): Ask {
  let isFirst = true;
  return async (call) => {
    const reply = await ask(call);
    const query: Readonly<Record<string, unknown>> = call.query ?? {};
    for (const [field, flag] of isFirst ? Object.entries(FLAGS) : []) {
      const given = query[field];
      if (typeof given !== 'string' || !isDate(given)) continue;
      const end = parseReply(reply)[`resolved_${field}`];
      if (typeof end === 'string') note(`${flag} ${given} ends at ${end}`);
    }
    isFirst = false;
    return reply;
  };
}
