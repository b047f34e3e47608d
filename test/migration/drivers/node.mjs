// A producer or worker for BullMQ or Carillon: `node.mjs SYSTEM ROLE`. See ../side.ts.
import { appendFileSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';

const [system, role] = process.argv.slice(2);
const { QUEUE, FOLDER, OPTIONS, LIBRARIES, REDIS_URL, CARILLON_URL } = process.env;
const AsyncFunction = (async () => {}).constructor;

const load = (name) => import(pathToFileURL(createRequire(join(LIBRARIES, 'any.js')).resolve(name)));
const append = (file, value) => appendFileSync(join(FOLDER, file), `${JSON.stringify(value ?? null)}\n`);
const read = (file) =>
  readFileSync(join(FOLDER, file), 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));
const execute = (code, scope) => new AsyncFunction(...Object.keys(scope), code)(...Object.values(scope));
const options = await execute(`return ${OPTIONS || '{}'}`, {});

const STEPS = {
  see: (value) => append('seen', value),
  hang: () => new Promise(() => {}),
  boom() {
    throw new Error('down');
  },
};

function handle(payload, scope) {
  const earlier = read('attempts').filter((other) => other === payload).length;
  append('attempts', payload);
  const steps = new Map(read('script')).get(payload) ?? [''];
  const step = steps[earlier] ?? steps.at(-1);
  return execute(step === 'hang()' ? 'await hang()' : step, { ...STEPS, ...scope });
}

async function openBullMq() {
  const { default: bullmq } = await load('bullmq');
  const { default: Redis } = await load('ioredis');
  const connection = new Redis(REDIS_URL, { maxRetriesPerRequest: null });
  const queue = new bullmq.Queue(QUEUE, { connection });
  const { DelayedError, UnrecoverableError } = bullmq;
  const processor = (job, token) =>
    handle(job.data.payload ?? job.name, { job, token, DelayedError, UnrecoverableError });
  if (role === 'worker') {
    const leases = { lockDuration: 15_000, stalledInterval: 5_000 };
    new bullmq.Worker(QUEUE, processor, { connection, ...leases, ...options });
  }
  const enqueue = async (payload, given) => (await queue.add('work', { payload }, given)).id;
  return { queue, enqueue, flows: new bullmq.FlowProducer({ connection }), name: QUEUE };
}

async function openCarillon() {
  const { connect } = await load('@carillon/client');
  const carillon = await connect(CARILLON_URL);
  const queue = await carillon.queue(QUEUE, { lease: '15s', ...options });
  if (role === 'worker') queue.work((payload, context) => handle(payload ?? context.type, { context }));
  return { carillon, queue, enqueue: (payload, given) => queue.enqueue(payload, given), name: QUEUE };
}

const scope = await (system === 'bullmq' ? openBullMq() : openCarillon());
if (role === 'producer')
  for await (const line of createInterface({ input: process.stdin })) {
    const reply = await execute(`return ${JSON.parse(line)}`, scope).then(
      (value) => ({ value }),
      (error) => ({ error: error.stack }),
    );
    console.log(JSON.stringify(reply));
  }
