// `npm run test:generated`: generates a client from the OpenAPI document with a third-party tool, and uses it to create
// and run a job. Requires Node 26, and the npm registry.
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

// The generator uses the compiler's JavaScript API, and fails with TypeScript 7.
const PACKAGES = ['@hey-api/openapi-ts@0.99.0', 'typescript@6', 'esbuild@0.28'];
const PROGRAM = `
import { client } from './client/client.gen';
import { put, run } from './client/sdk.gen';

client.setConfig({ baseUrl: (globalThis as any).process.argv[2] });
const job = { name: 'made', schedule: '@manually', command: 'echo hello', targets: 1 };
const stored = await put({ body: job, throwOnError: true });
const ended = await run({ path: { job: stored.data.name }, throwOnError: true });
console.log(ended.data.run.state, ended.data.run.executions?.[0]?.output?.trim());
`;

const main = fileURLToPath(new URL('../dist/src/main.js', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'carillon-client-'));
const inFolder = (program, ...args) => execFileSync(program, args, { cwd: folder, encoding: 'utf8' });
const node = spawn(process.execPath, [main, 'dev', '--http-addr', '127.0.0.1:0', '--data-dir', join(folder, 'data')]);
try {
  const url = await new Promise((resolve, reject) => {
    let output = '';
    const onOutput = (text) => {
      output += text;
      const found = /http:\/\/127\.0\.0\.1:\d+/.exec(output);
      if (found !== null) resolve(found[0]);
    };
    node.stdout.setEncoding('utf8').on('data', onOutput);
    node.stderr.setEncoding('utf8').on('data', onOutput);
    node.on('exit', (code) => reject(new Error(`the node exited with status ${code}: ${output}`)));
  });
  const document = await (await fetch(`${url}/v1/openapi.json`)).text();
  writeFileSync(join(folder, 'package.json'), '{"type": "module"}');
  writeFileSync(join(folder, 'openapi.json'), document);
  writeFileSync(join(folder, 'use.ts'), PROGRAM);
  inFolder('npm', 'install', '--no-audit', '--no-fund', '--silent', ...PACKAGES);
  inFolder('npx', 'openapi-ts', '-i', 'openapi.json', '-o', 'client', '-c', '@hey-api/client-fetch');
  const types = ['--strict', '--noEmit', '--skipLibCheck', '--module', 'esnext', '--moduleResolution', 'bundler'];
  inFolder('npx', 'tsc', ...types, '--target', 'es2022', '--lib', 'es2023,dom,dom.iterable', 'use.ts');
  inFolder(
    'npx',
    'esbuild',
    'use.ts',
    '--bundle',
    '--platform=node',
    '--format=esm',
    '--outfile=use.mjs',
    '--log-level=warning',
  );
  const output = inFolder(process.execPath, 'use.mjs', url).trim();
  if (output !== 'succeeded hello') throw new Error(`unexpected output from the generated client: ${output}`);
  console.log(`the generated client created and ran a job: ${output}`);
} finally {
  node.kill();
  rmSync(folder, { recursive: true, force: true });
}
