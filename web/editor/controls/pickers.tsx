/** The controls that offer what the cluster has: receivers, calendars, node tags and shared limits. */
import { type ReactNode, useContext } from 'react';
import type { CalendarAnswer } from '../../../src/api/calendars/schemas.ts';
import type { Limit, Member } from '../../../src/api/cluster/schemas.ts';
import { hasTagCount } from '../../../src/jobs/defaults.ts';
import { parseRecipients } from '../../../src/jobs/fields/notify.ts';
import type { JsonMap } from '../../../src/jobs/values/field-types.ts';
import { useApi } from '../../api/queries.ts';
import { useSettings } from '../../api/settings.ts';
import { LINE, NUMBER } from '../../format/field-formats.ts';
import { isDocument } from '../../format/job-document.ts';
import { executorOf } from '../definition.ts';
import { type ControlProps, FormContext } from '../fields.tsx';
import { Combobox, suggest } from './combobox.tsx';
import { NameList } from './name-list.tsx';
import { NewLimit } from './new-limit.tsx';
import { NUMBER_PAIRS, STRING_PAIRS } from './pair-formats.ts';
import { PairRows } from './pair-rows.tsx';

export interface PickerProps extends ControlProps {
  readonly label: string;
}

export function RecipientPicker(control: PickerProps): ReactNode {
  const { document, receivers = [] } = useContext(FormContext);
  const owner = document['owner_email'] ? ['owner'] : [];
  // The owner is the default recipient, whom a first entry would otherwise replace.
  const change = (names: unknown): void =>
    control.onChange(control.value === undefined && Array.isArray(names) ? [...new Set([...owner, ...names])] : names);
  return (
    <NameList
      {...control}
      onChange={change}
      known={[...receivers, ...owner]}
      split={parseRecipients}
      placeholder="Email address or receiver"
    />
  );
}

export function CalendarPicker(control: PickerProps): ReactNode {
  const names = useApi<readonly CalendarAnswer[]>('/v1/calendars').data?.body.map(({ name }) => name);
  return (
    <NameList
      {...control}
      known={names ?? []}
      placeholder={names?.length === 0 ? 'No calendars yet' : 'Choose a calendar'}
    />
  );
}

export function TagPicker(control: PickerProps): ReactNode {
  const members = useApi<readonly Member[]>('/v1/members', false).data?.body ?? [];
  return <PairRows {...control} format={STRING_PAIRS} known={members.flatMap(({ Tags }) => Object.entries(Tags))} />;
}

export function LimitPicker(control: PickerProps): ReactNode {
  const limits = useApi<readonly Limit[]>('/v1/limits', false).data?.body ?? [];
  const names = limits.map(({ name }) => name);
  const add = (name: string): void => control.onChange({ [name]: 1, ...(isDocument(control.value) && control.value) });
  return (
    <>
      <PairRows {...control} format={NUMBER_PAIRS} known={names.map((name) => [name, '1'])} />
      <NewLimit known={names} onCreated={add} />
    </>
  );
}

export function TargetsPicker({ attributes, value, onChange }: PickerProps): ReactNode {
  const { document, implied } = useContext(FormContext);
  const ofCluster = useSettings()?.default_targets ?? 'cluster default';
  const fallback = executorOf(document) === 'worker' ? 1 : (implied?.('targets') ?? ofCluster);
  const text = LINE.write(value);
  return (
    <Combobox
      attributes={attributes}
      text={text}
      placeholder={hasTagCount(document as JsonMap) ? 'the count in the tags' : String(fallback)}
      suggestions={suggest(['1', 'all'], text)}
      onText={(next) => onChange(NUMBER.read(next))}
    />
  );
}
