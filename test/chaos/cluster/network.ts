/**
 * With private namespaces, each server has its own network namespace and a veth link to the hub, which hosts NATS, the
 * agents and the test. A partition drops NATS traffic in one direction of a link; the test's HTTP requests still pass.
 *
 *   s1 (10.77.1.2) ── wire1 ── hub (10.77.0.1: nats, agents, clients) ── wire2 ── s2 (10.77.2.2)
 */
import { mkdir } from 'node:fs/promises';
import { freePort } from '../../helpers/free-port.ts';
import { command, type Machine } from './machine.ts';

export interface NodeNetwork {
  /** The command prefix that runs a process in this namespace. */
  readonly prefix: readonly string[];
  readonly host: string;
  readonly port: number;
}

export type Direction = 'outward' | 'inward';

export class Network {
  readonly #machine: Machine;
  /** Where NATS listens. */
  readonly hubHost: string;

  private constructor(machine: Machine) {
    this.#machine = machine;
    this.hubHost = machine.isPrivate ? '10.77.0.1' : '127.0.0.1';
  }

  static async create(machine: Machine): Promise<Network> {
    if (machine.isPrivate) {
      // `ip` and `iptables` keep their files in /run, which may not be writable.
      await command('mount', '-t', 'tmpfs', 'tmpfs', '/run');
      await command('ip', 'link', 'set', 'lo', 'up');
      await command('ip', 'addr', 'add', '10.77.0.1/32', 'dev', 'lo');
    }
    return new Network(machine);
  }

  /** Sets up the network of a server. Numbers start at 1. */
  async addServer(number: number): Promise<NodeNetwork> {
    if (!this.#machine.isPrivate) return { prefix: [], host: '127.0.0.1', port: await freePort() };
    const name = `s${number}`;
    const linkName = linkNameOf(number);
    const nsenterPrefix = ['nsenter', `--net=/run/netns/${name}`];
    await mkdir('/run/netns', { recursive: true });
    await command('ip', 'netns', 'add', name);
    await command('ip', 'link', 'add', linkName, 'type', 'veth', 'peer', 'name', 'hub', 'netns', name);
    await command('ip', 'addr', 'add', `10.77.${number}.1/30`, 'dev', linkName);
    await command('ip', 'link', 'set', linkName, 'up');
    for (const args of [
      ['addr', 'add', `10.77.${number}.2/30`, 'dev', 'hub'],
      ['link', 'set', 'hub', 'up'],
      ['link', 'set', 'lo', 'up'],
      ['route', 'add', 'default', 'via', `10.77.${number}.1`],
    ]) {
      await command(nsenterPrefix[0] ?? '', ...nsenterPrefix.slice(1), 'ip', ...args);
    }
    return { prefix: nsenterPrefix, host: `10.77.${number}.2`, port: 8_080 };
  }

  async cut(number: number, direction: Direction, natsPorts: readonly number[]): Promise<void> {
    await this.#rules('-A', number, direction, natsPorts);
  }

  async heal(number: number, direction: Direction, natsPorts: readonly number[]): Promise<void> {
    await this.#rules('-D', number, direction, natsPorts);
  }

  async #rules(action: string, number: number, direction: Direction, natsPorts: readonly number[]): Promise<void> {
    const linkName = linkNameOf(number);
    for (const port of natsPorts.map(String)) {
      // The server's outbound traffic is inbound at the hub.
      const match = direction === 'outward' ? ['INPUT', '-i', linkName] : ['OUTPUT', '-o', linkName];
      const side = direction === 'outward' ? '--dport' : '--sport';
      await command(this.#machine.iptables ?? '', action, ...match, '-p', 'tcp', side, port, '-j', 'DROP');
    }
  }
}

function linkNameOf(number: number): string {
  return `wire${number}`;
}
