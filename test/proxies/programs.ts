/** Debian's nginx, HAProxy and Caddy in front of one node, on loopback. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { projectRoot } from '../helpers/project-root.ts';

export interface ProxySetup {
  /** The path of the configuration file is appended. */
  readonly command: readonly [string, ...string[]];
  readonly config: (port: number, upstream: string) => string;
  readonly prefix?: string;
}

export async function startProxy({ command: [program, ...args], config, prefix = '' }: ProxySetup, nodeUrl: string) {
  const [directory, port] = [await temporaryDirectory(), await freePort()];
  const file = join(directory, 'config');
  // Started by root, nginx writes its buffers as another user.
  chmodSync(directory, 0o755);
  writeFileSync(file, `${config(port, new URL(nodeUrl).host)}\n`);
  const env = { PATH: `${process.env['PATH']}:/usr/sbin`, HOME: directory };
  const child = spawn(program, [...args, file], { cwd: directory, env, stdio: ['ignore', 'ignore', 'pipe'] });
  process.once('exit', () => child.kill());
  let log = '';
  child.stderr.on('data', (text) => {
    log += text;
  });
  await once(child, 'spawn');
  const exited = once(child, 'exit');
  const url = `http://127.0.0.1:${port}${prefix}`;
  await until(`${program} forwards requests`, async () => {
    assert.equal(child.exitCode, null, log);
    return (await fetch(`${url}/readyz`).catch(() => undefined))?.ok || undefined;
  });
  const close = async (): Promise<void> => {
    child.kill();
    await exited;
  };
  return { url, close };
}

function read(path: string): string {
  return readFileSync(join(projectRoot(), path), 'utf8');
}

function nginx(location: string): ProxySetup {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`);
  return {
    command: ['nginx', '-p', '.', '-e', 'stderr', '-c'],
    config: (port, upstream) => `daemon off; pid pid; events {}
      http {
        access_log off; ${paths.join(' ')}
        server { listen 127.0.0.1:${port}; ${location.replace('127.0.0.1:8080', upstream)} }
      }`,
  };
}

export const DEFAULT_NGINX = nginx('location / { proxy_pass http://127.0.0.1:8080; }');

export const DOCUMENTED_NGINX: ProxySetup = {
  ...nginx(/```nginx\n(.*?)```/s.exec(read('docs/networking.md'))?.[1] ?? assert.fail('no nginx recipe')),
  prefix: '/carillon',
};

/** With the timeouts of Debian's haproxy.cfg. */
export const DEFAULT_HAPROXY: ProxySetup = {
  command: ['haproxy', '-db', '-f'],
  config: (port, upstream) => `defaults
      mode http
      timeout connect 5000
      timeout client 50000
      timeout server 50000
    listen carillon
      bind 127.0.0.1:${port}
      server s1 ${upstream}`,
};

export const DEFAULT_CADDY: ProxySetup = {
  command: ['caddy', 'run', '--adapter', 'caddyfile', '--config'],
  config: (port, upstream) => `{\nadmin off\n}\n:${port} {\nbind 127.0.0.1\nreverse_proxy ${upstream}\n}`,
};

export const DEPLOYED_CADDY: ProxySetup = {
  ...DEFAULT_CADDY,
  config: (port, upstream) =>
    read('deploy/Caddyfile')
      .replace(/\bs\d:8080/g, upstream)
      .replace(/^:8080 \{/m, `:${port} {\nbind 127.0.0.1`),
};
