/** Global search for jobs, runs and nodes. The `/` key focuses it. */
import { type KeyboardEvent, useEffect, useRef, useState } from 'react';
import { Link, useLocation } from 'wouter';
import type { DeletedJob } from '../../src/api/audit/schemas.ts';
import type { Member } from '../../src/api/cluster/schemas.ts';
import type { Job } from '../../src/api/job-schemas.ts';
import type { Run } from '../../src/api/runs/schemas.ts';
import { CAUSE } from '../../src/jobs/run.ts';
import { encodeSegment, fetchJson, query } from '../api/client.ts';
import { type Page, useApi } from '../api/queries.ts';
import { useDebounced } from '../format/time.ts';
import { EXEC_JOB } from '../jobs/job-list.ts';
import { workflowPath } from '../workflows/workflow-text.ts';

const JOBS_MAX = 6;
const NODES_MAX = 3;
const RUN_ID = new RegExp(`^[0-9a-z]+-[0-9a-z]+-[${Object.values(CAUSE).join('')}][0-9a-z]+`);
const WORKFLOW_ID = /^[0-9a-z]+-[0-9a-z]+-w[a-z2-7]{26}$/;

interface Hit {
  readonly href: string;
  readonly text: string;
  readonly what: string;
}

export function GlobalSearch() {
  const [, navigate] = useLocation();
  const box = useRef<HTMLElement>(null);
  const [text, setText] = useState('');
  const [isOpen, setIsOpen] = useState(false);
  const settled = useDebounced(text.trim());
  const found = useHits(settled);
  // Enter must not open a result of an earlier query.
  const hits = settled === text.trim() ? found : [];
  const links = () => [...(box.current?.querySelectorAll<HTMLElement>('input, li a') ?? [])];

  useEffect(() => {
    const onKey = (event: globalThis.KeyboardEvent) => {
      const isTyping = event.target instanceof HTMLElement && event.target.matches('input, textarea, select');
      if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      box.current?.querySelector('input')?.focus();
    };
    document.addEventListener('keydown', onKey);
    return () => document.removeEventListener('keydown', onKey);
  }, []);

  const leave = () => {
    setIsOpen(false);
    setText('');
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Escape') {
      box.current?.querySelector('input')?.focus();
      return leave();
    }
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step === undefined) return;
    event.preventDefault();
    const all = links();
    all[(all.indexOf(document.activeElement as HTMLElement) + step + all.length) % all.length]?.focus();
  };
  return (
    <search
      className="find"
      ref={box}
      onKeyDown={onKeyDown}
      onBlur={({ relatedTarget }) => {
        if (!(relatedTarget instanceof Node && box.current?.contains(relatedTarget))) setIsOpen(false);
      }}
    >
      <form
        onSubmit={(event) => {
          event.preventDefault();
          const [only] = hits;
          if (only !== undefined && (hits.length === 1 || only.text === text.trim())) navigate(only.href);
          else void resultsPath(text.trim()).then(navigate);
          leave();
        }}
      >
        <input
          type="search"
          placeholder="Find a job, run or node"
          aria-label="Find a job, run or node"
          value={text}
          onFocus={() => setIsOpen(true)}
          onChange={({ target }) => setText(target.value)}
        />
        <kbd>/</kbd>
      </form>
      {isOpen && text.trim() !== '' && (
        <ul>
          {[...hits, runSearch(text.trim())].map(({ href, text: name, what }) => (
            <li key={href}>
              <Link href={href} onClick={leave}>
                {name}
                <small>{what}</small>
              </Link>
            </li>
          ))}
        </ul>
      )}
    </search>
  );
}

function runSearch(text: string): Hit {
  return {
    href: `/runs${query({ text })}`,
    text: 'Search runs',
    what: 'keys, headers, payloads, output',
  };
}

/** The list of matching jobs, or a run search if there are none. */
async function resultsPath(text: string): Promise<string> {
  const jobs = await fetchJson<readonly Job[]>(`/v1/jobs${query({ find: text, _end: 1 })}`).catch(() => undefined);
  return jobs?.body.length === 0 ? runSearch(text).href : `/jobs${query({ q: text })}`;
}

function useHits(text: string): readonly Hit[] {
  const isRun = RUN_ID.test(text);
  const path = text === '' ? null : `/v1/jobs${query({ find: text, _end: JOBS_MAX })}`;
  const jobs = useApi<readonly Job[]>(path, false).data;
  const members = useApi<readonly Member[]>(text === '' ? null : '/v1/members', false).data;
  const run = useApi<Run>(isRun ? `/v1/runs/${encodeSegment(text)}` : null, false).data;
  // Searching the audit log is slower, so it is the fallback.
  const hasNoJob = jobs?.path === path && jobs.body.length === 0;
  const deletedPath = hasNoJob ? `/v1/deleted-jobs${query({ find: text, limit: JOBS_MAX })}` : null;
  const deleted = useApi<Page<DeletedJob>>(deletedPath, false).data;
  if (text === '') return [];
  const isAnswer = jobs?.path === path;
  const named = isAnswer ? jobs.body.filter(({ name }) => name !== EXEC_JOB) : [];
  const nodes = (members?.body ?? []).filter(({ Name: name }) => name.includes(text)).slice(0, NODES_MAX);
  return [
    ...(WORKFLOW_ID.test(text) ? [{ href: workflowPath(text), text, what: 'workflow run' }] : []),
    ...(isRun && run?.body.id === text
      ? [
          {
            href: `/jobs/${encodeSegment(run.body.job)}/runs/${encodeSegment(run.body.id)}`,
            text: run.body.id,
            what: `run of ${run.body.job}`,
          },
        ]
      : []),
    ...named.map(({ name, displayname, owner }) => ({
      href: `/jobs/${encodeSegment(name)}`,
      text: name,
      what: displayname || (owner === '' ? 'job' : `job owned by ${owner}`),
    })),
    ...(deleted?.path === deletedPath ? deleted.body.items : []).map(({ name }) => ({
      href: `/deleted${query({ q: name })}`,
      text: name,
      what: 'deleted job',
    })),
    ...nodes.map(({ Name: name }) => ({ href: `/runs${query({ node: name })}`, text: name, what: 'node' })),
  ];
}
