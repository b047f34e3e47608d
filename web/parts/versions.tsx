/** A job's version history, with the option to restore a version. */
import { useState } from 'react';
import type { Version } from '../../src/api/rows/audit-answers.ts';
import { part, query } from '../api.ts';
import { useApi, useOrders } from '../data.ts';
import { say } from '../notices.ts';
import { useRights } from '../rights.ts';
import { clockAndZone } from '../time.ts';
import { Card, Problem } from './card.tsx';
import { Dialog } from './dialog.tsx';
import { FieldChanges } from './field-changes.tsx';

const SHOWN = 5;

interface VersionsProps {
  readonly job: string;
  readonly zone: string;
}

/** Renders nothing for a job that has never changed. */
export function Versions({ job, zone }: VersionsProps) {
  const path = `/v1/jobs/${part(job)}/versions`;
  const versions = useApi<readonly Version[]>(path).data?.body ?? [];
  const [shown, setShown] = useState(SHOWN);
  const [asked, setAsked] = useState<Version>();
  const { may } = useRights();
  const orders = useOrders();
  const current = versions.find((version) => version.current);
  const restore = ({ version, at }: Version) => {
    setAsked(undefined);
    // The server rejects the restore if the job has changed since the diff was shown.
    const headers = current === undefined ? { 'If-None-Match': '*' } : { 'If-Match': `"${current.version}"` };
    orders.mutate([{ method: 'POST', path: `${path}/${version}/restore`, headers }], {
      onSuccess: () => say(`${job} was restored to the version of ${clockAndZone(at, zone)}.`),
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
                <b>{clockAndZone(version.at, zone)}</b>
                {version.by !== null && ` by ${version.by}`}
                {version.deleted_at !== undefined &&
                  `, deleted ${clockAndZone(version.deleted_at, zone)}${version.deleted_by ? ` by ${version.deleted_by}` : ''}`}
              </p>
              {version.current ? (
                <span className="soft">current</span>
              ) : (
                may('version-restore') && (
                  <button
                    type="button"
                    className="small"
                    disabled={orders.isDisabled}
                    aria-label={`Restore the version of ${clockAndZone(version.at, zone)}`}
                    onClick={() => setAsked(version)}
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
      <Problem error={orders.error} />
      {asked !== undefined && (
        <Restore
          job={job}
          zone={zone}
          version={asked}
          current={current}
          onNo={() => setAsked(undefined)}
          onYes={() => restore(asked)}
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
  const path = `/v1/jobs/${part(job)}/versions/${version.version}${query({ from: current?.version })}`;
  const found = useApi<Version>(path, false);
  // Ignore the previous response, which is kept while the next one loads.
  const changes = found.data?.path === path ? found.data.body.changes : undefined;
  return (
    <Dialog
      title={`Restore ${job} as of ${clockAndZone(version.at, zone)}?`}
      yes="Restore"
      isReady={changes !== undefined}
      onNo={onNo}
      onYes={onYes}
    >
      {current === undefined ? (
        <p>The job was deleted. Restoring it brings back its definition, but not its run history.</p>
      ) : changes?.length === 0 ? (
        <p>This version is identical to the current one.</p>
      ) : (
        <>
          <p>Restoring it makes these changes:</p>
          <FieldChanges changes={changes ?? []} isWhole />
        </>
      )}
      <Problem error={found.error} />
    </Dialog>
  );
}
