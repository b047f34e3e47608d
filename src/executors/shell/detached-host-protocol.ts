/**
 * The protocol between a restarted node and a run host (job-running child process) that survived the restart: one JSON
 * message per line. The builds may differ, so fields are only ever added and unknown types are ignored.
 */
import type { Ending, OutputPart, OutputRange, ResumedRun } from '../executor.ts';
import type { KeptUntil, ToDetachableHost } from '../hosts/host-protocol.ts';

export interface DetachedRun extends Omit<ResumedRun, 'ending'> {
  /** PID of the node that started it, as set in its processes' environment. */
  readonly nodePid: string;
}

export type FromDetachedHost =
  /** The first message: all runs on the host. */
  | { readonly type: 'runs'; readonly runs: readonly DetachedRun[] }
  | { readonly type: 'ended'; readonly execution: string; readonly ending: Ending }
  | { readonly type: 'part'; readonly question: number; readonly part: OutputPart | null };

export type ToDetachedHost =
  | { readonly type: 'cancel'; readonly execution: string; readonly graceMs: number }
  | { readonly type: 'read'; readonly question: number; readonly wanted: OutputRange }
  | KeptUntil
  | ToDetachableHost;

/** Far more than the longest output. */
const LINE_CHARACTERS_MAX = 64 * 1024 * 1024;

export function encodeLine(message: FromDetachedHost | ToDetachedHost): string {
  return `${JSON.stringify(withoutBytes(message))}\n`;
}

export class LineReader<Message extends FromDetachedHost | ToDetachedHost> {
  #parts: string[] = [];
  #characters = 0;

  /** Throws on malformed input. */
  read(text: string): readonly Message[] {
    const [first = '', ...rest] = text.split('\n');
    this.#parts.push(first);
    this.#characters += first.length;
    if (this.#characters > LINE_CHARACTERS_MAX) throw new Error('a line is too long');
    const last = rest.pop();
    if (last === undefined) return [];
    const lines = [this.#parts.join(''), ...rest];
    this.#parts = [last];
    this.#characters = last.length;
    return lines.map((line) => decodeLine<Message>(line));
  }
}

/** Encodes binary fields as base64. */
function withoutBytes(message: FromDetachedHost | ToDetachedHost): object {
  if (message.type === 'ended') {
    return { ...message, ending: { ...message.ending, output: textOf(message.ending.output) } };
  }
  if (message.type !== 'part' || message.part === null) return message;
  return { ...message, part: { ...message.part, bytes: textOf(message.part.bytes) } };
}

function decodeLine<Message>(line: string): Message {
  const message = JSON.parse(line);
  if (message.type === 'ended') message.ending.output = bytesOf(message.ending.output);
  if (message.type === 'part' && message.part !== null) message.part.bytes = bytesOf(message.part.bytes);
  return message;
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'base64'));
}
