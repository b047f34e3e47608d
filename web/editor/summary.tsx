/** Says what the draft would do, when, on which nodes, and who would hear of a problem. */
import type { ReactNode } from 'react';
import type { Check, Effects } from '../../src/api/job-schemas.ts';
import { DEFAULT_STATUS_CLASS } from '../../src/jobs/options/status-codes.ts';
import { usePermissions } from '../api/permissions.ts';
import { LINE } from '../format/field-formats.ts';
import { type Document, valueAt } from '../format/job-document.ts';
import { skippedTimes, triggersText, withLocalTimes } from '../format/text.ts';
import { formatTime, fromNow, precisionOf, useNow } from '../format/time.ts';
import { ReceiversLink } from './controls/picker-link.tsx';
import { executorOf } from './definition.ts';
import type { JobCheck } from './job-check.ts';
import { describeAttempts, describeEvents, describeNodes, describeTask } from './summary-text.ts';

const EXPECTED_STATUS = 'executor_config.expectCode';
const TIMES_MAX = 3;
/** With one of these, the first run of an interval may be later, or never. */
const SHIFTING_FIELDS = ['starts_at', 'expires_at', 'calendars', 'blackout', 'jitter', 'after'];

export function Summary({ check }: { readonly check: JobCheck }): ReactNode {
  const { document, answer, timing, recipients } = check;
  const executor = executorOf(document);
  const [verb, subject] = describeTask(document);
  const status = LINE.write(valueAt(document, EXPECTED_STATUS));
  const effects = answer?.effects;
  const unknown = <p className="soft">Shown when the form is complete.</p>;
  return (
    <div className="job-summary">
      <p className="task">
        {verb} <code>{subject}</code>
      </p>
      <p className="soft">
        {executor === 'http' && `Expects status ${status || DEFAULT_STATUS_CLASS}. `}
        {effects && describeAttempts(document, effects)}
      </p>
      <h3>When</h3>
      {timing ? <NextTimes timing={timing} document={document} /> : unknown}
      <h3>Where</h3>
      {effects ? (
        <p className={effects.node_count === 0 ? 'warning' : ''}>
          {describeNodes(effects, executor === 'worker' ? 'worker' : 'node')}
        </p>
      ) : (
        unknown
      )}
      <h3>Who hears of a problem</h3>
      {recipients ? <Recipients recipients={recipients} after={Number(valueAt(document, 'notify.after'))} /> : unknown}
    </div>
  );
}

/** Uses the schedule's time zone, as its description does, rather than the user's. */
function NextTimes({ timing, document }: { readonly timing: Check; readonly document: Document }): ReactNode {
  const { zone, schedule, exists } = timing;
  const nowMs = useNow();
  const times = timing.times.filter(({ utc }) => Date.parse(utc) > nowMs).slice(0, TIMES_MAX);
  const precision = precisionOf(times.map(({ utc }) => utc));
  const meaning = withLocalTimes(timing.meaning, zone, formatTime).slice(0, 200);
  const startsOnSave =
    /^\s*@every(?!.*\sfrom\s)/i.test(schedule) && !exists && !SHIFTING_FIELDS.some((field) => document[field]);
  return (
    <div className="next-times">
      <p role="status">
        <b>{triggersText(meaning, document)}</b>
        {timing.times.length > 0 && !startsOnSave && ` (${zone})`}.{skippedTimes(timing)}
      </p>
      {document['disabled'] === true ? (
        <p className="warning">The job is disabled, so it does not run.</p>
      ) : startsOnSave ? (
        <p className="soft">The first run starts one interval after you save the job.</p>
      ) : (
        <ul aria-label="Next runs">
          {times.map(({ utc: at, skipped }) => (
            <li key={at}>
              <time dateTime={at}>{formatTime(at, zone, precision)}</time>{' '}
              <span>{skipped ? `skipped: ${skipped}` : fromNow(at, nowMs)}</span>
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}

function Recipients({
  recipients,
  after,
}: {
  readonly recipients: Effects['recipients'];
  readonly after: number;
}): ReactNode {
  const unreachable = recipients.filter(({ undeliverable }) => undeliverable !== undefined);
  const lacksMail = unreachable.some(({ name }) => name?.includes('@'));
  const isAdmin = usePermissions().may('token-list');
  const isSilent = unreachable.length === recipients.length;
  return (
    <>
      {isSilent && <p className="warning">Nobody is notified.</p>}
      <ul aria-label="Recipients">
        {recipients.map(({ name, events, undeliverable }, at) => (
          <li key={name ?? at}>
            {name ?? 'A receiver of the cluster'}{' '}
            <span className={undeliverable && 'fault'}>{undeliverable ?? describeEvents(events)}</span>
          </li>
        ))}
      </ul>
      {!isSilent && after > 1 && <p className="soft">People hear of failures after {after} in a row.</p>}
      {lacksMail && (
        <p>{isAdmin ? <ReceiversLink setup="email">Set up email</ReceiversLink> : 'Ask an admin to set up email.'}</p>
      )}
      {isAdmin && !lacksMail && (isSilent || unreachable.length > 0) && (
        <p>
          <ReceiversLink>Set up email, Slack or a webhook</ReceiversLink>
        </p>
      )}
    </>
  );
}
