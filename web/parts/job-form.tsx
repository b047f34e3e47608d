/** The job form: common fields first, the rest in a collapsible section. */
import { useContext, useState } from 'react';
import { Link } from 'wouter';
import type { CalendarAnswer } from '../../src/api/rows/calendars.ts';
import type { ExecutorKind } from '../../src/jobs/options/executor-kind.ts';
import { EXECUTORS } from '../../src/jobs/options/executor-kinds.ts';
import { useApi } from '../data.ts';
import { formatOf, meaningOf, optionFields, otherFields, standardOf, wordsOf } from '../form-fields.ts';
import { DURATION, LABELS, NAMES, NUMBER, VARIABLES } from '../formats.ts';
import { executorOf } from '../job-draft.ts';
import { Choice } from './choice.tsx';
import { CheckField, ChoiceField, FormContext, TextField } from './fields.tsx';
import { NextTimes } from './next-times.tsx';
import { ParentsField } from './parents-field.tsx';

const ZONES = Intl.supportedValuesOf('timeZone');

const EXAMPLES = [
  ['@every 5m', 'every 5 minutes'],
  ['0 * * * *', 'hourly'],
  ['0 3 * * *', 'daily at 3:00'],
  ['0 6 * * 1-5', 'workdays at 6:00'],
] as const;

const KINDS = Object.entries<ExecutorKind>(EXECUTORS)
  .filter(([, { sameAs }]) => sameAs === undefined)
  .map(([name, { label }]) => [name, label] as const);

const BACKGROUND = [
  ['leave', 'live on'],
  ['end', 'end with it'],
  ['wait', 'keep the run going while they hold its output'],
] as const;

const ON_CLOSED = [
  ['skip', 'skip the time'],
  ['next', 'run on the next open day'],
  ['previous', 'on the one before'],
] as const;

const CONCURRENCY = [
  ['allow', 'run both'],
  ['forbid', 'skip the time'],
  ['queue', 'wait for its end'],
  ['queue-all', 'wait, runs by hand too'],
  ['replace', 'stop it'],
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
        <h2>When</h2>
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
          hint="Five fields of cron, six with seconds, or @every 5m."
        />
        <div className="examples">
          {EXAMPLES.map(([schedule, text]) => (
            <button key={schedule} type="button" className="small" onClick={() => change('schedule', schedule)}>
              {text}
            </button>
          ))}
        </div>
        <ParentsField />
        <TextField label="Zone" path="timezone" placeholder="the cluster’s" known={ZONES} />
        <CalendarsField />
        <NextTimes />
      </section>
      <section className="card">
        <h2>What</h2>
        <Choice
          label="What it does"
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
              label="Variables"
              path="env"
              format={VARIABLES}
              placeholder="LEVEL=full"
              hint="One on each line."
            />
            <div className="pair">
              <CheckField label="Fails if any part of a pipe fails" path="pipefail" />
              <TextField label="Processes at once" path="processes" format={NUMBER} placeholder="1024" />
            </div>
            <ChoiceField
              label="Processes that it leaves running"
              path="background"
              values={BACKGROUND}
              standard="leave"
            />
          </>
        )}
        <TextField
          label="Ended after"
          path="timeout"
          format={DURATION}
          placeholder="no limit"
          hint="Such as 30s or 2h."
        />
      </section>
      <section className="card">
        <h2>Where, and what if</h2>
        <div className="pair">
          <TextField
            label="On nodes with"
            path="tags"
            format={LABELS}
            placeholder="role=web"
            hint="Nothing: any node."
          />
          <TextField
            label="On how many at once"
            path="targets"
            format={NUMBER}
            known={['1', 'all']}
            placeholder="the cluster’s"
          />
        </div>
        <ChoiceField label="If the last run still goes on" path="concurrency" values={CONCURRENCY} standard="allow" />
        <div className="pair">
          <TextField label="Tries after a failure" path="retries" format={NUMBER} placeholder="0" />
          <TextField label="Who looks after it" path="owner" />
        </div>
        <TextField label="Labels" path="metadata" format={LABELS} placeholder="team=shop" />
      </section>
      <OtherFields />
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
        label="Not on closed days of"
        path="calendars"
        format={NAMES}
        placeholder="no calendar"
        known={calendars.map(({ name }) => name)}
        hint={
          <>
            <Link href="/calendars">Calendars</Link> list closed days and hours.
          </>
        }
      />
      {Boolean(document['calendars']) && (
        <ChoiceField label="On a closed day" path="on_closed" values={ON_CLOSED} standard="skip" />
      )}
    </>
  );
}

/** Opens if one of its fields is set or invalid, and stays open until the user closes it. */
function OtherFields() {
  const { document, faults, timing } = useContext(FormContext);
  const [isOpen, setIsOpen] = useState(false);
  const fields = otherFields(document);
  const stated = fields.filter(({ json }) => document[json] !== undefined);
  const isWrong = faults.some(({ field }) => fields.some(({ json }) => field.split('.', 1)[0] === json));
  return (
    <section className="card">
      <details
        open={isOpen || stated.length > 0 || isWrong}
        onToggle={({ currentTarget }) => setIsOpen(currentTarget.open)}
      >
        <summary>All other fields</summary>
        {fields.map((field) => {
          const { json: path, kind } = field;
          const common = { path, label: path, hint: meaningOf(field) };
          const words = wordsOf(field);
          if (kind.type === 'boolean') return <CheckField key={path} {...common} />;
          if (words.length > 0)
            return (
              <ChoiceField
                key={path}
                {...common}
                values={words.map((word) => [word, word] as const)}
                standard={standardOf(field)}
              />
            );
          const zone = timing?.zone;
          const clocks = `by the clocks of ${zone ?? 'the job’s zone'}`;
          const hint = kind.type === 'RFC 3339' ? `${common.hint}; ${clocks}` : common.hint;
          return (
            <TextField
              key={path}
              {...common}
              hint={hint}
              format={formatOf(field, zone)}
              placeholder={standardOf(field)}
            />
          );
        })}
      </details>
    </section>
  );
}
