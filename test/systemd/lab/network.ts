/** A switch and one network namespace for each machine. Nothing in there has a route to the host or beyond. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { execute, outputOf } from './shell.ts';

/** The namespaces are registered in a private /run, so they vanish with this process and cannot collide with another run's. */
const SWITCH = `
mount -t tmpfs tmpfs /run
ip link add switch type bridge mcast_snooping 0
ip link set switch up
echo ready
exec cat`;

export class Network {
  readonly #holder: ChildProcess;

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
  }

  static async start(): Promise<Network> {
    const holder = spawn('unshare', ['--net', '--mount', 'sh', '-ec', SWITCH], { stdio: ['pipe', 'pipe', 'inherit'] });
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    if (holder.exitCode !== null) throw new Error('cannot create a network namespace: these tests need root');
    return new Network(holder);
  }

  /** The command prefix that runs a program in a machine's network. */
  enter(name: string): string[] {
    return ['nsenter', `--target=${this.#holder.pid}`, '--mount', 'nsenter', `--net=/run/netns/${name}`];
  }

  async connect(name: string): Promise<void> {
    await this.#configure(`
      ip netns add ${name}
      ip link add to-${name} type veth peer name eth0 netns ${name}
      ip link set to-${name} master switch up
      ip -n ${name} link set lo up
      ip -n ${name} link set eth0 up`);
  }

  async setAddress(name: string, address: string): Promise<void> {
    await this.#configure(`
      ip -n ${name} address flush dev eth0 scope global
      ip -n ${name} address add ${address}${address.includes(':') ? '/64 nodad' : '/24'} dev eth0`);
  }

  async setLink(name: string, state: 'up' | 'down'): Promise<void> {
    await this.#configure(`ip link set to-${name} ${state === 'up' ? 'master switch' : 'nomaster'}`);
  }

  close(): void {
    this.#holder.kill('SIGKILL');
  }

  async #configure(script: string): Promise<void> {
    outputOf(
      script,
      await execute(['nsenter', `--target=${this.#holder.pid}`, '--mount', '--net', 'sh', '-ec', script]),
    );
  }
}
