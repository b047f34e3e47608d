/** Summarises what a job runs and how, and shows its full definition. */

import type { Job } from '../../src/api/job-schemas.ts';
import { kindOf } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { ROOT } from '../api/root.ts';
import { Card } from '../components/card.tsx';
import { definitionOf, writeDraft } from '../format/job-document.ts';

export function JobSummary({ job }: { readonly job: Job }) {
  const { executor, executor_config: config } = job;
  return (
    <Card title="Summary">
      <pre className="command">{taskOf(executor, config ?? {})}</pre>
      <p className="soft">{rules(job).join(' ')}</p>
      {job.webhook !== undefined && (
        <p className="soft">
          Webhook URL: <code>{new URL(job.webhook.replace(/^\//, ''), ROOT).href}</code>.
        </p>
      )}
      <details>
        <summary>Full definition</summary>
        <pre className="definition">{writeDraft(definitionOf(job))}</pre>
      </details>
    </Card>
  );
}

/** Joins the executor's required options, as in `GET https://example.org/`. */
function taskOf(executor: string, config: Readonly<Record<string, unknown>>): string {
  const { options = {}, task = '' } = kindOf(executor) ?? {};
  const needed = Object.keys(options).filter((name) => name !== task && options[name]?.isNeeded === true);
  const words = [...needed, task].map((name) => config[name]).filter((word) => word !== undefined);
  return words.length === 0 ? executor : words.map(String).join(' ');
}

const CONCURRENCY_TEXTS: Readonly<Record<string, string>> = {
  forbid: 'A scheduled run is skipped if the previous run is still active.',
  queue: 'A scheduled run is queued until the previous run finishes.',
  'queue-all': 'All runs execute one at a time, including manual and event-triggered runs.',
  replace: 'A new run cancels the previous run if it is still active.',
};

function rules(job: Job): readonly string[] {
  const { retries, timeout, executor_config: config, concurrency, targets, owner } = job;
  const timeouts = [timeout, config?.['timeout']].filter(Boolean);
  return [
    retries === 0 ? 'No retries.' : `Up to ${retries + 1} attempts.`,
    ...(timeouts.length === 0 ? [] : [`Times out after ${timeouts.join(' or ')}.`]),
    CONCURRENCY_TEXTS[String(concurrency)] ?? 'Runs may overlap.',
    ...(typeof targets === 'number'
      ? [`Runs on ${targets} ${targets === 1 ? 'node' : 'nodes'}.`]
      : [targets === 'all' ? 'Runs on all matching nodes.' : 'Runs on the cluster’s default number of nodes.']),
    ...(owner === '' ? [] : [`Owner: ${owner}.`]),
  ];
}
