/** Whether backups are healthy, where they go and when the next is due, and the download of a new backup. */
import { useMutation } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import type { BackupStatus } from '../../src/api/backup/schemas.ts';
import type { Cluster } from '../../src/api/cluster/schemas.ts';
import { fetchResponse, warningsOf } from '../api/client.ts';
import { saveResponse } from '../api/download.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi } from '../api/queries.ts';
import { recordWarning } from '../api/write-warnings.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { capitalize, withLocalTimes } from '../format/text.ts';
import { formatTimeWithZone, useNow, useZone } from '../format/time.ts';
import { backupFacts, backupVerdict, isBackupProblem } from './backup-text.ts';

export function BackupsCard({ cluster }: { readonly cluster: Cluster | undefined }): ReactNode {
  const found = useApi<BackupStatus>('/v1/cluster/backups');
  const status = found.data?.body;
  const zone = useZone();
  const { caller, may, isLimited } = usePermissions();
  const download = useMutation({ mutationFn: downloadBackup });
  const problems = cluster?.problems?.filter(isBackupProblem) ?? [];
  // Only a leader finds problems, and scoped tokens cannot see them.
  const seesProblems = caller !== undefined && !isLimited && Boolean(cluster?.leader);
  const verdict = status && backupVerdict(status, seesProblems ? problems : undefined);
  return (
    <Card title="Backups" note={status?.checked_at && `as of ${formatTimeWithZone(status.checked_at, zone)}`}>
      <div className="paragraphs">
        {verdict !== undefined && (
          <p>
            <StatusLabel kind={verdict.kind}>
              <b>{verdict.title}</b>
            </StatusLabel>{' '}
            {verdict.detail}{' '}
            {status?.state === 'off' && <ManualLink section="backup#scheduled-backups">Set up backups</ManualLink>}
          </p>
        )}
        {problems.map(({ kind, subject, text }) => (
          <p key={`${kind} ${subject}`} className="fault">
            {capitalize(withLocalTimes(text, zone))}. <ManualLink problem={kind} />
          </p>
        ))}
        {status !== undefined && status.state !== 'off' && <Facts status={status} zone={zone} />}
        {may('backup') && !isLimited && (
          <button type="button" onClick={() => download.isPending || download.mutate()}>
            {download.isPending ? 'Downloading …' : 'Download a backup'}
          </button>
        )}
        <ErrorMessage error={download.error ?? found.error} />
        <p className="soft" role="status">
          {download.isSuccess && 'The backup was downloaded. '}
          To restore a backup into a new cluster, run <code>carillon restore {download.data ?? 'FILE'}</code>.{' '}
          <ManualLink section="backup#restore">How to restore</ManualLink>
        </p>
      </div>
    </Card>
  );
}

function Facts({ status, zone }: { readonly status: BackupStatus; readonly zone: string }): ReactNode {
  const nowMs = useNow();
  return (
    <table className="facts backups">
      <tbody>
        {status.location !== undefined && (
          <tr>
            <th scope="row">Location</th>
            <td>
              <code>{status.location}</code>
            </td>
          </tr>
        )}
        {backupFacts(status, zone, nowMs).map(([name, text]) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>{text}</td>
          </tr>
        ))}
        {status.continuous === false && (
          <tr>
            <th scope="row">Continuous backup</th>
            <td>
              Off. <ManualLink section="backup#continuous-backup">Turn it on</ManualLink>
            </td>
          </tr>
        )}
      </tbody>
    </table>
  );
}

/** Returns the file's name. */
async function downloadBackup(): Promise<string> {
  const response = await fetchResponse('/v1/backup', {});
  const name = /filename="(.+)"/.exec(response.headers.get('Content-Disposition') ?? '')?.[1] ?? 'carillon.jsonl.gz';
  await saveResponse(response, name);
  recordWarning('/v1/backup', warningsOf(response));
  return name;
}
