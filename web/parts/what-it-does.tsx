/** Summarises what a job runs and how, and shows its full definition. */

import type { Job } from '../../src/api/rows/job-answers.ts';
import { kindOf } from '../../src/jobs/options/executor-kinds.ts';
import { definitionOf, writeDraft } from '../draft.ts';
import { ROOT } from '../root.ts';
import { Card } from './card.tsx';

export function WhatItDoes({ job }: { readonly job: Job }) {
  const { executor, executor_config: config } = job;
  return (
    <Card title="What it does">
      <pre className="command">{doingOf(executor, config ?? {})}</pre>
      <p className="soft">{rules(job).join(' ')}</p>
      {job.webhook !== undefined && (
        <p className="soft">
          Its webhook is <code>{new URL(job.webhook.replace(/^\//, ''), ROOT).href}</code>.
        </p>
      )}
      <details>
        <summary>The whole definition</summary>
        <pre className="definition">{writeDraft(definitionOf(job))}</pre>
      </details>
    </Card>
  );
}

/** Joins the executor's required options, as in `GET https://example.org/`. */
function doingOf(executor: string, config: Readonly<Record<string, unknown>>): string {
  const { options = {}, task = '' } = kindOf(executor) ?? {};
  const needed = Object.keys(options).filter((name) => name !== task && options[name]?.isNeeded === true);
  const words = [...needed, task].map((name) => config[name]).filter((word) => word !== undefined);
  return words.length === 0 ? executor : words.map(String).join(' ');
}

const MEETINGS: Readonly<Record<string, string>> = {
  forbid: 'If the last run still goes on, the time is skipped.',
  queue: 'If the last run still goes on, the next waits for its end.',
  'queue-all': 'Runs go one after another, also those by hand and by events.',
  replace: 'If the last run still goes on, it is stopped for the new one.',
};

function rules(job: Job): readonly string[] {
  const { retries, timeout, executor_config: config, concurrency, targets, owner } = job;
  const timeouts = [timeout, config?.['timeout']].filter(Boolean);
  return [
    retries === 0 ? 'One try.' : `Up to ${retries + 1} tries.`,
    ...(timeouts.length === 0 ? [] : [`Ended after ${timeouts.join(' or ')}.`]),
    MEETINGS[String(concurrency)] ?? 'Runs may overlap.',
    ...(typeof targets === 'number'
      ? [`On ${targets} ${targets === 1 ? 'node' : 'nodes'} at once.`]
      : [targets === 'all' ? 'On all matching nodes.' : 'On as many nodes as the cluster’s settings say.']),
    ...(owner === '' ? [] : [`${owner} looks after it.`]),
  ];
}
