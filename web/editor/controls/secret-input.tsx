/** A text input with a menu that inserts a reference to a stored secret. */
import { type ReactNode, useRef } from 'react';
import { Link } from 'wouter';
import type { Secret } from '../../../src/api/secrets/schemas.ts';
import { Allowed } from '../../api/permissions.ts';
import { useApi } from '../../api/queries.ts';
import { ErrorMessage } from '../../components/card.tsx';
import { DropdownMenu } from '../../components/dropdown-menu.tsx';
import { LINE } from '../../format/field-formats.ts';
import { TextInput, type TextInputProps } from '../fields.tsx';

export function SecretInput(props: TextInputProps): ReactNode {
  /** The selection when the user last left the input. */
  const selection = useRef<readonly (number | null)[]>([]);
  const insert = (name: string): void => {
    const text = LINE.write(props.value);
    const [start, end] = selection.current;
    const before = text.slice(0, start ?? text.length).replace(/^(Bearer|Basic|Token)$/i, '$1 ');
    props.onChange(`${before}\${secret:${name}}${text.slice(end ?? text.length)}`);
    selection.current = [];
  };
  return (
    <div
      className="control-row"
      onBlurCapture={({ target }) => {
        if (target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement)
          selection.current = [target.selectionStart, target.selectionEnd];
      }}
    >
      <TextInput {...props} />
      <DropdownMenu label="Secret">
        <Secrets onPick={insert} />
      </DropdownMenu>
    </div>
  );
}

function Secrets({ onPick }: { readonly onPick: (name: string) => void }): ReactNode {
  const { data, error } = useApi<readonly Secret[]>('/v1/secrets');
  return (
    <>
      {data?.body.map(({ name }) => (
        <button key={name} type="button" onClick={() => onPick(name)}>
          {name}
        </button>
      ))}
      {data?.body.length === 0 && <span className="soft">No secrets</span>}
      <ErrorMessage error={error} />
      <Allowed to="token-list">
        <Link href="/admin/secrets">Manage secrets …</Link>
      </Allowed>
    </>
  );
}
