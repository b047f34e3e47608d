/** A job's version history, with the option to restore a version. */
import { useState } from 'react';
import type { Version } from '../../src/api/audit/schemas.ts';
import type { FieldChange } from '../../src/api/common-schemas.ts';
import { encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { isDocument } from '../format/job-document.ts';
import { formatTimeWithZone } from '../format/time.ts';
import { noteRestored } from './last-deletion.ts';
import { RestoreLimits } from './undo-deletion.tsx';

const SHOWN = 5;

interface VersionsProps {
  readonly job: string;
  readonly zone: string;
}

/** Renders nothing for a job that has never changed. */
export function Versions({ job, zone }: VersionsProps) {
  const path = `/v1/jobs/${encodeSegment(job)}/versions`;
  const versions = useApi<readonly Version[]>(path).data?.body ?? [];
  const [shown, setShown] = useState(SHOWN);
  const [selected, setSelected] = useState<Version>();
  const { may } = usePermissions();
  const writes = useWrites();
  const current = versions.find((version) => version.current);
  const restore = ({ version, at }: Version) => {
    setSelected(undefined);
    // The server rejects the restore if the job has changed since the diff was shown.
    const headers = current === undefined ? { 'If-None-Match': '*' } : { 'If-Match': `"${current.version}"` };
    writes.mutate([{ method: 'POST', path: `${path}/${version}/restore`, headers }], {
      onSuccess: () => {
        noteRestored(job);
        showToast(`${job} was restored to the version of ${formatTimeWithZone(at, zone)}.`);
      },
    });
  };
  if (versions.length === 0 || (versions.length === 1 && current !== undefined)) return null;
  return (
    <Card title="Version history" note="newest first">
      <ol className="changes">
        {versions.slice(0, shown).map((version, place) => (
          <li key={version.version}>
            <div>
              <p>
                <b>{formatTimeWithZone(version.at, zone)}</b>
                {version.by !== null && ` by ${version.by}`}
                {version.deleted_at !== undefined &&
                  `, deleted ${formatTimeWithZone(version.deleted_at, zone)}${version.deleted_by ? ` by ${version.deleted_by}` : ''}`}
              </p>
              {version.current ? (
                <span className="soft">current</span>
              ) : (
                may('version-restore') && (
                  <button
                    type="button"
                    className="small"
                    disabled={writes.isDisabled}
                    aria-label={`Restore the version of ${formatTimeWithZone(version.at, zone)}`}
                    onClick={() => setSelected(version)}
                  >
                    Restore …
                  </button>
                )
              )}
            </div>
            {place === versions.length - 1 ? (
              <p className="soft">Oldest retained version.</p>
            ) : (
              <FieldChanges changes={version.changes} />
            )}
          </li>
        ))}
      </ol>
      {versions.length > shown && (
        <button type="button" className="older" onClick={() => setShown(shown + 50)}>
          Show older
        </button>
      )}
      <ErrorMessage error={writes.error} />
      {selected !== undefined && (
        <Restore
          job={job}
          zone={zone}
          version={selected}
          current={current}
          onNo={() => setSelected(undefined)}
          onYes={() => restore(selected)}
        />
      )}
    </Card>
  );
}

interface RestoreProps extends VersionsProps {
  readonly version: Version;
  /** Undefined if the job was deleted. */
  readonly current: Version | undefined;
  readonly onYes: () => void;
  readonly onNo: () => void;
}

function Restore({ job, zone, version, current, onYes, onNo }: RestoreProps) {
  const path = `/v1/jobs/${encodeSegment(job)}/versions/${version.version}${query({ from: current?.version })}`;
  const found = useApi<Version>(path, false);
  // Ignore the previous response, which is kept while the next one loads.
  const changes = found.data?.path === path ? found.data.body.changes : undefined;
  return (
    <Dialog
      title={`Restore ${job} as of ${formatTimeWithZone(version.at, zone)}?`}
      yes="Restore"
      isReady={changes !== undefined}
      onNo={onNo}
      onYes={onYes}
    >
      {current === undefined ? (
        <RestoreLimits action="Restoring" jobs={[job]} />
      ) : changes?.length === 0 ? (
        <p>This version is identical to the current one.</p>
      ) : (
        <>
          <p>Restoring it makes these changes:</p>
          <FieldChanges changes={changes ?? []} isWhole />
        </>
      )}
      <ErrorMessage error={found.error} />
    </Dialog>
  );
}

const LENGTH_MAX = 160;

interface FieldChangesProps {
  readonly changes: readonly FieldChange[];
  /** Disables truncation of long values. */
  readonly isWhole?: boolean;
}

/** Shows the old and new value of each field that differs between two job versions. */
function FieldChanges({ changes, isWhole = false }: FieldChangesProps) {
  const textOf = (value: unknown) => {
    const text = typeof value === 'string' ? value : JSON.stringify(value, null, isDocument(value) ? 2 : 0);
    return isWhole || text.length <= LENGTH_MAX ? text : `${text.slice(0, LENGTH_MAX)} …`;
  };
  return (
    <dl className="field-changes">
      {changes.map(({ field, before, after, secret }) => (
        <div key={field}>
          <dt>{field.replace(/^executor_config\./, '')}</dt>
          {secret === true ? (
            <dd className="soft">changed (values hidden because they may be secret)</dd>
          ) : (
            <dd>
              {isSet(before) && <del>{textOf(before)}</del>}
              {isSet(after) ? <ins>{textOf(after)}</ins> : <span className="soft">not set</span>}
            </dd>
          )}
        </div>
      ))}
    </dl>
  );
}

function isSet(value: unknown): boolean {
  return value !== null && value !== undefined && value !== '';
}
