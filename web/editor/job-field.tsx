/** The input for one job field. It is derived from the field's definition, unless the field needs a special one. */
import { type ReactNode, useContext } from 'react';
import { Link } from 'wouter';
import type { CalendarAnswer } from '../../src/api/calendars/schemas.ts';
import { DEFAULTS } from '../../src/jobs/defaults.ts';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import type { JsonMap } from '../../src/jobs/values/field-types.ts';
import { useApi } from '../api/queries.ts';
import { useSettings } from '../api/settings.ts';
import { NAMES, NUMBER, VARIABLES } from '../format/field-formats.ts';
import { capitalize } from '../format/text.ts';
import { CheckField, ChoiceField, FormContext, TextField } from './fields.tsx';
import { defaultTextOf, descriptionOf, enumValuesOf, formatOf } from './form-fields.ts';
import { executorOf } from './job-draft.ts';
import { ParentsField } from './parents-field.tsx';
import { labelOf } from './sections.ts';

const ZONES = Intl.supportedValuesOf('timeZone');

/** Hidden for other executors, unless they are set. */
const SHELL_FIELDS: ReadonlySet<string> = new Set(['env', 'pipefail', 'processes', 'background', 'streams']);

/** Button texts for the values of enum fields. */
const VALUE_TEXTS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  background: { leave: 'leave running', end: 'terminate', wait: 'wait until they close the output' },
  on_closed: { skip: 'skip the run', next: 'run on the next open day', previous: 'run on the previous open day' },
  concurrency: {
    allow: 'run both',
    forbid: 'skip the new run',
    queue: 'queue the new run',
    'queue-all': 'queue manual runs too',
    replace: 'replace it',
  },
};

export function JobField({ json }: { readonly json: string }): ReactNode {
  const { document } = useContext(FormContext);
  const common = { path: json, label: labelOf(json) };
  const isSet = document[json] !== undefined;
  if (SHELL_FIELDS.has(json) && executorOf(document) !== 'shell' && !isSet) return null;
  switch (json) {
    case 'after':
      return <ParentsField />;
    // `ParentsField` edits these too.
    case 'parent_job':
    case 'after_any':
      return null;
    case 'timezone':
      return <TextField {...common} placeholder="cluster default" known={ZONES} />;
    case 'calendars':
      return <CalendarsField />;
    case 'on_closed':
      return (Boolean(document['calendars']) || isSet) && <DerivedField json={json} />;
    case 'env':
      return <TextField {...common} format={VARIABLES} placeholder="LEVEL=full" hint="One per line." />;
    case 'targets':
      return <TargetsField />;
    default:
      return <DerivedField json={json} />;
  }
}

/** Examples that show the syntax, for fields without a default. */
const EXAMPLES: Readonly<Record<string, string>> = { tags: 'role=web', metadata: 'team=shop', limits: 'db-prod=1' };

function DerivedField({ json }: { readonly json: string }): ReactNode {
  const zone = useContext(FormContext).timing?.zone;
  const field = DOCUMENT_FIELDS.find((one) => one.json === json);
  if (field === undefined) return null;
  const common = { path: json, label: labelOf(json) };
  const hint = capitalize(descriptionOf(field));
  if (field.kind.type === 'boolean') return <CheckField {...common} hint={hint} />;
  const texts = VALUE_TEXTS[json];
  const words = enumValuesOf(field);
  if (words.length > 0)
    return (
      <ChoiceField
        {...common}
        {...(texts === undefined ? { hint } : {})}
        values={words.map((word) => [word, texts?.[word] ?? word] as const)}
        defaultValue={String(field.kind.write(field.standard))}
      />
    );
  return (
    <TextField
      {...common}
      hint={field.kind.type === 'RFC 3339' ? `${hint}; time zone: ${zone ?? 'same as the job'}` : hint}
      format={formatOf(field, zone)}
      placeholder={EXAMPLES[json] ?? defaultTextOf(field)}
    />
  );
}

function TargetsField(): ReactNode {
  const { document } = useContext(FormContext);
  const ofCluster = useSettings()?.default_targets ?? 'cluster default';
  const standard = executorOf(document) === 'worker' ? 1 : ofCluster;
  const placeholder = DEFAULTS.targets.appliesTo?.(document as JsonMap) ? String(standard) : 'the count in the tags';
  return (
    <TextField
      path="targets"
      label={labelOf('targets')}
      format={NUMBER}
      known={['1', 'all']}
      placeholder={placeholder}
    />
  );
}

/** Suggests existing calendars. */
function CalendarsField(): ReactNode {
  const calendars = useApi<readonly CalendarAnswer[]>('/v1/calendars').data?.body ?? [];
  return (
    <TextField
      label="Calendars"
      path="calendars"
      format={NAMES}
      placeholder="no calendar"
      known={calendars.map(({ name }) => name)}
      hint={
        <>
          <Link href="/calendars">Calendars</Link> define the days and hours when the job does not run.
        </>
      }
    />
  );
}
