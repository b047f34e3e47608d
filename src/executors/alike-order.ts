/** The short form of an order to a worker, for a run whose context has at most a schedule key and attributes. */
import type { Writable } from '../base/defined-fields.ts';
import { ATTRIBUTE_NAMES, type RunAttributes } from '../jobs/runs/run-attributes.ts';
import type { RunContext } from './run-context.ts';

/** `input` is JSON text. The attributes are in the order of their table. An absent text is empty, or omitted at the end. */
export type AlikeOrder = readonly [
  execution: string,
  fence: number,
  startByMs: number,
  input: string,
  scheduleKey: string,
  enqueuedMs: number,
  ...attributes: string[],
];

const FIRST_ATTRIBUTE = 6;

export function appendAttributes(order: Writable<AlikeOrder>, attributes: RunAttributes): void {
  for (const name of ATTRIBUTE_NAMES) order.push(attributes[name] ?? '');
  while (order.at(-1) === '') order.pop();
}

/** Returns undefined if the context is empty. */
export function contextOfAlike(order: AlikeOrder): RunContext | undefined {
  const scheduleKey = order[4];
  if (scheduleKey === '' && order.length === FIRST_ATTRIBUTE) return undefined;
  const context: Writable<RunContext> = scheduleKey === '' ? {} : { scheduleKey };
  let position = FIRST_ATTRIBUTE;
  for (const name of ATTRIBUTE_NAMES) {
    const value = order[position++] as string | undefined;
    if (value) context[name] = value;
  }
  return context;
}

export function textLengthOf(order: AlikeOrder): number {
  let length = 0;
  for (const part of order) if (typeof part === 'string') length += part.length;
  return length;
}
