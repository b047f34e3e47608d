/** The job form: the fields that every job needs, followed by collapsible sections with the rest. */

import { type ReactNode, useContext } from 'react';
import { DEFAULTS, LATEST_DEFAULTS, RELEASED_DEFAULTS } from '../../src/jobs/defaults.ts';
import { parentsIn } from '../../src/jobs/dependencies.ts';
import type { ExecutorKind } from '../../src/jobs/executor-kinds/executor-kind.ts';
import { EXECUTORS } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import type { JsonMap } from '../../src/jobs/values/field-types.ts';
import { Choice } from '../components/choice.tsx';
import { skippedTimes, triggersText } from '../format/text.ts';
import { formatTime, precisionOf } from '../format/time.ts';
import { FieldMessages, FormContext, TextField } from './fields.tsx';
import { optionFields } from './form-fields.ts';
import { FormSections } from './form-sections.tsx';
import { executorOf } from './job-draft.ts';

const EXAMPLES = [
  ['@every 5m', 'every 5 minutes'],
  ['0 * * * *', 'hourly'],
  ['0 3 * * *', 'daily at 3:00'],
  ['0 6 * * 1-5', 'weekdays at 6:00'],
  ['@manually', 'on demand'],
] as const;

const KINDS = Object.entries<ExecutorKind>(EXECUTORS)
  .filter(([, { sameAs }]) => sameAs === undefined)
  .map(([name, { label }]) => [name, label] as const);

interface JobFormProps {
  readonly isNew: boolean;
  readonly isDisabled: boolean;
  readonly onExecutor: (executor: string) => void;
}

export function JobForm({ isNew, isDisabled, onExecutor }: JobFormProps): ReactNode {
  const { document, change } = useContext(FormContext);
  const executor = executorOf(document);
  return (
    <fieldset aria-label="Form">
      <fieldset className="card" disabled={isDisabled}>
        <h2>Basics</h2>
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
        <NextTimes />
        <div className="field">
          <span className="label">Executor</span>
          <Choice
            label="Executor"
            values={KINDS}
            value={executor}
            onChange={(next) => next !== executor && onExecutor(next)}
          />
        </div>
        {optionFields(document).map((option) => (
          <TextField key={option.path} {...option} />
        ))}
        <DefaultsField />
      </fieldset>
      <FormSections isDisabled={isDisabled} />
    </fieldset>
  );
}

const YEARS = [LATEST_DEFAULTS, RELEASED_DEFAULTS].map((year) => [String(year), String(year)] as const);

/** Selects the job's set of defaults, and describes those that concern this job. */
function DefaultsField(): ReactNode {
  const { document, change, implied } = useContext(FormContext);
  const year = Number(implied?.('defaults'));
  const rules = Object.values(DEFAULTS)
    .filter(({ appliesTo }) => appliesTo?.(document as JsonMap))
    .map(({ latest, released }) => (year === LATEST_DEFAULTS ? latest : released));
  return (
    <div className="field">
      <span className="label">Defaults</span>
      <Choice
        label="Defaults"
        values={YEARS}
        value={String(year)}
        onChange={(next) => change('defaults', Number(next))}
      />
      <FieldMessages
        path="defaults"
        hint={rules.length === 0 ? undefined : `Where the job and the cluster set nothing else: ${rules.join('; ')}.`}
      />
    </div>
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
  const isCounted = /^\s*@every(?!.*\sfrom\s)/i.test(timing.schedule) && !timing.exists;
  return (
    <p className="next-times" role="status">
      <b>{triggersText(timing.meaning.slice(0, 200), document)}.</b>{' '}
      {times.length === 0
        ? 'No scheduled runs.'
        : isCounted
          ? 'The first run starts one interval after you save the job.'
          : `Next: ${times.map((at) => formatTime(at, zone, precisionOf(times))).join(' · ')}, ${zone}.`}
      {skippedTimes(timing)}
    </p>
  );
}
