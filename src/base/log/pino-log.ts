/** Implements `Log` with pino: JSON, or readable lines on a terminal. Writes are synchronous, to survive a crash. */
import { isatty } from 'node:tty';
import { type DestinationStream, destination, type Logger, pino } from 'pino';
import { tryParseJson } from '../json/try-parse.ts';
import type { Log, LogFields } from '../telemetry.ts';
import { isJournal, withPriority } from './system-journald.ts';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];
export const LOG_FORMATS = ['auto', 'json', 'text'] as const;

export interface PinoLogOptions {
  readonly level: LogLevel;
  /** Default: as `log-format` specifies. */
  readonly isReadable?: boolean;
  /** For tests; default: stderr. */
  readonly write?: (text: string) => void;
}

/** Overrides the level of every log on this thread. */
export function setLogLevel(level: LogLevel): void {
  levelOverride = level;
}

let levelOverride: LogLevel | null = null;

export function createPinoLog(options: PinoLogOptions): Log {
  const { write } = options;
  const sink: DestinationStream = write === undefined ? openStderr() : { write };
  const isReadable = options.isReadable ?? logsText();
  const hasPriorities = write === undefined && isJournal(STDERR);
  const stream = {
    write(json: string): void {
      const text = isReadable ? readableLine(json) : json;
      sink.write(hasPriorities ? withPriority(LEVEL_FIELD.exec(json)?.[1] ?? 'info', text) : text);
    },
  };
  const settings = {
    level: 'debug',
    base: null,
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }) },
  };
  const isEnabled = (level: LogLevel) =>
    LOG_LEVELS.indexOf(level) >= LOG_LEVELS.indexOf(levelOverride ?? options.level);
  return wrap(pino(settings, stream), isEnabled);
}

/** Whether logs are text rather than JSON. A node exports its `log-format` to this variable, for all its threads. */
export function logsText(): boolean {
  const format = process.env['CARILLON_LOG_FORMAT'];
  // Check the descriptor: in a worker thread, `process.stderr` is a pipe to the main thread and never a terminal.
  return format === 'text' || (format !== 'json' && isatty(STDERR));
}

/**
 * Drops lines that cannot be written (a full disk, a closed terminal), where pino would crash the process. A failed
 * destination keeps its buffer forever, so it is replaced.
 */
function openStderr(): DestinationStream {
  const open = () => {
    const opened = destination({ dest: STDERR, sync: true });
    opened.on('error', () => {
      current = open();
    });
    return opened;
  };
  let current = open();
  return { write: (line) => void current.write(line) };
}

function wrap(logger: Logger, isEnabled: (level: LogLevel) => boolean): Log {
  const at =
    (level: LogLevel) =>
    (message: string, fields: LogFields = NO_FIELDS): void => {
      if (isEnabled(level)) logger[level](fields, message);
    };
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    with: (fields) => wrap(logger.child(fields), isEnabled),
  };
}

const STDERR = 2;
/** Pino writes it first. */
const LEVEL_FIELD = /^\{"level":"(\w+)"/;
const NO_FIELDS: LogFields = {};

/** `12:00:00.123 WARN  message  key=value …` */
function readableLine(json: string): string {
  const line = tryParseJson<Record<string, unknown>>(json);
  // Pass through a line that is not JSON rather than lose it.
  if (line === undefined) return json;
  const { time, level, msg, ...fields } = line;
  const shown = Object.entries(fields).map(([key, value]) => `${key}=${valueText(value)}`);
  const clock = String(time).slice(11, 23);
  const tail = shown.length === 0 ? '' : `  ${shown.join(' ')}`;
  return `${clock} ${String(level).toUpperCase().padEnd(5)} ${String(msg ?? '')}${tail}\n`;
}

/** Quotes strings with spaces, but leaves multi-line values such as stack traces unchanged. */
function valueText(value: unknown): string {
  if (typeof value !== 'string') return JSON.stringify(value) ?? '';
  return value.includes('\n') ? value : /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}
