/** The form for a new client token. */
import { type ReactNode, useState } from 'react';
import { type Role, TOKEN_ROLES } from '../../src/jobs/role.ts';
import { encodeSegment } from '../api/client.ts';
import { capitalize } from '../format/text.ts';
import { Field, FormDialog, nameFault, pairsIn } from './dialogs.tsx';
import type { NewSecret } from './shown-once.tsx';

/** Each field of the request, its label and its hint. */
const SCOPE = [
  ['jobs', 'Jobs', 'Name patterns, such as backup-*.'],
  ['labels', 'Labels', 'Its jobs must have all of them, such as team=db.'],
  ['nodes', 'Node tags', 'Its jobs must require them, such as role=db. Empty: any node.'],
  ['su', 'System users', 'Allowed for su. Empty: none, if it has a scope.'],
  ['secrets', 'Secrets', 'Patterns, such as db-*. Empty: none, if it has a scope.'],
  ['limits', 'Shared limits', 'Patterns, or none. Empty: any.'],
  ['subjects', 'NATS subjects', 'Such as orders.>, or none.'],
  ['max_waiting', 'Waiting runs', 'A cap for all its jobs together. Empty: no cap.'],
] as const;

export function TokenDialog(props: {
  readonly onCreated: (made: NewSecret) => void;
  readonly onClose: () => void;
}): ReactNode {
  const [name, setName] = useState('');
  const [role, setRole] = useState<Role>('viewer');
  const [expires, setExpires] = useState('90d');
  const [texts, setTexts] = useState<Readonly<Record<string, string>>>({});
  const canHaveScope = role !== 'admin' && role !== 'metrics';
  const fields = (canHaveScope ? SCOPE : []).map(([field, label, hint]) => {
    const text = texts[field] ?? '';
    const isMap = field === 'labels' || field === 'nodes';
    const { pairs, fault } = pairsIn(isMap ? text : '');
    return { field, label, hint, text, fault, value: isMap ? pairs : text.trim() || undefined };
  });
  const isValid = name !== '' && nameFault(name) === undefined && fields.every(({ fault }) => fault === undefined);
  const scope = Object.fromEntries(fields.map(({ field, value }) => [field, value]));
  const body = { role, expires: expires.trim(), ...scope };
  return (
    <FormDialog<{ readonly token: string }>
      title="New token"
      yes="Create"
      request={isValid ? { method: 'POST', path: `/v1/tokens/${encodeSegment(name)}`, body } : undefined}
      onDone={({ body: { token } }) => {
        const advice = 'Clients read it from CARILLON_TOKEN.';
        props.onCreated({ title: `Token ${name} was created`, texts: [['token', token]], advice });
      }}
      onClose={props.onClose}
    >
      {(faultOf) => (
        <>
          <Field label="Name" value={name} onChange={setName} hint="Who or what will use it." fault={nameFault(name)} />
          <div className="pair">
            <div className="field">
              <label htmlFor="role">Role</label>
              <select
                id="role"
                value={role}
                aria-describedby="role-hint"
                onChange={({ target }) => setRole(target.value as Role)}
              >
                {Object.keys(TOKEN_ROLES).map((one) => (
                  <option key={one}>{one}</option>
                ))}
              </select>
              <small id="role-hint">{capitalize(TOKEN_ROLES[role])}.</small>
            </div>
            <Field
              label="Expires"
              value={expires}
              onChange={setExpires}
              placeholder="never"
              hint="Such as 12h or 90d. Empty: never."
              fault={faultOf('expires')}
            />
          </div>
          <p>
            {canHaveScope
              ? 'Scope: leave all fields empty for an unrestricted token. Separate values with commas.'
              : `${role === 'admin' ? 'An admin' : 'A metrics'} token cannot have a scope.`}
          </p>
          <div className="pair">
            {fields.map(({ field, label, hint, text, fault }) => (
              <Field
                key={field}
                label={label}
                value={text}
                onChange={(value) => setTexts({ ...texts, [field]: value })}
                hint={hint}
                fault={fault ?? faultOf(field)}
              />
            ))}
          </div>
        </>
      )}
    </FormDialog>
  );
}
