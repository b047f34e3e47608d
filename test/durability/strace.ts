/** Runs a program under strace, and parses the system calls that write to files and sockets. */

export interface SystemCall {
  /** `open`, `write`, `fsync`, `mkdir`, `rename` or `unlink`, also for their variants. */
  readonly name: string;
  /** strace stops the thread at both times, so a call that depends on another starts after that one's end. */
  readonly startUs: number;
  readonly endUs: number;
  /** The file descriptor that the call used or opened, and its path. */
  readonly descriptor: number;
  readonly path: string;
  /** The string arguments: data or paths. */
  readonly strings: readonly Buffer[];
  readonly flags: readonly string[];
  readonly result: number;
}

/** I/O by any other means, such as io_uring, is invisible, and so never counts as synced. */
const TRACED = '/^(openat|write|writev|pwrite64|fsync|fdatasync|(mkdir|rename|unlink)(at2?)?)$';
/** strace stops a new thread at every call until it makes a traced one. Each thread starts with this call. */
const THREAD_START = 'set_robust_list';
const LINE = /^(\d+) +(\d+)\.(\d{6}) (?:<\.\.\. \w+ resumed>)?(.*)$/;
const SUCCEEDED = /^(\w+)\((.*)\) += (\d+)(<[^>]*>)?.* <(\d+)\.(\d{6})>$/;
const UNFINISHED = ' <unfinished ...>';

/** A command prefix. The program keeps the process ID, and strace exits with it. */
export function straceCommand(file: string, delaysMs: Readonly<Record<string, number>>): [string, ...string[]] {
  const delays = Object.entries(delaysMs).map(([name, ms]) => `--inject=${name}:delay_enter=${ms * 1_000}`);
  const options = '-D -f --seccomp-bpf -qq -ttt -T -y -xx -s 1000000 --signal=none'.split(' ');
  return ['strace', ...options, `--trace=${THREAD_START},${TRACED}`, ...delays, '-o', file];
}

/** Returns the successful calls in the order of their starts. */
export function parseTrace(trace: string): readonly SystemCall[] {
  const calls: SystemCall[] = [];
  const unfinished = new Map<string, { readonly startUs: number; readonly text: string }>();
  for (const line of trace.split('\n')) {
    const [, thread = '', seconds, micros, rest = ''] = LINE.exec(line) ?? [];
    const { startUs, text } = unfinished.get(thread) ?? { startUs: Number(`${seconds}${micros}`), text: '' };
    unfinished.delete(thread);
    if (rest.endsWith(UNFINISHED)) unfinished.set(thread, { startUs, text: rest.slice(0, -UNFINISHED.length) });
    else calls.push(...parseCall(text + rest, startUs));
  }
  return calls.sort((left, right) => left.startUs - right.startUs);
}

export function writtenBytes({ strings, result }: SystemCall): Buffer {
  return Buffer.concat(strings).subarray(0, result);
}

function parseCall(text: string, startUs: number): SystemCall[] {
  const [, name, args = '', result, opened, seconds, micros] = SUCCEEDED.exec(text) ?? [];
  if (name === undefined) return [];
  const [, descriptor, path = ''] = /^(\d+)<([^>]*)>/.exec(opened === undefined ? args : result + opened) ?? [];
  const call: SystemCall = {
    name: name.replace(/at2?$/, '').replace(/^(writev|pwrite64)$/, 'write').replace('fdatasync', 'fsync'),
    startUs,
    endUs: startUs + Number(`${seconds}${micros}`),
    descriptor: Number(descriptor),
    path: fromHex(path).toString(),
    strings: [...args.matchAll(/"([^"]*)"/g)].map(([, hex = '']) => fromHex(hex)),
    flags: args.match(/O_[A-Z]+/g) ?? [],
    result: Number(result),
  };
  return [call];
}

function fromHex(text: string): Buffer {
  return Buffer.from(text.replaceAll('\\x', ''), 'hex');
}
