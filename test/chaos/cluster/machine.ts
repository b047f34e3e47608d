/** Detects the available fault injection tools, and provides private namespaces to use them in. */
import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { fileOfDebianPackage, findOnPath } from '../../helpers/debian-package.ts';
import type { FaultKind } from '../faults/plan.ts';

export interface Machine {
  /** Whether the process has private namespaces, whose mounts, addresses and firewall rules vanish when it exits. */
  readonly isPrivate: boolean;
  readonly strace: string | undefined;
  readonly iptables: string | undefined;
  /** The library that fakes the wall clock of a process. */
  readonly faketime: string | undefined;
}

export async function detectMachine(): Promise<Machine> {
  const isPrivate = process.env[INSIDE] === 'yes';
  const strace = await findTool('strace', 'usr/bin/strace');
  const iptables = isPrivate ? await findOnPath('iptables') : undefined;
  return {
    isPrivate,
    strace: works(strace, '-qq', '-o', '/dev/null', '-e', 'inject=fsync:error=EIO', 'true') ? strace : undefined,
    iptables: works(iptables, '-L') ? iptables : undefined,
    faketime: await fileOfDebianPackage('libfaketime', FAKETIME_PATH).catch(() => undefined),
  };
}

/** The faults that this machine does not support, with reasons. */
export function missingFaults(machine: Machine, natsServers: number): ReadonlyMap<FaultKind, string> {
  const missing = new Map<FaultKind, string>();
  if (natsServers < 3) missing.set('nats-kill-one', 'there is only one nats-server');
  if (!machine.isPrivate) {
    for (const kind of ['disk-full', 'disk-low'] as const)
      missing.set(kind, `no small disk can be mounted: ${NO_NAMESPACES}`);
  }
  if (machine.strace === undefined) {
    for (const kind of ['fsync-error', 'fsync-slow'] as const)
      missing.set(kind, 'there is no strace, or it cannot attach to processes');
  }
  if (machine.iptables === undefined) {
    const reason = machine.isPrivate ? 'there is no iptables, or it does not work here' : NO_NAMESPACES;
    for (const kind of ['cut-outward', 'cut-inward'] as const) missing.set(kind, reason);
  }
  if (machine.faketime === undefined) {
    for (const kind of ['clock-ahead', 'clock-behind'] as const) missing.set(kind, 'there is no libfaketime');
  }
  return missing;
}

/**
 * Returns the command prefix for private network and mount namespaces, or an empty list if the kernel forbids them.
 * Download any tools before entering the namespaces.
 */
export function namespacePrefix(): readonly string[] {
  const root = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user'];
  const argv = ['unshare', ...root, '--net', '--mount'];
  const [program = '', ...rest] = argv;
  return works(program, ...rest, 'sh', '-c', PROBE) ? argv : [];
}

/** The environment variable that marks the re-executed process; `yes` if it has private namespaces. */
export const INSIDE = 'CARILLON_CHAOS_INSIDE';

/** Runs a program and returns its output. Rejects if it fails. */
export async function command(program: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, [...args]);
  return stdout;
}

const NO_NAMESPACES = 'there are no namespaces for this user, or no ip, mount and nsenter';
/** Tries the operations that `network.ts` and `tiny-disk.ts` need. */
const PROBE = [
  'mount -t tmpfs tmpfs /run',
  'ip netns add probe',
  'ip link add wire type veth peer name hub netns probe',
  'nsenter --net=/run/netns/probe ip link set lo up',
].join(' && ');
const FAKETIME_PATH = `usr/lib/${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}-linux-gnu/faketime/libfaketimeMT.so.1`;

function works(program: string | undefined, ...args: readonly string[]): boolean {
  return program !== undefined && spawnSync(program, args).status === 0;
}

async function findTool(name: string, path: string): Promise<string | undefined> {
  return (await findOnPath(name)) ?? (await fileOfDebianPackage(name, path).catch(() => undefined));
}
