/** Payloads and results on both sides of the size limits, with characters that grow when they are escaped. */
import { createHash } from 'node:crypto';
import type { Random } from '../../../src/base/random.ts';
import { chance, pick } from '../../sim/draw.ts';

/** Above this, a payload or result is stored apart from its run. */
export const INLINE_BYTES = 65_536;
export const PAYLOAD_BYTES_MAX = 1_048_576;
export const REQUEST_BYTES_MAX = 2_097_152;
/** `noise` stands for text that does not compress. */
export const FILLS = ['noise', '"', '\\', '\u0001', '<\u2028é😀'] as const;

export interface TextShape {
  readonly fill: string;
  readonly bytes: number;
  /** Whether `bytes` is the size as JSON. */
  readonly isEscaped: boolean;
}

export function drawSmall(random: Random): TextShape {
  return { fill: pick(random, FILLS), bytes: pick(random, [30, 30, 200, 4_100]), isEscaped: true };
}

/** `side` is -1 for a size up to the threshold, and 1 for one above it. */
export function drawNear(random: Random, threshold: number, side = pick(random, [-1, 1])): TextShape {
  const distance = pick(random, [0, 16, 1_000]);
  const bytes = side < 0 ? threshold - distance : threshold + distance + 1;
  return { fill: pick(random, FILLS), bytes, isEscaped: threshold > INLINE_BYTES || chance(random, 0.5) };
}

export function textOf(tag: string, { fill, bytes, isEscaped }: TextShape): string {
  const room = Math.max(0, bytes - tag.length - 1 - (isEscaped ? 2 : 0));
  if (fill === 'noise')
    return `${tag} ${createHash('shake256', { outputLength: room }).update(tag).digest('base64').slice(0, room)}`;
  const width = Buffer.byteLength(isEscaped ? JSON.stringify(fill).slice(1, -1) : fill);
  return `${tag} ${fill.repeat(Math.floor(room / width))}${'x'.repeat(room % width)}`;
}

export function jsonBytes(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value));
}

export function fingerprint(value: unknown): string {
  const text = String(value);
  return `${Buffer.byteLength(text)} bytes #${createHash('sha256').update(text).digest('hex').slice(0, 12)}`;
}
