/** The job form: common fields first, the rest in a collapsible section. */
import { useContext, useState } from 'react';
import { Link } from 'wouter';
import type { CalendarAnswer } from '../../src/api/calendars/schemas.ts';
import { parentsIn } from '../../src/jobs/dependencies.ts';
import type { ExecutorKind } from '../../src/jobs/executor-kinds/executor-kind.ts';
import { EXECUTORS } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { useApi } from '../api/queries.ts';
import { Choice } from '../components/choice.tsx';
import { DURATION, LABELS, NAMES, NUMBER, VARIABLES } from '../format/field-formats.ts';
import { capitalize, skippedTimes } from '../format/text.ts';
import { formatTime, precisionOf } from '../format/time.ts';
import { CheckField, ChoiceField, FormContext, TextField } from './fields.tsx';
import { defaultTextOf, descriptionOf, enumValuesOf, formatOf, optionFields, otherFields } from './form-fields.ts';
import { executorOf } from './job-draft.ts';
import { ParentsField } from './parents-field.tsx';

const ZONES = Intl.supportedValuesOf('timeZone');

const EXAMPLES = [
  ['@every 5m', 'every 5 minutes'],
  ['0 * * * *', 'hourly'],
  ['0 3 * * *', 'daily at 3:00'],
  ['0 6 * * 1-5', 'weekdays at 6:00'],
] as const;

const KINDS = Object.entries<ExecutorKind>(EXECUTORS)
  .filter(([, { sameAs }]) => sameAs === undefined)
  .map(([name, { label }]) => [name, label] as const);

const BACKGROUND = [
  ['leave', 'leave running'],
  ['end', 'terminate'],
  ['wait', 'wait until they close the output'],
] as const;

const ON_CLOSED = [
  ['skip', 'skip the run'],
  ['next', 'run on the next open day'],
  ['previous', 'run on the previous open day'],
] as const;

const CONCURRENCY = [
  ['allow', 'run both'],
  ['forbid', 'skip the new run'],
  ['queue', 'queue the new run'],
  ['queue-all', 'queue manual runs too'],
  ['replace', 'replace it'],
] as const;

interface JobFormProps {
  readonly isNew: boolean;
  readonly onExecutor: (executor: string) => void;
}

export function JobForm({ isNew, onExecutor }: JobFormProps) {
  const { document, change } = useContext(FormContext);
  const executor = executorOf(document);
  return (
    <>
      <section className="card">
        <h2>Scheduling</h2>
        {isNew && (
          <TextField
            label="Name"
            path="name"
            placeholder="nightly-report"
            hint="Lower-case letters, digits, _ and -."
          />
        )}
        <TextField
          label="Schedule"
          path="schedule"
          placeholder="0 3 * * *"
          hint="A cron expression (five fields, or six with seconds) or an interval such as @every 5m."
        />
        <div className="examples">
          {EXAMPLES.map(([schedule, text]) => (
            <button key={schedule} type="button" className="small" onClick={() => change('schedule', schedule)}>
              {text}
            </button>
          ))}
        </div>
        <ParentsField />
        <TextField label="Time zone" path="timezone" placeholder="cluster default" known={ZONES} />
        <CalendarsField />
        <NextTimes />
      </section>
      <section className="card">
        <h2>Execution</h2>
        <Choice
          label="Executor"
          values={KINDS}
          value={executor}
          onChange={(next) => next !== executor && onExecutor(next)}
        />
        {optionFields(document).map((option) => (
          <TextField key={option.path} {...option} />
        ))}
        {executor === 'shell' && (
          <>
            <TextField
              label="Environment variables"
              path="env"
              format={VARIABLES}
              placeholder="LEVEL=full"
              hint="One per line."
            />
            <div className="pair">
              <CheckField label="Fail if any command in a pipeline fails" path="pipefail" />
              <TextField label="Process limit" path="processes" format={NUMBER} placeholder="1024" />
            </div>
            <ChoiceField label="Background processes" path="background" values={BACKGROUND} defaultValue="leave" />
          </>
        )}
        <TextField
          label="Timeout"
          path="timeout"
          format={DURATION}
          placeholder="no limit"
          hint="For example, 30s or 2h."
        />
      </section>
      <section className="card">
        <h2>Placement and policies</h2>
        <div className="pair">
          <TextField
            label="Node tags"
            path="tags"
            format={LABELS}
            placeholder="role=web"
            hint="Leave empty to run on any node."
          />
          <TextField
            label="Number of nodes"
            path="targets"
            format={NUMBER}
            known={['1', 'all']}
            placeholder="cluster default"
          />
        </div>
        <ChoiceField
          label="If the previous run is still active"
          path="concurrency"
          values={CONCURRENCY}
          defaultValue="allow"
        />
        <div className="pair">
          <TextField label="Retries" path="retries" format={NUMBER} placeholder="0" />
          <TextField label="Owner" path="owner" />
        </div>
        <TextField label="Labels" path="metadata" format={LABELS} placeholder="team=shop" />
      </section>
      <AdvancedFields />
    </>
  );
}

/** Suggests existing calendars. */
function CalendarsField() {
  const { document } = useContext(FormContext);
  const calendars = useApi<readonly CalendarAnswer[]>('/v1/calendars').data?.body ?? [];
  return (
    <>
      <TextField
        label="Calendars"
        path="calendars"
        format={NAMES}
        placeholder="no calendar"
        known={calendars.map(({ name }) => name)}
        hint={
          <>
            <Link href="/calendars">Calendars</Link> define the days and hours when the job does not run.
          </>
        }
      />
      {Boolean(document['calendars']) && (
        <ChoiceField label="On a closed day" path="on_closed" values={ON_CLOSED} defaultValue="skip" />
      )}
    </>
  );
}

/** Opens if one of its fields is set or invalid, and stays open until the user closes it. */
function AdvancedFields() {
  const { document, faults, timing } = useContext(FormContext);
  const [isOpen, setIsOpen] = useState(false);
  const fields = otherFields(document);
  const stated = fields.filter(({ json }) => document[json] !== undefined);
  const isInvalid = faults.some(({ field }) => fields.some(({ json }) => field.split('.', 1)[0] === json));
  return (
    <section className="card">
      <details
        open={isOpen || stated.length > 0 || isInvalid}
        onToggle={({ currentTarget }) => setIsOpen(currentTarget.open)}
      >
        <summary>Advanced settings</summary>
        {fields.map((field) => {
          const { json: path, kind } = field;
          const common = { path, label: path, hint: descriptionOf(field) };
          const words = enumValuesOf(field);
          if (kind.type === 'boolean') return <CheckField key={path} {...common} />;
          if (words.length > 0)
            return (
              <ChoiceField
                key={path}
                {...common}
                values={words.map((word) => [word, word] as const)}
                defaultValue={defaultTextOf(field)}
              />
            );
          const zone = timing?.zone;
          const clocks = `time zone: ${zone ?? 'same as the job'}`;
          const hint = kind.type === 'RFC 3339' ? `${common.hint}; ${clocks}` : common.hint;
          return (
            <TextField
              key={path}
              {...common}
              hint={hint}
              format={formatOf(field, zone)}
              placeholder={defaultTextOf(field)}
            />
          );
        })}
      </details>
    </section>
  );
}

const TIMES = 4;

/** Previews the schedule in the job editor: its description and next run times. */
function NextTimes() {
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
