/** Lists, sets and deletes secrets. No response contains a value. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Secret } from '../../src/api/secrets/schemas.ts';
import { MASKED_CHARACTERS_MIN } from '../../src/base/text/mask-sign.ts';
import { describeUsers } from '../../src/jobs/secrets/describe-users.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { PageHeader } from '../components/card.tsx';
import { showToast } from '../components/toast.ts';
import { Field, FormDialog, nameFault, RemoveDialog } from './dialogs.tsx';
import { ListCard, RowButton, When } from './list-card.tsx';

export function SecretsSection(): ReactNode {
  const { data, error } = useApi<readonly Secret[]>('/v1/secrets');
  // The name of the secret to update, or '' for a new one.
  const [setting, setSetting] = useState<string>();
  const [deleting, setDeleting] = useState<string>();
  const affected = data?.body.find(({ name }) => name === deleting)?.used_by;
  const create = (
    <button type="button" className="main" onClick={() => setSetting('')}>
      New secret
    </button>
  );
  return (
    <>
      <PageHeader title="Secrets" actions={create}>
        <p>
          Jobs refer to a secret as <code>{`\${secret:NAME}`}</code>. Values are stored encrypted and are never shown.
        </p>
      </PageHeader>
      <ListCard
        noun="secret"
        items={data?.body}
        error={error}
        empty="No secrets yet. Store passwords and API keys here instead of in jobs."
        keyOf={({ name }) => name}
        columns={[
          ['Name', (secret) => <Name secret={secret} />],
          ['Used by', ({ used_by: users }) => (users ? <Users users={users} /> : <span className="soft">no job</span>)],
          ['Updated', ({ modified_at: at, by }) => <When at={at} by={by} />],
          ['Created', ({ created_at: at }) => <When at={at} />],
        ]}
        actions={({ name }) => (
          <>
            <RowButton verb="Update" of={name} onClick={() => setSetting(name)} />{' '}
            <RowButton verb="Delete" of={name} onClick={() => setDeleting(name)} />
          </>
        )}
      />
      {setting !== undefined && (
        <SecretDialog updated={setting} known={data?.body ?? []} onClose={() => setSetting(undefined)} />
      )}
      {deleting !== undefined && (
        <RemoveDialog
          verb="Delete"
          what={`secret ${deleting}`}
          request={{ method: 'DELETE', path: `/v1/secrets/${encodeSegment(deleting)}${affected ? '?force=true' : ''}` }}
          onClose={() => setDeleting(undefined)}
        >
          {affected ? (
            <>
              It is used by <b>{describeUsers(affected)}</b>, which will fail without it.
            </>
          ) : (
            'No job definition refers to it.'
          )}{' '}
          This cannot be undone.
        </RemoveDialog>
      )}
    </>
  );
}

function Name({ secret }: { readonly secret: Secret }): ReactNode {
  return (
    <>
      {secret.name}
      {secret.is_old_key === true && <small>encrypted with an earlier cluster key: run carillon secret rekey</small>}
    </>
  );
}

function Users({ users: { count, jobs } }: { readonly users: NonNullable<Secret['used_by']> }): ReactNode {
  return (
    <span className="pills">
      {jobs.map((job) => (
        <Link key={job} href={`/jobs/${encodeSegment(job)}`}>
          {job}
        </Link>
      ))}
      {count > jobs.length && <span>and {count - jobs.length} more</span>}
    </span>
  );
}

interface SecretDialogProps {
  readonly updated: string;
  readonly known: readonly Secret[];
  readonly onClose: () => void;
}

function SecretDialog({ updated, known, onClose }: SecretDialogProps): ReactNode {
  const [name, setName] = useState(updated);
  const [value, setValue] = useState('');
  const isReplacing = known.some((secret) => secret.name === name);
  const [isUnmasked, setIsUnmasked] = useState(false);
  const isShort = value !== '' && value.length < MASKED_CHARACTERS_MIN;
  const isValid = name !== '' && nameFault(name) === undefined && value !== '' && (!isShort || isUnmasked);
  const path = `/v1/secrets/${encodeSegment(name)}${isShort ? '?unmasked=true' : ''}`;
  return (
    <FormDialog
      title={updated === '' ? 'New secret' : `Update secret ${updated}`}
      yes={isReplacing ? 'Replace' : 'Save'}
      request={isValid ? { method: 'PUT', path, body: { value } } : undefined}
      onDone={() => showToast(`Secret ${name} was saved.`)}
      onClose={onClose}
    >
      {(faultOf) => (
        <>
          {updated === '' && (
            <Field
              label="Name"
              value={name}
              onChange={setName}
              hint={isReplacing ? 'This secret exists. Its value will be replaced.' : 'Such as db-password.'}
              fault={nameFault(name)}
            />
          )}
          <Field
            label="Value"
            value={value}
            onChange={setValue}
            hint="Stored exactly as entered, including line breaks. At most 16 KiB."
            fault={faultOf('value')}
            isMultiline
          />
          {isShort && (
            <label className="check">
              <input type="checkbox" checked={isUnmasked} onChange={({ target }) => setIsUnmasked(target.checked)} />
              <span>Store it although it is too short to be masked in job output</span>
            </label>
          )}
        </>
      )}
    </FormDialog>
  );
}
