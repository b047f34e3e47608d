/** Turns a pasted crontab into jobs. */
import { useIsMutating, useMutation } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { hasUserColumn, readCrontabLines } from '../../src/jobs/import/crontab-lines.ts';
import { Field, pairsIn } from '../admin/dialogs.tsx';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { LOCAL_ZONE } from '../format/time.ts';
import { PreviewCard } from '../import/crontab-preview.tsx';
import { previewCrontab } from '../import/crontab-requests.ts';

const INITIAL = { text: '', zone: LOCAL_ZONE, userColumn: '', user: '', home: '', prefix: '', tags: '', labels: '' };

export function ImportPage(): ReactNode {
  const [form, setForm] = useState(INITIAL);
  const preview = useMutation({ mutationFn: previewCrontab });
  const isBusy = useIsMutating() > 0;
  const change = (field: keyof typeof INITIAL, value: string): void => {
    setForm({ ...form, [field]: value });
    // Only jobs that the user has seen may be created.
    preview.reset();
  };
  const bind = (field: keyof typeof INITIAL) => ({
    value: form[field],
    onChange: (value: string) => change(field, value),
  });
  const { text } = form;
  const commands = readCrontabLines(text).entries.map(({ command }) => command);
  const hasUsers = form.userColumn === '' ? hasUserColumn('', text, commands) : form.userColumn === 'yes';
  const [zone, tags, labels] = [form.zone.trim(), pairsIn(form.tags), pairsIn(form.labels)];
  const isReady = text.trim() !== '' && zone !== '' && hasUsers !== undefined && !tags.fault && !labels.fault;
  const submit = (): void => {
    const [user, home, host] = [form.user, form.home, form.prefix].map((value) => value.trim() || undefined);
    if (isReady) preview.mutate({ text, zone, hasUsers, user, home, host, tags: tags.pairs, labels: labels.pairs });
  };
  return (
    <div className="import">
      <PageHeader title="Import a crontab">
        <p>
          Each entry becomes a job. Existing jobs are never replaced. <ManualLink section="reference/imports" />
        </p>
      </PageHeader>
      <form
        className="card"
        onSubmit={(event) => {
          event.preventDefault();
          submit();
        }}
      >
        <fieldset disabled={isBusy}>
          <Field
            label="Crontab"
            isMultiline
            hint="Paste the output of crontab -l, or a file from /etc/cron.d."
            {...bind('text')}
          />
          <div className="pair">
            <Field
              label="Time zone"
              hint="The zone of the machine that runs cron."
              fault={zone === '' ? 'Enter a time zone, such as UTC.' : undefined}
              {...bind('zone')}
            />
            <div className="field">
              <label htmlFor="user-column">User column</label>
              <select
                id="user-column"
                value={form.userColumn}
                onChange={({ target }) => change('userColumn', target.value)}
              >
                <option value="">Detect</option>
                <option value="yes">Yes, as in /etc/crontab</option>
                <option value="no">No, as in crontab -l</option>
              </select>
              {hasUsers === undefined && (
                <small className="fault" role="alert">
                  Is the word after each schedule a user name? Choose Yes or No.
                </small>
              )}
            </div>
            {hasUsers !== true && (
              <>
                <Field label="User" hint="Optional. The user to run the commands as." {...bind('user')} />
                <Field label="Home directory" hint="Optional. Where the commands start." {...bind('home')} />
              </>
            )}
            <Field
              label="Node tags"
              hint="Such as host=db1. Without tags, a job runs on any one node."
              fault={tags.fault}
              {...bind('tags')}
            />
            <Field label="Name prefix" hint="Optional. For example, the name of the machine." {...bind('prefix')} />
            <Field label="Labels" hint="Optional. For example, team=db." fault={labels.fault} {...bind('labels')} />
          </div>
          <button type="submit" className={preview.isSuccess ? '' : 'main'} disabled={!isReady}>
            Preview
          </button>
        </fieldset>
        <ErrorMessage error={preview.error} />
      </form>
      {preview.isSuccess && <PreviewCard key={preview.submittedAt} preview={preview.data} />}
    </div>
  );
}
