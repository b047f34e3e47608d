/** A real forward proxy on loopback. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileOfDebianPackage, findOnPath } from './debian-package.ts';
import { temporaryDirectory, until } from './dev-node.ts';
import { freePort } from './free-port.ts';

export interface Tinyproxy {
  readonly port: number;
  /** The method and target of each request so far, such as `CONNECT 127.0.0.1:443`, including rejected ones. */
  requests(): readonly string[];
  close(): Promise<void>;
}

/** `settings` are lines of tinyproxy.conf. */
export async function startTinyproxy(...settings: readonly string[]): Promise<Tinyproxy> {
  const program = (await findOnPath('tinyproxy')) ?? (await fileOfDebianPackage('tinyproxy-bin', 'usr/bin/tinyproxy'));
  const directory = await temporaryDirectory();
  const [config, logFile, port] = [join(directory, 'conf'), join(directory, 'log'), await freePort()];
  await writeFile(logFile, '');
  await writeFile(
    config,
    [`Port ${port}`, 'Listen 127.0.0.1', `LogFile "${logFile}"`, 'Timeout 60', ...settings, ''].join('\n'),
  );
  const child = spawn(program, ['-d', '-c', config], { stdio: 'ignore' });
  const exited = once(child, 'exit');
  process.on('exit', () => child.kill('SIGKILL'));
  const log = (): string => readFileSync(logFile, 'utf8');
  await until('tinyproxy listens', async () => log().includes('Accepting connections') || undefined);
  return {
    port,
    requests: () => [...log().matchAll(/Request \(file descriptor \d+\): (\S+ \S+)/g)].map(([, line = '']) => line),
    async close() {
      child.kill('SIGKILL');
      await exited;
    },
  };
}
