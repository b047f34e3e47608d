/** Shows and edits what limits a queue: its own fields, and the shared limits that it uses. */

import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Limit } from '../../src/api/cluster/schemas.ts';
import type { Job } from '../../src/api/job-schemas.ts';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { describeRetention } from '../../src/jobs/runs/retention-text.ts';
import { ApiError, encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { QUEUE_POLL_MS, useApi, useWrites } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { Field, FormContext, TextInput } from '../editor/fields.tsx';
import { defaultTextOf, labelOf, withoutMarkdown } from '../editor/labels.ts';
import { LINE, NUMBER } from '../format/field-formats.ts';
import { type Document, definitionOf, isSame, patchOf, withValue } from '../format/job-document.ts';
import { capitalize, count } from '../format/text.ts';
import { figure } from './queue-text.ts';

const OWN_LIMITS = DOCUMENT_FIELDS.filter(({ json }) => ['max_backlog', 'key_concurrency', 'key_rate'].includes(json));
/** The units that a run takes of a shared limit are easily mistaken for the limit, so only the job editor has them. */
const EDITED = OWN_LIMITS.map(({ json }) => json);

export function LimitsCard({ job }: { readonly job: Job }): ReactNode {
  const { may, isLimited } = usePermissions();
  const [dialog, setDialog] = useState<'own' | Limit>();
  const names = Object.keys(job.limits ?? {});
  const all = useApi<readonly Limit[]>(names.length === 0 ? null : '/v1/limits', QUEUE_POLL_MS).data?.body;
  const stated = definitionOf(job);
  const close = (): void => setDialog(undefined);
  const button = (text: string, what: 'own' | Limit): ReactNode => (
    <button
      type="button"
      className="small"
      aria-label={what === 'own' ? 'Edit backlog and key limits' : `${text} ${what.name}`}
      onClick={() => setDialog(what)}
    >
      {text} …
    </button>
  );
  return (
    <Card title="Limits">
      {names.map((name) => {
        const limit = all?.find((one) => one.name === name);
        const needed = job.limits?.[name] ?? 1;
        return (
          <div key={name} id={`limit-${name}`} className="shared-limit" tabIndex={-1} ref={focusIfLinked}>
            <div>
              <b>{name}</b>
              <p className="soft">{limit === undefined ? all && 'This limit does not exist.' : usageOf(limit)}</p>
              {limit !== undefined && needed > limit.units && (
                <p className="fault">No run can start: each needs {count(needed, 'unit')}.</p>
              )}
              {limit !== undefined && needed > 1 && needed <= limit.units && (
                <p className="soft">Each run takes {figure(needed)} units.</p>
              )}
            </div>
            {all !== undefined &&
              may('limit-set') &&
              !isLimited &&
              button('Change limit', limit ?? { name, units: needed, used: 0 })}
          </div>
        );
      })}
      {names.length === 0 && <p className="soft">No shared limit caps this queue’s total concurrency or rate.</p>}
      {may('put') && (
        <p className="soft source">
          To choose shared limits, or the units per run,{' '}
          <Link href={`/jobs/${encodeSegment(job.name)}/edit`}>open the job editor</Link>.
        </p>
      )}
      <div className="shared-limit own-limits">
        <b>Backlog and keys</b>
        {may('put') && button('Edit', 'own')}
      </div>
      <table className="facts limits">
        <tbody>
          {OWN_LIMITS.map((field) => (
            <tr key={field.json}>
              <th scope="row">{labelOf(field.json)}</th>
              <td className={stated[field.json] === undefined ? 'num soft' : 'num'}>
                {textOf(stated[field.json] ?? defaultTextOf(field))}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <p className="soft">{describeRetention(job)}</p>
      {dialog === 'own' && <OwnLimitsDialog name={job.name} stated={stated} onClose={close} />}
      {typeof dialog === 'object' && <SharedLimitDialog limit={dialog} onClose={close} />}
    </Card>
  );
}

/** How long the rest of the page may take to load. */
const LOADING_MS = 5_000;

/**
 * The browser looks for the anchor before the card exists, and the cards above it grow as they load. So keep it in view
 * until the user takes over.
 */
function focusIfLinked(anchor: HTMLElement | null): (() => void) | undefined {
  if (anchor === null || location.hash !== `#${encodeSegment(anchor.id)}`) return undefined;
  const observer = new ResizeObserver(() => anchor.scrollIntoView({ block: 'center' }));
  const stop = (): void => observer.disconnect();
  const signal = AbortSignal.timeout(LOADING_MS);
  signal.addEventListener('abort', stop);
  for (const event of ['wheel', 'pointerdown', 'keydown']) addEventListener(event, stop, { signal, passive: true });
  observer.observe(document.body);
  anchor.focus();
  return stop;
}

function textOf(value: unknown): string {
  return typeof value === 'number' ? figure(value) : String(value);
}

function usageOf({ used, units, rate }: Limit): string {
  return `${figure(used)} of ${figure(units)} in use, ${rate === undefined ? 'no rate limit' : `at most ${rate}`}`;
}

/** Sends only the changed fields, so that it does not overwrite another user's edit. */
function OwnLimitsDialog(props: {
  readonly name: string;
  readonly stated: Document;
  readonly onClose: () => void;
}): ReactNode {
  const { name, stated, onClose } = props;
  const [before] = useState(stated);
  const [document, setDocument] = useState(stated);
  const writes = useWrites();
  const changed = EDITED.filter((json) => !isSame(document[json], before[json]));
  const faults = writes.error instanceof ApiError ? writes.error.faults : [];
  const change = (path: string, value: unknown): void => {
    writes.reset();
    setDocument((draft) => withValue(draft, path, value));
  };
  const save = (): void => {
    const body = Object.fromEntries(changed.map((json) => [json, patchOf(before[json], document[json])]));
    writes.mutate([{ method: 'PUT', path: `/v1/queues/${encodeSegment(name)}`, body }], {
      onSuccess: () => {
        showToast(`The limits of ${name} were saved.`);
        onClose();
      },
    });
  };
  return (
    <Dialog
      title={`Backlog and key limits of ${name}`}
      yes="Save"
      isReady={changed.length > 0 && !writes.isDisabled}
      onYes={save}
      onNo={onClose}
    >
      <p>Leave a field empty for its default.</p>
      <FormContext value={{ document, faults, change }}>
        {OWN_LIMITS.map((field) => (
          <Field
            key={field.json}
            path={field.json}
            label={labelOf(field.json)}
            hint={capitalize(withoutMarkdown(field.meaning))}
          >
            {(control) => (
              <TextInput
                {...control}
                format={field.kind.type === 'rate' ? LINE : NUMBER}
                placeholder={defaultTextOf(field)}
              />
            )}
          </Field>
        ))}
      </FormContext>
      {faults.length === 0 && <ErrorMessage error={writes.error} />}
    </Dialog>
  );
}

function SharedLimitDialog({ limit, onClose }: { readonly limit: Limit; readonly onClose: () => void }): ReactNode {
  const [units, setUnits] = useState(String(limit.units));
  const [rate, setRate] = useState(limit.rate ?? '');
  const writes = useWrites();
  const save = (): void => {
    const path = `/v1/limits/${encodeSegment(limit.name)}${query({ units, rate: rate.trim() || 'none' })}`;
    writes.mutate([{ method: 'PUT', path }], {
      onSuccess: () => {
        showToast(`The shared limit ${limit.name} was saved.`);
        onClose();
      },
    });
  };
  return (
    <Dialog title={`Shared limit ${limit.name}`} yes="Save" isReady={!writes.isDisabled} onYes={save} onNo={onClose}>
      <p>A change applies to every job that uses this limit.</p>
      <label>
        Concurrency
        <input type="number" min={0} required value={units} onChange={({ target }) => setUnits(target.value)} />
        <small>Units that can be in use at once. 0 blocks the jobs.</small>
      </label>
      <label>
        Rate
        <input value={rate} placeholder="no rate limit" onChange={({ target }) => setRate(target.value)} />
        <small>For example, 100/minute.</small>
      </label>
      <ErrorMessage error={writes.error} />
    </Dialog>
  );
}
