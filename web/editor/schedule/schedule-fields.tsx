/** The schedule as text and as controls, which follow each other, with its time zone. */
import { type ReactNode, useContext, useRef } from 'react';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { documentTriggers } from '../../../src/jobs/dependencies.ts';
import { useSettings } from '../../api/settings.ts';
import { Choice } from '../../components/choice.tsx';
import { LINE } from '../../format/field-formats.ts';
import type { Document } from '../../format/job-document.ts';
import { LOCAL_ZONE, localOf } from '../../format/time.ts';
import { Combobox, suggest } from '../controls/combobox.tsx';
import { Field, FormContext, TextInput, useEntered } from '../fields.tsx';
import { PARENT_FIELDS } from '../options.ts';
import { EVERY_DAY, type Pattern, readPattern, writePattern } from './pattern.ts';
import { PatternControls } from './pattern-controls.tsx';
import { SCHEDULE, writePhrase } from './phrases.ts';

const MODES = [
  ['interval', 'Interval'],
  ['days', 'Days'],
  ['monthly', 'Monthly'],
  ['once', 'Once'],
  ['after', 'After a job'],
  ['manual', 'On demand'],
] as const;

const ZONES = [LOCAL_ZONE, 'UTC', ...Intl.supportedValuesOf('timeZone')];

interface ScheduleFieldsProps {
  readonly showsParents: boolean;
  readonly onParents: (isWanted: boolean) => void;
}

export function ScheduleFields({ showsParents, onParents }: ScheduleFieldsProps): ReactNode {
  const { document, zone = LOCAL_ZONE, change } = useContext(FormContext);
  const schedule = LINE.write(document['schedule']);
  const ownZone = /^\s*(?:CRON_)?TZ=(\S+)/im.exec(schedule)?.[1];
  // An incomplete pattern is kept as its phrase, which the server rejects.
  const [entered, enter] = useEntered(
    { value: schedule, onChange: (value) => change('schedule', value) },
    (input: Pattern) => writePattern(input) ?? writePhrase(input),
  );
  const isAfter = showsParents && (schedule === '' || !documentTriggers(document).isScheduled);
  const pattern = isAfter ? undefined : (entered ?? readPattern(schedule));
  const mode = isAfter ? 'after' : (pattern?.type ?? '');
  /** The job as it was when the user left each mode, so that trying another loses nothing. */
  const leftModes = useRef(new Map<string, Document>());
  const choose = (next: (typeof MODES)[number][0]): void => {
    if (next === mode) return;
    const earlier = leftModes.current.set(mode, document).get(next);
    if (ownZone !== undefined) change('timezone', ownZone);
    if (next === 'after') change('schedule', '');
    else enter(initialPattern(next, pattern, zone));
    const changesParents = [mode, next].some((one) => one === 'after' || one === 'manual');
    if (changesParents) onParents(next === 'after');
    if (earlier !== undefined)
      for (const field of ['schedule', ...(changesParents ? PARENT_FIELDS : [])]) change(field, earlier[field]);
  };
  return (
    <>
      <Field
        label="Schedule"
        path="schedule"
        explained={SCHEDULE.explain?.(schedule)}
        hint={
          document['parent_job']
            ? 'Ignored while the job has this parent.'
            : 'Type it in words or as a cron expression, or choose below.'
        }
      >
        {(control) => <TextInput {...control} format={SCHEDULE} placeholder={isAfter ? 'none' : 'weekdays at 9:00'} />}
      </Field>
      <Choice label="Kind of schedule" values={MODES} value={mode} onChange={choose} />
      <div className="schedule-controls">
        {pattern !== undefined && <PatternControls pattern={pattern} onChange={enter} />}
        <ZoneField scheduleZone={ownZone} />
      </div>
    </>
  );
}

function initialPattern(type: Pattern['type'], before: Pattern | undefined, zone: string): Pattern {
  const times = before !== undefined && 'times' in before ? before.times : ['09:00'];
  switch (type) {
    case 'interval':
      return { type, every: '15m' };
    case 'days':
      return { type, days: EVERY_DAY, times };
    case 'monthly':
      return { type, day: '1 * *', times };
    case 'once':
      return { type, at: `${localOf(Date.now() + DAY_MS, zone).slice(0, 10)}T${times[0] || '09:00'}` };
    case 'manual':
      return { type };
  }
}

function ZoneField({ scheduleZone }: { readonly scheduleZone: string | undefined }): ReactNode {
  const defaultZone = useSettings()?.default_zone ?? '';
  return (
    <Field label="Time zone" path="timezone" hint={scheduleZone && 'The time zone in the schedule takes precedence.'}>
      {({ attributes, value, onChange }) => (
        <Combobox
          attributes={attributes}
          text={LINE.write(value)}
          placeholder={scheduleZone ? `${scheduleZone} (from the schedule)` : `${defaultZone} (cluster default)`}
          suggestions={suggest(ZONES, LINE.write(value))}
          onText={(text) => onChange(text || undefined)}
        />
      )}
    </Field>
  );
}
