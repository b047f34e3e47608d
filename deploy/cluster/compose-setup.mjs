// The one-off services of compose.yaml. They run as root at every `up`, and store secrets in volumes.
import {
  chmodSync,
  chownSync,
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { Admin, caCertificate, fail, randomSecret, withRetries } from './admin.mjs';

const SECRETS = '/run/secrets';
const SERVER = `${SECRETS}/server`;
const FILES = {
  token: `${SERVER}/api-token`,
  key: `${SERVER}/cluster-key`,
  'old-key': `${SERVER}/old-key`,
  ca: '/run/ca/ca.pem',
  'grafana-password': `${SECRETS}/grafana/password`,
};
/** Configuration files of the clone, without secrets, that other containers mount. */
const PUBLIC = '/run/public';
const NODE_UID = 1000;
/** For the users of other images. Only the containers that mount the volume see the file. */
const ANY_USER = 0o444;

const COMMANDS = { keys, tokens, demo, show, import: importKeys, rotate };
const [command, ...args] = process.argv.slice(2);
if (!Object.hasOwn(COMMANDS, command)) fail('usage: show NAME | import FOLDER | rotate');
await COMMANDS[command](...args);

function keys() {
  for (const file of [FILES.key, FILES.token]) if (!existsSync(file)) write(file, randomSecret());
  update(FILES['grafana-password'], (stored) => stored ?? randomSecret(), ANY_USER);
  update(FILES.ca, (stored) => caCertificate(stored, FILES.key), ANY_USER);
}

async function tokens() {
  if (existsSync(PUBLIC)) for (const name of readdirSync(PUBLIC)) makeReadable(name);
  const admin = new Admin(SERVER);
  const joinToken = (stored) => admin.joinToken(stored, 'agents of compose.yaml', process.env.AGENT_TAGS ?? '');
  const metricsToken = (stored) => admin.apiToken(stored, 'compose-prometheus', ['--role=metrics']);
  await withRetries(() => update(`${SECRETS}/agent/join-token`, joinToken));
  await withRetries(() => update(`${SECRETS}/prometheus/metrics-token`, metricsToken, ANY_USER));
  const agentToken = update(`${SECRETS}/agent/agent-metrics-token`, (stored) => stored ?? randomSecret());
  update(`${SECRETS}/prometheus/agent-metrics-token`, () => agentToken, ANY_USER);
  console.log(`Carillon is ready at http://127.0.0.1:${process.env.UI_PORT ?? 8080}/ui/`);
  console.log('To sign in, get the admin token with: docker compose run --rm secrets show token');
}

/** A failure, as in a read-only clone, must not keep the agents from starting. */
function makeReadable(name) {
  try {
    const { mode } = statSync(`${PUBLIC}/${name}`);
    if ((mode & ANY_USER) !== ANY_USER) chmodSync(`${PUBLIC}/${name}`, mode | ANY_USER);
  } catch (error) {
    console.error(`cannot make ${name} readable (${error.code}): run \`chmod a+r\` on that file in deploy/`);
  }
}

async function demo() {
  const admin = new Admin(SERVER);
  const token = (stored) => admin.apiToken(stored, 'demo-worker', ['--role=runner', '--jobs=demo-mail']);
  await withRetries(() => {
    admin.call(['queue', 'create', 'demo-mail', '--timeout=1m']);
    admin.call(['apply', '--file', 'deploy/demo/jobs.yaml']);
    update(`${SECRETS}/worker/token`, token);
  });
}

function show(name) {
  if (!Object.hasOwn(FILES, name)) fail(`usage: show ${Object.keys(FILES).join(' | ')}`);
  if (!existsSync(FILES[name])) fail(`there is no ${name} yet`);
  process.stdout.write(readFileSync(FILES[name]));
  if (process.stdout.isTTY) console.log();
}

/** Adopts the cluster key and, if present, the admin token of an existing cluster. */
function importKeys(folder) {
  if (!existsSync(`${folder}/cluster-key`)) fail('usage: import FOLDER, which must contain the file cluster-key');
  const key = readFileSync(`${folder}/cluster-key`);
  if (existsSync(FILES.key) && !readFileSync(FILES.key).equals(key))
    fail('the volume server-secrets already holds another cluster key; if no data needs that key, delete the volume');
  write(FILES.key, key);
  if (existsSync(`${folder}/api-token`)) write(FILES.token, readFileSync(`${folder}/api-token`));
}

/** Replaces the cluster key and the admin token. No key is deleted, because secrets and backups may still need it. */
function rotate() {
  if (!existsSync(FILES.key)) fail('there is no key yet');
  if (existsSync(FILES['old-key'])) renameSync(FILES['old-key'], `${FILES['old-key']}.${Date.now()}`);
  renameSync(FILES.key, FILES['old-key']);
  write(FILES.token, randomSecret());
  keys();
}

/** `next` receives the file's content, or undefined, and returns the content to keep. */
function update(file, next, mode) {
  const stored = existsSync(file) ? readFileSync(file, 'utf8') : undefined;
  const content = next(stored);
  if (content !== stored) write(file, content, mode);
  return content;
}

/** Atomic and durable: the data must not outlive its key in a power failure. */
function write(file, content, mode = 0o400) {
  writeFileSync(`${file}.new`, content, { mode, flush: true });
  chownSync(`${file}.new`, NODE_UID, NODE_UID);
  renameSync(`${file}.new`, file);
  const folder = openSync(dirname(file));
  fsyncSync(folder);
  closeSync(folder);
}
