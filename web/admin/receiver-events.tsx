/** Chooses the events that a receiver gets: a usual selection, or single event types. */
import { type ReactNode, useId } from 'react';
import { ALL_PROBLEMS, HAPPENINGS, type Happening, withIncludedEvents } from '../../src/jobs/happening.ts';
import { CLUSTER_EVENT_NAMES, type ClusterEvent } from '../../src/jobs/problems/cluster-events.ts';
import { type EventChoice, eventListOf, type ReceiverForm } from './receiver-form.ts';

const CHOICES: Readonly<Record<EventChoice, readonly [label: string, hint: string]>> = {
  default: ['Default', 'Problems and their end.'],
  incident: ['Incidents', 'Problems with one cause share a notification.'],
  [ALL_PROBLEMS]: ['All problems', 'Each problem of a job or of the cluster, and its end.'],
  selected: ['Selected events', ''],
};

/** The manual's descriptions are too long for a form. */
const HINTS: Readonly<Record<string, string>> = {
  started: 'A run started.',
  succeeded: 'A run succeeded.',
  failed: 'A run failed, after its retries.',
  recovered: 'A run succeeded after a problem.',
  missed: 'A scheduled time was missed, or a run is waiting.',
  waiting: 'A run has waited ten minutes, or needs an approval.',
  slow: 'A run is taking unusually long.',
  'not-started': 'No run started by the deadline.',
  'not-succeeded': 'No run succeeded by the deadline.',
  attention: 'A job has begun to need attention.',
  problem: 'A job has any problem. Includes failed, missed, slow and both deadlines.',
  resolved: 'A job’s problem is over. Includes recovered.',
  incident: 'An incident opened, grew or ended.',
  summary: 'Counts the notifications over the hourly limit.',
  'cluster-problem': 'The cluster has a problem.',
  'cluster-recovered': 'The cluster’s problem is over.',
} satisfies Record<Happening | ClusterEvent, string>;

interface EventsProps {
  readonly form: ReceiverForm;
  /** The server's objection. */
  readonly fault: string | undefined;
  readonly onChange: (form: ReceiverForm) => void;
}

export function EventChoiceField({
  form,
  isNew,
  fault,
  onChange,
}: EventsProps & { readonly isNew: boolean }): ReactNode {
  const id = useId();
  const shownFault = eventListOf(form).length === 0 ? 'Select at least one event.' : fault;
  const choose = (choice: EventChoice): void =>
    onChange({ ...form, choice, ...(choice === 'selected' && { events: form.events ?? eventListOf(form) }) });
  return (
    <div className="field">
      <label htmlFor={id}>Events</label>
      <select
        id={id}
        value={form.choice}
        aria-invalid={shownFault !== undefined}
        aria-describedby={`${id}-hint`}
        onChange={({ target }) => choose(target.value as EventChoice)}
      >
        {Object.entries(CHOICES)
          .filter(([choice]) => isNew || choice !== 'default')
          .map(([choice, [label]]) => (
            <option key={choice} value={choice}>
              {label}
            </option>
          ))}
      </select>
      <small id={`${id}-hint`} className={shownFault === undefined ? undefined : 'fault'}>
        {shownFault ?? CHOICES[form.choice][1]}
      </small>
    </div>
  );
}

export function EventCheckboxes({ form, onChange }: Omit<EventsProps, 'fault'>): ReactNode {
  const id = useId();
  const events = eventListOf(form);
  const included = events.flatMap((event) => withIncludedEvents([event]).filter((other) => other !== event));
  const toggle = (event: string, isChecked: boolean): void =>
    onChange({ ...form, events: isChecked ? [...events, event] : events.filter((other) => other !== event) });
  return (
    <fieldset className="event-choices" aria-label="Selected events">
      {[...Object.keys(HAPPENINGS), ...CLUSTER_EVENT_NAMES].map((event) => (
        <div key={event}>
          <label className="check">
            <input
              type="checkbox"
              checked={events.includes(event) || included.includes(event)}
              disabled={included.includes(event)}
              aria-describedby={`${id}-${event}`}
              onChange={({ target }) => toggle(event, target.checked)}
            />
            {event}
          </label>
          <small id={`${id}-${event}`}>{HINTS[event]}</small>
        </div>
      ))}
    </fieldset>
  );
}
