/** Previews the schedule in the job editor: its description and next run times. */
import { useContext } from 'react';
import { parentsIn } from '../../src/jobs/dependencies.ts';
import { capitalize, skippedTimes } from '../format/text.ts';
import { formatTime, precisionOf } from '../format/time.ts';
import { FormContext } from './fields.tsx';

const TIMES = 4;

export function NextTimes() {
  const { document, timing } = useContext(FormContext);
  if (timing === undefined || (!document['schedule'] && parentsIn(document).length === 0)) return null;
  // Use the schedule's zone, as the description does, rather than the user's.
  const { zone } = timing;
  const times = timing.times.slice(0, TIMES).map(({ utc }) => utc);
  const isCounted = /^\s*@every/i.test(timing.schedule) && !timing.exists;
  return (
    <p className="next-times" role="status">
      <b>{capitalize(timing.meaning).slice(0, 200)}.</b>{' '}
      {times.length === 0
        ? 'No scheduled runs.'
        : isCounted
          ? 'The first run starts one interval after you save the job.'
          : `Next: ${times.map((at) => formatTime(at, zone, precisionOf(times))).join(' · ')}, ${zone}.`}
      {skippedTimes(timing)}
    </p>
  );
}
