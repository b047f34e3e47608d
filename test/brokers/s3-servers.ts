/** Real servers for S3. Each is strict where the other is not: VersityGW about signatures and sizes, moto about Object Lock. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { S3_VARIABLES } from '../helpers/s3-server.ts';
import { type BrokerProcess, startBroker } from './broker.ts';

export interface RealS3 extends BrokerProcess {
  /** The environment variables for a Carillon server. */
  readonly variables: Readonly<Record<string, string>>;
}

const VERSITY = 'github.com/versity/versitygw/cmd/versitygw@v1.12.0';
/** Omits the `server` extra, which installs a hundred packages for other services. */
const MOTO = ['moto==5.2.7', 'flask', 'flask-cors', 'PyYAML', 'py-partiql-parser'];

export async function startVersity(): Promise<RealS3> {
  const cache = cacheOf(VERSITY);
  if (!existsSync(cache))
    await build(cache, (staging) => run('go', ['install', VERSITY], { env: { ...process.env, GOBIN: staging } }));
  const [directory, port] = [await temporaryDirectory(), await freePort()];
  const folders = ['data', 'versions'].map((name) => join(directory, name));
  for (const folder of folders) await mkdir(folder);
  const [data = '', versions = ''] = folders;
  const server = await startBroker({
    program: join(cache, 'versitygw'),
    args: [
      '--port',
      `127.0.0.1:${port}`,
      '--region',
      S3_VARIABLES.AWS_REGION,
      'posix',
      '--versioning-dir',
      versions,
      data,
    ],
    environment: {
      ROOT_ACCESS_KEY: S3_VARIABLES.AWS_ACCESS_KEY_ID,
      ROOT_SECRET_KEY: S3_VARIABLES.AWS_SECRET_ACCESS_KEY,
    },
    ready: /127\.0\.0\.1:\d+/,
  });
  return { ...server, variables: variablesFor(port) };
}

export async function startMoto(): Promise<RealS3> {
  const cache = cacheOf(MOTO[0] ?? '');
  if (!existsSync(cache)) {
    await build(cache, async (staging) => {
      await run('python3', ['-m', 'pip', 'install', '--quiet', '--target', staging, ...MOTO]);
    });
  }
  const port = await freePort();
  const server = await startBroker({
    program: 'python3',
    args: ['-m', 'moto.server', '--host', '127.0.0.1', '--port', String(port)],
    environment: { PYTHONPATH: cache, PYTHONUNBUFFERED: '1' },
    ready: /Running on/,
  });
  return { ...server, variables: variablesFor(port) };
}

/** Needs `minio` on the PATH, from conda-forge's `minio-server`. */
export async function startMinio(bucket: string): Promise<RealS3> {
  const [directory, port] = [await temporaryDirectory(), await freePort()];
  await mkdir(join(directory, 'data', bucket), { recursive: true });
  const server = await startBroker({
    program: 'minio',
    args: ['server', '--address', `127.0.0.1:${port}`, join(directory, 'data')],
    environment: {
      HOME: directory,
      MINIO_ROOT_USER: S3_VARIABLES.AWS_ACCESS_KEY_ID,
      MINIO_ROOT_PASSWORD: S3_VARIABLES.AWS_SECRET_ACCESS_KEY,
      MINIO_REGION: S3_VARIABLES.AWS_REGION,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
    },
    ready: /API: http/,
  });
  return { ...server, variables: variablesFor(port) };
}

const run = promisify(execFile);

function cacheOf(name: string): string {
  return join(projectRoot(), 'node_modules', '.cache', name.replace(/[^\w.-]+/g, '-'));
}

/** Builds in a temporary folder and renames it, so that an interrupted build is repeated. */
async function build(cache: string, fill: (staging: string) => Promise<unknown>): Promise<void> {
  const staging = `${cache}-${process.pid}`;
  await mkdir(staging, { recursive: true });
  await fill(staging);
  await rename(staging, cache);
}

function variablesFor(port: number): RealS3['variables'] {
  return { ...S3_VARIABLES, AWS_ENDPOINT_URL: `http://127.0.0.1:${port}` };
}
