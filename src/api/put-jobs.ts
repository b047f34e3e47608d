/** Handlers that save or validate a single job. */
import { sha256Hex } from '../base/hash.ts';
import { unknownLimit } from '../jobs/shared-limit.ts';
import { startsBy } from '../jobs/starts-by.ts';
import { type Answer, type ApiContext, type Call, warningHeader } from './call.ts';
import { jobAnswer, jobPath, writeJob } from './job-json.ts';
import { readExpected, withStoredJob } from './preconditions.ts';
import { writePreview } from './preview-schedule.ts';
import { done, submit } from './submit.ts';
import { readWish, refusalOf, refusalOfPut, type Wish, warningsOf } from './wanted-job.ts';

export async function putJob(context: ApiContext, call: Call): Promise<Answer> {
  const wish = await readWish(context, call);
  return withStoredJob(context, wish.full.name, () => putWish(context, call, wish));
}

async function putWish(context: ApiContext, call: Call, read: Wish): Promise<Answer> {
  const expected = await readExpected(context, call, read.full.name, { mayBeNew: true });
  const wish = { ...read, ...expected };
  // A retry must have the same options, so they are part of the body hash.
  const asked = [
    ...(wish.runOnCreate ? ['run on create'] : []),
    ...Object.values(expected).map((index) => `of ${index}`),
  ];
  const body = asked.length === 0 ? call.body : `${asked.join(' ')} ${sha256Hex(call.body)}`;
  const { job, isNew } = await putAlone(context, call, wish, body);
  const warnings = warningsOf(wish, job);
  const headers = {
    Location: jobPath(job.job.name),
    // The status is 201 either way, as in Dkron.
    ...(isNew ? {} : { 'Carillon-Replaced': 'true' }),
    ...(wish.unknownFieldCount === 0 ? {} : { 'Carillon-Unknown-Fields': String(wish.unknownFieldCount) }),
    ...warningHeader(warnings),
  };
  // Repeat the warnings in the body, for clients that do not show headers.
  const stored = { ...writeJob(job, context.clock.now()), ...(warnings.length === 0 ? {} : { warnings }) };
  return { ...jobAnswer(job, stored, headers), status: 201 };
}

export async function putAlone(context: ApiContext, call: Call, wish: Wish, body: Uint8Array | string) {
  const { job, runOnCreate, expectedIndex } = wish;
  const expected = expectedIndex === undefined ? {} : { expectedIndex };
  const result = await submit(context, call, { type: 'put-job', job, runOnCreate, ...expected }, { body });
  if (result.type === 'refused') throw await refusalOfPut(context, wish, result);
  return done(result, 'job');
}

const CHECKED_TIMES = 5;

/** The `check` operation: a dry run of a put, which fails with the same validation errors. */
export async function checkDocument(context: ApiContext, call: Call): Promise<Answer> {
  const { backend, clock } = context;
  const wish = await readWish(context, call);
  const { full: job, warnings } = wish;
  await context.mayPut?.(wish);
  const stored = await backend.job(job.name);
  for (const parent of startsBy(job).parents)
    if ((await backend.job(parent)) === undefined)
      throw refusalOf(wish, { code: 'invalid', message: 'is not there' }, [parent]);
  const lack = job.limits && unknownLimit((await backend.limits()).limits, job.limits);
  if (lack) throw refusalOf(wish, { code: 'invalid', message: lack, field: 'limits' });
  const calendar = backend.schedules.lackOf(job);
  if (calendar) throw refusalOf(wish, { code: 'invalid', message: calendar, field: 'calendars' });
  const nowMs = clock.now();
  const { defaultZone } = backend.facts();
  const source = backend.schedules.preview(job, {
    nowMs,
    defaultZone,
    anchorMs: stored?.job.anchorMs,
    before: stored?.job,
  });
  const preview = writePreview(job, source, defaultZone, CHECKED_TIMES);
  return { status: 200, headers: {}, body: { name: job.name, exists: stored !== undefined, warnings, ...preview } };
}
