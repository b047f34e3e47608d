/** The command line of `carillon-worker`. */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { parseSize } from '../../jobs/values/size.ts';
import { durationMs } from '../worker.ts';

export interface Flags {
  readonly module: string;
  readonly crashModule: string | undefined;
  readonly processes: number | undefined;
  readonly runsMax: number;
  readonly memoryBytesMax: number;
  readonly shutdownMs: number;
}

export const USAGE = `Usage: carillon-worker [options] MODULE

Runs the handlers of a module in child processes, and kills those that do not stop.
The module's default export is { queues: [{ queue, handler }], slots }.
TypeScript that Node cannot run needs the package tsx.

Options:
  --processes N            child processes, which share the slots (default: one per slot)
  --max-runs N             replace a process after this many runs
  --max-memory SIZE        replace a process that uses more after a run, such as 512MB
  --shutdown-timeout TIME  how long runs may continue after SIGTERM (default: 25s)
  --on-crash MODULE        call its default export when a handler's process crashes or is killed
  -h, --help               show this help

To debug or reload: node --inspect --watch node_modules/.bin/carillon-worker MODULE

Environment: CARILLON_URL, CARILLON_TOKEN`;

/** Throws if the arguments are invalid. */
export function readFlags(args: readonly string[]): Flags | 'help' {
  const text = { type: 'string' } as const;
  const config = {
    args: [...args],
    allowPositionals: true,
    options: {
      processes: text,
      'max-runs': text,
      'max-memory': text,
      'shutdown-timeout': text,
      'on-crash': text,
      help: { type: 'boolean', short: 'h' },
    },
  } as const;
  // Node's own error suggests passing the unknown option as a positional argument.
  for (const token of parseArgs({ ...config, strict: false, tokens: true }).tokens)
    if (token.kind === 'option' && !Object.hasOwn(config.options, token.name))
      throw new Error(`unknown option ${token.rawName}`);
  const { values, positionals } = parseArgs(config);
  if (values.help === true) return 'help';
  const [module, extra] = positionals;
  if (module === undefined || extra !== undefined) throw new Error('specify one module, such as worker.js');
  const crashModule = values['on-crash'];
  for (const path of [module, crashModule])
    if (path !== undefined && !existsSync(path)) throw new Error(`${path}: no such file`);
  return {
    module,
    crashModule,
    processes: readCount('--processes', values.processes),
    runsMax: readCount('--max-runs', values['max-runs']) ?? Number.POSITIVE_INFINITY,
    memoryBytesMax: readMemory(values['max-memory']),
    shutdownMs: durationMs('--shutdown-timeout', values['shutdown-timeout']) ?? 25_000,
  };
}

function readCount(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^[1-9][0-9]*$/.test(text)) return Number(text);
  throw new Error(`${flag} must be a positive whole number, not ${JSON.stringify(text)}`);
}

/** Requires a unit, since other tools read a bare number as bytes, kilobytes or megabytes. */
function readMemory(text: string | undefined): number {
  if (text === undefined) return Number.POSITIVE_INFINITY;
  const bytes = /[kmgt]/i.test(text) ? parseSize(text.replace(/ib?$/i, '')) : undefined;
  if (bytes !== undefined) return bytes;
  throw new Error(`--max-memory must be a size such as 512MB, not ${JSON.stringify(text)}`);
}
