/** The sentences of the editor's summary. */
import type { Effects } from '../../src/api/job-schemas.ts';
import { kindOf } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { LINE } from '../format/field-formats.ts';
import { type Document, valueAt } from '../format/job-document.ts';
import { durationInWords } from './controls/quantities.ts';
import { executorOf, optionPath } from './definition.ts';

const VERBS: ReadonlyMap<string, string> = new Map([
  ['shell', 'Runs'],
  ['function', 'Calls the function in'],
  ['container', 'Runs the image'],
  ['docker', 'Runs the image'],
  ['grpc', 'Calls'],
]);

/** Returns what the job does, and the command, URL or other subject of that. */
export function describeTask(document: Document): readonly [verb: string, subject: string] {
  const executor = executorOf(document);
  const kind = kindOf(executor);
  if (kind === undefined) return ['Runs the executor', executor];
  if (executor === 'worker') return ['Hands each run to a', 'worker'];
  const option = (key: string): string => LINE.write(valueAt(document, optionPath(document, key)));
  const verb = executor === 'http' ? `Sends a ${option('method')} request to` : VERBS.get(executor);
  return [verb ?? `${kind.label}:`, option(kind.task) || '…'];
}

export function describeNodes({ targets, nodes, node_count: count }: Effects, noun: string): string {
  if (count === 0) return `No ${noun} can run it now.`;
  const names = nodes.join(', ') + (count > nodes.length ? ` and ${count - nodes.length} more` : '');
  if (targets === 'all') return `On every matching ${noun}, currently ${names}.`;
  if (count === 1) return `On ${names}, the only matching ${noun}.`;
  return `On ${targets < count ? `${targets} of` : 'all'} ${count} matching ${noun}s: ${names}.`;
}

export function describeAttempts(document: Document, { timeout_ms: timeoutMs }: Effects): string {
  const timeout = timeoutMs === undefined ? defaultTimeout(document) : timeoutMs && `${timeoutMs}ms`;
  const retries = Number(document['retries'] ?? 0);
  const limit = timeout ? `Times out after ${durationInWords(timeout)}.` : 'No timeout.';
  return `${limit} ${retries > 0 ? `Up to ${retries} ${retries === 1 ? 'retry' : 'retries'}` : 'No retries'}.`;
}

export function defaultTimeout(document: Document): string | undefined {
  return kindOf(executorOf(document))?.options['timeout']?.standard?.replaceAll('`', '');
}

const EVENT_TEXTS: Readonly<Record<string, string>> = {
  failed: 'failures',
  missed: 'missed runs',
  waiting: 'long waits',
  slow: 'slow runs',
  'not-started': 'late starts',
  'not-succeeded': 'missed deadlines',
};

export function describeEvents(events: readonly string[]): string {
  if (events.includes('incident') || events.includes('problem') || events.includes('attention')) return 'all problems';
  return events.map((event) => EVENT_TEXTS[event] ?? event).join(', ');
}
