import '../styles/editor.css';
import '../styles/editor-controls.css';
import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { useSearchParams } from 'wouter';
import { usePermissions } from '../api/permissions.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import type { BaseVersion } from '../editor/definition.ts';
import { loadDraft } from '../editor/draft-store.ts';
import { Editor } from '../editor/editor.tsx';
import { readJob } from '../editor/job-requests.ts';
import { withValue } from '../format/job-document.ts';
import { LOCAL_ZONE } from '../format/time.ts';
import { NoSuchJob } from '../jobs/no-jobs.tsx';

/** Edits an existing job, a copy of one, or a new job. */
export function EditorPage({ name }: { readonly name?: string }): ReactNode {
  const [params] = useSearchParams();
  const source = name ?? params.get('from');
  const stored = useQuery({
    queryKey: ['definition', source],
    enabled: source !== null,
    queryFn: ({ signal }) => readJob(source ?? '', signal),
    // A cached version would be mistaken for the latest.
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
  if (source === null) return <NewJob />;
  // Once the job has loaded, a failed refetch must not discard the user's input.
  if (stored.data === undefined || stored.isPlaceholderData)
    return stored.isError ? <ErrorMessage error={stored.error} /> : <PageHeader title={source} />;
  const page = `${name === undefined ? 'copy' : 'edit'} ${source}`;
  const { document, index } = stored.data;
  const copy: BaseVersion = {
    ...stored.data,
    document: withValue({ ...document, name: '' }, 'displayname', undefined),
    index: null,
  };
  // A job that was deleted during the edit can be recreated from the draft.
  const first = index === null ? loadDraft(page)?.base : name === undefined ? copy : stored.data;
  if (first === undefined) return <NoSuchJob name={source} />;
  return <Editor key={page} page={page} first={first} name={name} />;
}

/** Starts with the labels and node tags that a scoped token requires. */
function NewJob(): ReactNode {
  const { caller } = usePermissions();
  if (caller === undefined) return <PageHeader title="New job" />;
  const document = {
    name: '',
    command: '',
    schedule: '0 9 * * *',
    timezone: LOCAL_ZONE,
    ...(caller.labels && { metadata: caller.labels }),
    ...(caller.nodes && { tags: caller.nodes }),
  };
  return <Editor page="new" first={{ document, index: null }} name={undefined} />;
}
