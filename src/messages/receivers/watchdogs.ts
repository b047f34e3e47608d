/** Heartbeat monitors (dead man's switches), which alert on a missing ping even if the whole cluster is down. */
import { sha256Hex } from '../../base/hash.ts';
import type { Happening } from '../../jobs/happening.ts';
import { addressTemplate } from '../../jobs/options/message-variables.ts';
import { plainLetter, TEST } from '../letter.ts';
import type { Message } from '../message.ts';
import { receiverKind, type Tools } from './receiver.ts';

const SIGNS: readonly Happening[] = ['started', 'succeeded', 'failed', 'missed'];

const STATES: Readonly<Partial<Record<Happening, 'run' | 'complete' | 'fail'>>> = {
  started: 'run',
  succeeded: 'complete',
  recovered: 'complete',
  failed: 'fail',
  missed: 'fail',
  waiting: 'fail',
  'not-started': 'fail',
  'not-succeeded': 'fail',
};

const PATHS = { run: '/start', complete: '', fail: '/fail' } as const;

/** Shorter than the minute after which a delivery is retried. */
const LATE_MS = 30_000;

/** A late start ping may arrive after the end ping, and the service would take it for a new run that never ends. */
function isLateStart({ happening, atMs, run }: Message, { now }: Pick<Tools, 'now'>): boolean {
  return happening === 'started' && (run?.state !== 'running' || now() - atMs > LATE_MS);
}

export const HEALTHCHECKS = receiverKind({
  does: 'pings Healthchecks, or a compatible service, when a run starts, succeeds or fails',
  readers: 'programs',
  happenings: SIGNS,
  options: { url: addressTemplate({ meaning: 'the URL to ping, such as `https://hc-ping.com/KEY/{{.JobName}}`' }) },
  async send({ url }, letter, tools, signal) {
    if (isLateStart(letter.message, tools)) return;
    const address = url(letter.variables);
    const state = STATES[letter.message.happening];
    address.pathname += state === undefined ? '/log' : PATHS[state];
    const { run } = letter.message;
    // Without a run ID, one run's end could be attributed to a concurrent run that hangs.
    if (run !== null) address.searchParams.set('rid', uuidOf(`${tools.cluster} ${run.id}`));
    await tools.post({ method: 'POST', url: address, headers: [], body: plainLetter(letter) }, signal);
  },
});

/** Derives a stable UUID from the text. */
function uuidOf(text: string): string {
  // UUID version 8 (RFC 9562) allows custom content.
  return sha256Hex(text).replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*$/, '$1-$2-8$3-a$4-$5');
}

export const CRONITOR = receiverKind({
  does: 'pings Cronitor when a run starts, succeeds or fails, as Dkron does',
  readers: 'programs',
  happenings: SIGNS,
  options: { url: addressTemplate({ meaning: 'the base URL, without the job name' }) },
  async send({ url }, letter, tools, signal) {
    const { variables, message } = letter;
    const state = STATES[message.happening];
    if (variables.Happening === TEST) throw new Error('skipped: a test ping would count as a run');
    if (state === undefined || isLateStart(message, tools)) return;
    const address = url(variables);
    address.pathname = `${address.pathname.replace(/\/$/, '')}/${encodeURIComponent(variables.JobName)}`;
    const query = { state, host: variables.NodeName, message: letter.title, series: variables.Run };
    for (const [name, value] of Object.entries(query)) address.searchParams.set(name, value);
    await tools.post({ method: 'GET', url: address, headers: [], body: '' }, signal);
  },
});
