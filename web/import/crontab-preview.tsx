/** The jobs and warnings of a crontab, and the button that creates the jobs. */
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { Link } from 'wouter';
import { encodeSegment } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { count } from '../format/text.ts';
import { formatTimeWithZone, useZone } from '../format/time.ts';
import { type ActionResult, useJobActions } from '../jobs/actions.ts';
import { type CrontabPreview, createImported, type PreviewedJob } from './crontab-requests.ts';

export function PreviewCard({ jobs, notes }: CrontabPreview): ReactNode {
  const actions = useJobActions();
  const { may } = usePermissions();
  const [shouldPause, setShouldPause] = useState(true);
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => heading.current?.focus(), []);
  const names = jobs.filter(({ refusal }) => refusal === undefined).map(({ document }) => document.name);
  const skipped = jobs.length - names.length + notes.filter(({ isLeftOut }) => isLeftOut).length;
  const created = actions.data?.filter(({ hasFailed }) => !hasFailed).length;
  const create = (): void =>
    actions.mutate(
      { jobs: names, order: createImported(jobs, shouldPause) },
      { onSuccess: () => heading.current?.focus() },
    );
  return (
    <section className="card paragraphs">
      <h2 ref={heading} tabIndex={-1}>
        {created === undefined
          ? `${count(names.length, 'job')} to create`
          : `${created} of ${count(names.length, 'job')} created`}
        {skipped > 0 && `, ${count(skipped, 'line')} skipped`}
      </h2>
      {created !== undefined && created > 0 && (
        <p>
          Remove the imported lines from the crontab, so that they do not run twice.{' '}
          {shouldPause ? (
            <Link href="/jobs?paused=true">Then resume the jobs</Link>
          ) : (
            <Link href="/jobs">All jobs</Link>
          )}
        </p>
      )}
      {created !== undefined && created < names.length && (
        <p>To try the failed jobs again, preview the crontab again.</p>
      )}
      {notes.map(({ place, text, isLeftOut }) => (
        <p key={`${place} ${text}`} className={isLeftOut ? 'fault' : 'warning'}>
          {place !== '' && `Line ${place}${isLeftOut ? ' is skipped' : ''}: `}
          {text}
        </p>
      ))}
      <ol className="changes job-entries">
        {jobs.map((job) => (
          <Entry
            key={job.document.name}
            job={job}
            result={actions.data?.find((one) => one.job === job.document.name)}
          />
        ))}
      </ol>
      {!may('put') && <p className="soft">Creating jobs requires the operator role.</p>}
      {may('put') && names.length > 0 && created === undefined && (
        <>
          <label className="check">
            <input
              type="checkbox"
              checked={shouldPause}
              disabled={actions.isPending}
              onChange={({ target }) => setShouldPause(target.checked)}
            />
            Create the jobs paused
          </label>
          <button type="button" className="main" disabled={actions.isDisabled} onClick={create}>
            {actions.isPending ? `${actions.done} of ${names.length} done` : `Create ${count(names.length, 'job')}`}
          </button>
        </>
      )}
    </section>
  );
}

function Entry({ job, result }: { readonly job: PreviewedJob; readonly result: ActionResult | undefined }): ReactNode {
  const { document, place, notes, plan, refusal } = job;
  const zone = useZone(plan?.zone);
  const next = refusal === undefined && result === undefined ? plan?.next_after?.[0] : undefined;
  return (
    <li className="paragraphs">
      <p>
        <b>{document.name}</b>{' '}
        <span className="soft">
          line {place}, <code>{String(document['schedule'])}</code> {plan?.zone}
          {next !== undefined && `, next due ${formatTimeWithZone(next, zone)}`}
        </span>
      </p>
      <pre>{String(document['command'])}</pre>
      {[...new Set([...notes, ...(plan?.warnings ?? [])])].map((text) => (
        <p key={text} className="warning">
          {text}
        </p>
      ))}
      {refusal !== undefined && <p className="fault">Skipped: {refusal}</p>}
      {result !== undefined && (
        <p className={result.hasFailed ? 'fault' : ''}>
          <Link href={`/jobs/${encodeSegment(result.job)}`}>{result.job}</Link> {result.text}.
        </p>
      )}
    </li>
  );
}
