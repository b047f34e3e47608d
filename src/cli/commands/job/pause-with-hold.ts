import { CodedError } from '../../../base/errors.ts';
import type { Session } from '../common/session.ts';
import type { Call, Reply } from '../common/typed-calls.ts';

/** Pauses a job with `hold`. If the cluster cannot store that yet, pauses it without, and warns. */
export async function pauseWithHold({ ask, warn }: Session, call: Call<'pause'>): Promise<Reply<'pause'>> {
  try {
    return await ask({ ...call, query: { ...call.query, hold: 'true' } });
  } catch (error) {
    if (!(error instanceof CodedError && (error.code === 'conflict' || error.code === 'invalid'))) throw error;
    // Any error that is not about `hold` recurs here.
    const reply = await ask(call);
    const why = error.code === 'conflict' ? error.message : 'the server is too old to store the hold with the pause';
    warn(`only on_pause: hold holds new runs of job ${call.name}, so saving the job without it starts them; ${why}`);
    return reply;
  }
}
