/** Lists, creates and revokes join tokens. */
import { type ReactNode, useState } from 'react';
import type { JoinTokenAnswer, NewJoinToken } from '../../src/api/agents/schemas.ts';
import { joinInstructions } from '../../src/base/text/join-command.ts';
import { useApi } from '../api/queries.ts';
import { PageHeader } from '../components/card.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { pairsOf } from '../format/text.ts';
import { Field, FormDialog, pairsIn, RemoveDialog } from './dialogs.tsx';
import { ListCard, Pills, RowButton, When } from './list-card.tsx';
import { type NewSecret, ShownOnce } from './shown-once.tsx';

const STATES = { active: 'active', used: 'used up', expired: 'expired' } as const;

export function JoinTokensSection(): ReactNode {
  const { data, error } = useApi<readonly JoinTokenAnswer[]>('/v1/join-tokens');
  const [isCreating, setIsCreating] = useState(false);
  const [revoking, setRevoking] = useState<string>();
  const [made, setMade] = useState<NewSecret>();
  const create = (
    <button type="button" className="main" onClick={() => setIsCreating(true)}>
      New join token
    </button>
  );
  return (
    <>
      <PageHeader title="Join tokens" actions={create}>
        <p>An agent presents a join token once, and receives an identity of its own instead of the cluster key.</p>
      </PageHeader>
      {made !== undefined && <ShownOnce made={made} onDone={() => setMade(undefined)} />}
      <ListCard
        noun="join token"
        items={data?.body}
        error={error}
        empty="No join tokens yet. Create one to add an agent."
        keyOf={({ id }) => id}
        textOf={({ id, description = '', state, tags }) => [id, description, STATES[state], ...pairsOf(tags)].join(' ')}
        columns={[
          ['ID', (token) => <Name token={token} />],
          [
            'State',
            ({ state }) => <StatusLabel kind={state === 'active' ? 'ok' : 'skip'}>{STATES[state]}</StatusLabel>,
          ],
          ['Uses', ({ uses, max_uses: most }) => `${uses} of ${most ?? 'unlimited'}`],
          ['Tags', ({ tags }) => <Pills texts={pairsOf(tags)} otherwise={tags === null ? 'any' : 'none'} />],
          ['Expires', ({ expires_at: at }) => <When at={at} />],
          ['Created', ({ created_at: at, by }) => <When at={at} by={by} />],
        ]}
        actions={({ id }) => <RowButton verb="Revoke" of={id} onClick={() => setRevoking(id)} />}
      />
      {isCreating && <JoinTokenDialog onCreated={setMade} onClose={() => setIsCreating(false)} />}
      {revoking !== undefined && (
        <RemoveDialog
          verb="Revoke"
          what={`join token ${revoking}`}
          request={{ method: 'DELETE', path: `/v1/join-tokens/${revoking}` }}
          onClose={() => setRevoking(undefined)}
        >
          No more agents can join with it. Agents that have joined keep their identities.
        </RemoveDialog>
      )}
    </>
  );
}

function Name({
  token: { id, description, max_offline: maxOffline, is_old_key: isOldKey },
}: {
  readonly token: JoinTokenAnswer;
}): ReactNode {
  return (
    <>
      <code>{id}</code>
      {description !== undefined && <small>{description}</small>}
      {maxOffline !== undefined && <small>ephemeral: agents expire after {maxOffline} offline</small>}
      {isOldKey === true && <small>created with an earlier cluster key</small>}
    </>
  );
}

function JoinTokenDialog(props: {
  readonly onCreated: (made: NewSecret) => void;
  readonly onClose: () => void;
}): ReactNode {
  const [description, setDescription] = useState('');
  const [tags, setTags] = useState('');
  const [isAnyTags, setIsAnyTags] = useState(false);
  const [expires, setExpires] = useState('');
  const [uses, setUses] = useState('');
  const [isEphemeral, setIsEphemeral] = useState(false);
  const { pairs, fault } = pairsIn(isAnyTags ? '' : tags);
  const body = {
    description,
    tags: pairs,
    any_tags: isAnyTags,
    expires: expires.trim(),
    uses: uses.trim(),
    ...(isEphemeral && { ephemeral: true }),
  };
  return (
    <FormDialog<NewJoinToken>
      title="New join token"
      yes="Create"
      request={fault === undefined ? { method: 'POST', path: '/v1/join-tokens', body } : undefined}
      onDone={({ body: made }) => {
        const { advice, command } = joinInstructions(made);
        const texts = Object.entries({ command, token: made.token });
        props.onCreated({
          title: `Join token ${made.id} was created`,
          texts,
          advice: `${advice} the command.`,
        });
      }}
      onClose={props.onClose}
    >
      {(faultOf) => (
        <>
          <Field label="Description" value={description} onChange={setDescription} fault={faultOf('description')} />
          <div className="pair">
            <Field
              label="Expires"
              value={expires}
              onChange={setExpires}
              placeholder="1h"
              hint="Such as 30m or 7d, or never."
              fault={faultOf('expires')}
            />
            <Field
              label="Uses"
              value={uses}
              onChange={setUses}
              placeholder="1"
              hint="A number of agents, or unlimited."
              fault={faultOf('uses')}
            />
          </div>
          <label className="check">
            <input type="checkbox" checked={isEphemeral} onChange={({ target }) => setIsEphemeral(target.checked)} />
            Ephemeral, for autoscaling: offline agents are removed, and replacements take over their names
          </label>
          <label className="check">
            <input type="checkbox" checked={isAnyTags} onChange={({ target }) => setIsAnyTags(target.checked)} />
            Agents choose their own tags, and so which jobs and secrets they receive
          </label>
          {!isAnyTags && (
            <Field
              label="Tags"
              value={tags}
              onChange={setTags}
              hint="The agents get exactly these, such as role=web, zone=a."
              fault={fault ?? faultOf('tags')}
            />
          )}
        </>
      )}
    </FormDialog>
  );
}
