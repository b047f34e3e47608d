/** The last scheduled backup, the periods in the archive, and the download of a new backup. */
import { useMutation } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import type { BackupStatus } from '../../src/api/backup/schemas.ts';
import type { Cluster } from '../../src/api/cluster/schemas.ts';
import { fetchResponse, warningOf } from '../api/client.ts';
import { saveResponse } from '../api/download.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi } from '../api/queries.ts';
import { recordWarning } from '../api/write-warnings.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { capitalize } from '../format/text.ts';
import { formatTimeWithZone, fromNow, useNow, useZone } from '../format/time.ts';

const PERIODS_MAX = 3;

export function BackupsCard({ problems = [] }: { readonly problems: Cluster['problems'] }): ReactNode {
  const found = useApi<BackupStatus>('/v1/cluster/backups');
  const status = found.data?.body;
  const zone = useZone();
  const { may, isLimited } = usePermissions();
  const download = useMutation({ mutationFn: downloadBackup });
  return (
    <Card title="Backups" note={status?.checked_at && `as of ${formatTimeWithZone(status.checked_at, zone)}`}>
      <div className="paragraphs">
        {status !== undefined && <StoredBackups status={status} zone={zone} />}
        {problems
          .filter(({ kind }) => /backup|archive/.test(kind))
          .map(({ kind, subject, text }) => (
            <p key={`${kind} ${subject}`} className="fault">
              {capitalize(text)}. <ManualLink problem={kind} />
            </p>
          ))}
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

function StoredBackups({ status, zone }: { readonly status: BackupStatus; readonly zone: string }): ReactNode {
  const nowMs = useNow();
  const { state, last_backup_at: last, archive } = status;
  if (state === 'pending') return <p>Reading the backup directory …</p>;
  if (state === 'off')
    return (
      <p>
        This server takes no scheduled backups.{' '}
        <ManualLink section="backup#scheduled-backups">Set up backups</ManualLink>
      </p>
    );
  if (state !== 'ok')
    return <p className="fault">This server cannot read the backup directory. Its log has the cause.</p>;
  const periods = archive
    ?.slice(-PERIODS_MAX)
    .map(({ from, to }) => `from ${formatTimeWithZone(from, zone)} to ${formatTimeWithZone(to, zone)}`);
  return (
    <>
      <p>
        <b>Last scheduled backup:</b>{' '}
        {last ? `${formatTimeWithZone(last, zone)} (${fromNow(last, nowMs)})` : 'none yet'}
      </p>
      <p>
        <b>Archive:</b>{' '}
        {periods === undefined ? (
          <ManualLink section="backup#continuous-backup">continuous backup is off</ManualLink>
        ) : (
          periods.join(', and after a gap ') || 'nothing can be restored yet'
        )}
      </p>
    </>
  );
}

/** Returns the file's name. */
async function downloadBackup(): Promise<string> {
  const response = await fetchResponse('/v1/backup', {});
  const name = /filename="(.+)"/.exec(response.headers.get('Content-Disposition') ?? '')?.[1] ?? 'carillon.jsonl.gz';
  await saveResponse(response, name);
  recordWarning('/v1/backup', warningOf(response));
  return name;
}
