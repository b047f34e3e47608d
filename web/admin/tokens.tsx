/** Lists, creates and revokes client tokens. */
import { type ReactNode, useState } from 'react';
import type { TokenAnswer } from '../../src/api/access/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi } from '../api/queries.ts';
import { PageHeader } from '../components/card.tsx';
import { pairsOf } from '../format/text.ts';
import { RemoveDialog } from './dialogs.tsx';
import { ListCard, Pills, RowButton, When } from './list-card.tsx';
import { type NewSecret, ShownOnce } from './shown-once.tsx';
import { TokenDialog } from './token-dialog.tsx';

export function TokensSection(): ReactNode {
  const { data, error } = useApi<readonly TokenAnswer[]>('/v1/tokens');
  const { caller } = usePermissions();
  const [isCreating, setIsCreating] = useState(false);
  const [revoking, setRevoking] = useState<string>();
  const [made, setMade] = useState<NewSecret>();
  const create = (
    <button type="button" className="main" onClick={() => setIsCreating(true)}>
      New token
    </button>
  );
  return (
    <>
      <PageHeader title="Tokens" actions={create}>
        <p>People, applications and workers authenticate with a token. Its role and scope limit what they can do.</p>
      </PageHeader>
      {made !== undefined && <ShownOnce made={made} onDone={() => setMade(undefined)} />}
      <ListCard
        noun="token"
        items={data?.body}
        error={error}
        empty="No tokens yet. Create one for each person or application."
        keyOf={({ name }) => name}
        textOf={(token) => [token.name, token.role, ...scopeOf(token)].join(' ')}
        columns={[
          ['Name', ({ name }) => name],
          ['Role', ({ role }) => role],
          ['Scope', (token) => <Pills texts={scopeOf(token)} otherwise="unrestricted" />],
          [
            'Expires',
            ({ expires_at: at }) => (at !== null && Date.parse(at) <= Date.now() ? 'expired' : <When at={at} />),
          ],
          ['Created', ({ created_at: at, by }) => <When at={at} by={by} />],
        ]}
        actions={({ name }) => <RowButton verb="Revoke" of={name} onClick={() => setRevoking(name)} />}
      />
      {isCreating && <TokenDialog onCreated={setMade} onClose={() => setIsCreating(false)} />}
      {revoking !== undefined && (
        <RemoveDialog
          verb="Revoke"
          what={`token ${revoking}`}
          request={{ method: 'DELETE', path: `/v1/tokens/${encodeSegment(revoking)}` }}
          onClose={() => setRevoking(undefined)}
        >
          Everyone who uses it loses access at once, including its workers. This cannot be undone.
          {caller?.token === revoking && <b> You are signed in with this token.</b>}
        </RemoveDialog>
      )}
    </>
  );
}

function scopeOf({ jobs, labels, nodes, su, secrets, limits, subjects, max_waiting: cap }: TokenAnswer): string[] {
  const lists = {
    jobs,
    label: labels && pairsOf(labels),
    nodes: nodes && pairsOf(nodes),
    su,
    secrets,
    limits,
    subjects,
  };
  const texts = Object.entries(lists).flatMap(([word, items]) =>
    items?.length === 0 ? [`may use no ${word}`] : (items ?? []).map((item) => `${word} ${item}`),
  );
  return cap === undefined ? texts : [...texts, `at most ${cap.toLocaleString('en')} waiting`];
}
