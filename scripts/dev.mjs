// `npm run dev [-- flags of carillon dev]`: recompiles on every change, and restarts the node if there are no errors.
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { unpackReplayers } from './replayer-archive.mjs';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const flags = process.argv.slice(2);
unpackReplayers();

const compiler = spawn(process.execPath, ['node_modules/typescript/bin/tsc', '--watch', '--preserveWatchOutput'], {
  stdio: ['ignore', 'pipe', 'inherit'],
});
let node;
let isStopping = false;
let isRestartPending = false;
let partialLine = '';

compiler.stdout.setEncoding('utf8').on('data', (chunk) => {
  process.stdout.write(chunk);
  partialLine += chunk;
  for (let end = partialLine.indexOf('\n'); end >= 0; end = partialLine.indexOf('\n')) {
    const line = partialLine.slice(0, end);
    partialLine = partialLine.slice(end + 1);
    if (/Found 0 errors?\b/.test(line)) restart();
    else if (/Found \d+ errors?\b/.test(line)) console.log('dev: the node keeps running the last successful build');
  }
});
compiler.on('exit', (code) => stop(code ?? 1));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop(0));

/** Stops the old node first, because it holds the port and the data directory. Kills it after a timeout. */
function restart() {
  if (isStopping) return;
  if (node === undefined) {
    start();
    return;
  }
  if (isRestartPending) return;
  isRestartPending = true;
  end(node);
}

function start() {
  isRestartPending = false;
  console.log(`dev: node dist/src/main.js dev ${flags.join(' ')}`);
  const started = spawn(process.execPath, ['--enable-source-maps', 'dist/src/main.js', 'dev', ...flags], {
    stdio: 'inherit',
  });
  node = started;
  started.on('exit', (code, signal) => {
    node = undefined;
    if (isStopping) return;
    if (isRestartPending) start();
    else console.log(`dev: the node exited (${signal ?? `exit code ${code}`}); it restarts after the next change`);
  });
}

function end(child) {
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), 5_000);
  child.once('exit', () => clearTimeout(timer));
}

function stop(code) {
  if (isStopping) return;
  isStopping = true;
  compiler.kill();
  if (node === undefined) process.exit(code);
  node.once('exit', () => process.exit(code));
  end(node);
}
