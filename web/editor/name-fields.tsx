/** The job's name for people, and the ID that a new job derives from it. */
import { type ReactNode, useContext, useState } from 'react';
import { isNameText } from '../../src/jobs/names.ts';
import { LINE } from '../format/field-formats.ts';
import { Field, FormContext, TextInput } from './fields.tsx';

export function NameFields({ isNew }: { readonly isNew: boolean }): ReactNode {
  const { document, change } = useContext(FormContext);
  const [isIdOpen, setIsIdOpen] = useState(false);
  const id = LINE.write(document['name']);
  const title = LINE.write(document['displayname']) || id;
  const isDerived = isNew && !isIdOpen && id === idOf(title);
  const rename = (value: unknown): void => {
    const next = LINE.write(value);
    change('name', idOf(next));
    change('displayname', next === idOf(next) ? undefined : next);
  };
  const hint = id !== '' && (
    <>
      Commands and URLs use <code>{id}</code>.{' '}
      {isDerived && (
        <button type="button" className="link" onClick={() => setIsIdOpen(true)}>
          Change the ID
        </button>
      )}
    </>
  );
  return (
    <>
      <Field label="Name" path={isDerived ? 'name' : 'displayname'} hint={hint}>
        {(control) => (
          <TextInput
            {...control}
            {...(isDerived && { value: title || undefined, onChange: rename })}
            placeholder={id || 'Nightly report'}
          />
        )}
      </Field>
      {isNew && !isDerived && (
        <Field label="ID" path="name" hint="Lower-case letters, digits, _ and -. It cannot be changed later.">
          {(control) => (
            <TextInput
              {...control}
              attributes={{ ...control.attributes, autoFocus: isIdOpen, onFocus: () => setIsIdOpen(true) }}
            />
          )}
        </Field>
      )}
    </>
  );
}

/** "Ann’s Daily Digest" becomes `anns-daily-digest`. A valid ID stays as it is. */
function idOf(title: string): string {
  if (isNameText(title)) return title;
  const letters = [
    ...title
      .normalize()
      .toLowerCase()
      .replace(/['’\p{M}]/gu, ''),
  ];
  const dashed = letters.map((letter) => (isNameText(letter) ? letter : '-')).join('');
  return dashed.split('-').filter(Boolean).join('-');
}
