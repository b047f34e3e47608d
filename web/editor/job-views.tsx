/** Shows the draft as a summary, or as YAML or JSON that the user can edit. */
import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { Choice } from '../components/choice.tsx';
import { JSON_SYNTAX } from '../format/job-document.ts';
import type { JobCheck } from './job-check.ts';
import type { JobDraft } from './job-draft.ts';
import { Summary } from './summary.tsx';

const VIEWS = ['Summary', 'YAML', 'JSON'].map((name) => [name, name] as const);

interface JobViewsProps {
  readonly job: JobDraft;
  readonly check: JobCheck;
  readonly isReadOnly: boolean;
}

export function JobViews({ job: { document, source, writeText }, check, isReadOnly }: JobViewsProps): ReactNode {
  const [view, setView] = useState(source?.syntax ?? 'Summary');
  const yaml = useQuery({
    queryKey: ['yaml-syntax'],
    enabled: view === 'YAML',
    queryFn: async () => (await import('./yaml-syntax.ts')).YAML_SYNTAX,
  });
  const syntax = view === 'YAML' ? yaml.data : JSON_SYNTAX;
  return (
    <>
      <Choice label="View" values={VIEWS} value={view} onChange={setView} />
      {view === 'Summary' && <Summary check={check} />}
      {view !== 'Summary' && syntax !== undefined && (
        <textarea
          key={view}
          aria-label={`The job as ${view}`}
          spellCheck={false}
          autoCapitalize="off"
          readOnly={isReadOnly}
          value={source?.syntax === view ? source.text : syntax.write(document)}
          onChange={({ target }) => writeText(syntax, target.value)}
        />
      )}
      <div className="draft-problems" role="status">
        {view === 'YAML' && yaml.isError && <p className="fault">This view could not be loaded. Reload the page.</p>}
        {source?.error !== undefined && <p className="fault">{source.error}</p>}
        {source?.warnings?.map((warning) => (
          <p key={warning} className="warning">
            {warning}
          </p>
        ))}
      </div>
    </>
  );
}
