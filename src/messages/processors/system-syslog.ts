import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { oneLine } from '../plain-text.ts';
import type { Result } from './processor.ts';

/**
 * A syslog message is limited to 1,024 bytes, including time and host (RFC 3164, 4.1). `logger` would split a longer
 * line, leaving the remainder without its job name.
 */
const LINE_BYTES_MAX = 900;

/** Logs each line after the job name. Uses the `logger` command, since Node lacks Unix datagram sockets. */
export async function writeSyslog(
  { socket }: { readonly socket: string },
  { execution, output }: Result,
  _tools: unknown,
  signal: AbortSignal,
): Promise<void> {
  const name = `${execution.job.name}: `;
  const lines = output.split('\n').filter((line) => line.trim() !== '');
  if (lines.length === 0) return;
  const input = lines
    .flatMap((line) => splitByBytes(line, LINE_BYTES_MAX - Buffer.byteLength(name)))
    .map((piece) => `${name}${piece}\n`)
    .join('');
  const args = ['-t', 'carillon', '-p', 'cron.info', ...(socket.trim() === '' ? [] : ['-u', socket.trim()])];
  // Without this option, `logger` silently drops lines if the socket has no listener.
  let failure = await runLogger(['--socket-errors=on', ...args], input, signal);
  // BusyBox lacks the option, and fails before it has logged anything.
  if (failure.includes('unrecognized option')) failure = await runLogger(args, input, signal);
  if (failure !== '') throw new Error(failure);
}

/** Returns the error message, or '' on success. */
async function runLogger(args: readonly string[], input: string, signal: AbortSignal): Promise<string> {
  const logger = spawn('logger', args, { stdio: ['pipe', 'ignore', 'pipe'], signal });
  const ended = new Promise<number | null>((resolve, reject) => {
    logger.on('error', reject);
    logger.on('close', resolve);
  });
  // `logger` may exit before reading all input.
  logger.stdin.on('error', () => {});
  logger.stdin.end(input);
  const [code, stderr] = await Promise.all([ended, text(logger.stderr)]);
  return oneLine(stderr) || (code === 0 ? '' : `logger: exit code ${code}`);
}

/** Splits at character boundaries. */
function splitByBytes(line: string, bytesMax: number): readonly string[] {
  if (Buffer.byteLength(line) <= bytesMax) return [line];
  const pieces = [''];
  let bytes = 0;
  for (const character of line) {
    const size = Buffer.byteLength(character);
    if (bytes + size > bytesMax) {
      pieces.push('');
      bytes = 0;
    }
    pieces[pieces.length - 1] += character;
    bytes += size;
  }
  return pieces;
}
