/** Random requests that could lose or expose something: a secret, a stream position or a postponed run. */
import { pick } from '../helpers/seed.ts';
import type { Pools } from './field-draws.ts';
import type { ApiRequest } from './virtual-cluster.ts';

export function drawGuardedRequest({ random, name, time }: Pools): ApiRequest {
  const one = <const Item>(...items: readonly Item[]): Item => pick(random, items);
  const save = (query: string, fields: object): ApiRequest => ({
    method: 'POST',
    url: `/v1/jobs${query}`,
    body: { name: name(), schedule: '@manually', executor: 'shell', executor_config: { command: 'true' }, ...fields },
  });
  switch (one('secret', 'secret', 'deletion', 'stream', 'stream', 'calendar', 'calendar', 'calendar')) {
    case 'secret': {
      const body = { value: one('1234', 'a longer value') };
      return { method: 'PUT', url: `/v1/secrets/${name()}?unmasked=${one(true, false)}`, body };
    }
    case 'deletion':
      return { method: 'DELETE', url: `/v1/secrets/${name()}?force=${one(true, false)}` };
    case 'stream': {
      const position = one(`7@${Date.parse(time(0))}`, '0@0', '999999999999999@99999999999999');
      return save(one('', `?stream_position=${position}`), { nats_stream: 'ORDERS' });
    }
    case 'calendar': {
      // If the calendar is closed, another schedule must keep the postponed runs.
      const schedule = one('0 0 12 * * *', '*/10 * * * * *', '0 0 0 1 6 *', '@every 1m');
      return save('', { schedule, calendars: [name()], on_closed: 'next' });
    }
  }
}
