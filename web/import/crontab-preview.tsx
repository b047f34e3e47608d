/** The jobs and warnings of a crontab, and the button that creates the jobs. */
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { Link } from 'wouter';
import { usePermissions } from '../api/permissions.ts';
import { ServerText } from '../components/server-text.tsx';
import { count } from '../format/text.ts';
import { useJobActions } from '../jobs/actions.ts';
import { Entry } from './crontab-entry.tsx';
import { type CrontabPreview, createImported } from './crontab-requests.ts';
import { sharedNotes } from './crontab-warnings.ts';

export function PreviewCard({ preview }: { readonly preview: CrontabPreview }): ReactNode {
  const { jobs, notes } = preview;
  const actions = useJobActions();
  const { may } = usePermissions();
  const [shouldPause, setShouldPause] = useState(true);
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => heading.current?.focus(), []);
  const names = jobs.filter(({ refusal }) => refusal === undefined).map(({ document }) => document.name);
  const skipped = jobs.length - names.length + notes.filter(({ isLeftOut }) => isLeftOut).length;
  const created = actions.data?.filter(({ hasFailed }) => !hasFailed).length;
  const shared = sharedNotes(preview);
  const sharedTexts = new Set(shared.map(({ text }) => text));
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
      {shared.map(({ subject, text, isLeftOut }) => (
        <p key={text} className={isLeftOut ? 'fault' : 'warning'}>
          {subject !== '' && <b>{subject}: </b>}
          <ServerText>{text}</ServerText>
        </p>
      ))}
      <ol className="changes job-entries">
        {jobs.map((job) => (
          <Entry
            key={job.document.name}
            job={job}
            shared={sharedTexts}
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
