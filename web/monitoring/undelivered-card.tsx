/** Lists undelivered notifications with their errors. Hidden if there are none. */
import { Link } from 'wouter';
import type { Messages, WaitingMessage } from '../../src/api/notifications/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { count } from '../format/text.ts';
import { fromNow, useNow } from '../format/time.ts';

const SHOWN_MAX = 10;

export function UndeliveredCard() {
  const { items = [], given_up: givenUp = 0 } = useApi<Messages>('/v1/messages').data?.body ?? {};
  const late = items.filter(({ undelivered }) => undelivered.length > 0);
  if (late.length === 0) return null;
  return (
    <Card title="Undelivered notifications" note={givenUp === 0 ? '' : `${count(givenUp, 'notification')} abandoned`}>
      <table className="servers">
        <thead>
          <tr>
            <th>Job</th>
            <th>Channel and error</th>
            <th>Next attempt</th>
          </tr>
        </thead>
        <tbody>
          {late.slice(0, SHOWN_MAX).map((message) => (
            <Row key={`${message.since} ${message.job} ${message.what} ${message.run}`} message={message} />
          ))}
        </tbody>
      </table>
      {late.length > SHOWN_MAX && <p className="soft">And {late.length - SHOWN_MAX} more: carillon message list</p>}
    </Card>
  );
}

function Row({ message }: { readonly message: WaitingMessage }) {
  const nowMs = useNow();
  const { job, what, run, next_try_at: next, undelivered } = message;
  return (
    <tr>
      <td className="key">
        <Link href={`/jobs/${encodeSegment(job)}${run === null ? '' : `/runs/${encodeSegment(run)}`}`}>{job}</Link>{' '}
        {what}
      </td>
      <td className="soft">{undelivered.map(({ receiver, error }) => `${receiver}: ${error}`).join('; ')}</td>
      <td className="soft">{next === null ? 'abandoned' : fromNow(next, nowMs)}</td>
    </tr>
  );
}
