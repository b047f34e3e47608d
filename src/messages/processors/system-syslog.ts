import type { Result } from './processor.ts';
import { runForJob } from './system-command.ts';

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
  let failure = await runForJob(['logger', '--socket-errors=on', ...args], input, signal);
  // BusyBox lacks the option, and fails before it has logged anything.
  if (failure.includes('unrecognized option')) failure = await runForJob(['logger', ...args], input, signal);
  if (failure !== '') throw new Error(failure);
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
