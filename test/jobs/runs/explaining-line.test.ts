import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { writeErrorLines } from '../../../src/api/runs/output-text.ts';
import { type FailureCause, failureCause } from '../../../src/jobs/runs/failure-cause.ts';
import { projectRoot } from '../../helpers/project-root.ts';

/** The real output of a program on Debian 12, with shortened paths. */
interface Recording {
  readonly program: string;
  readonly command: string;
  readonly exitCode: number;
  readonly output: string;
  /** Part of the line that explains the failure; model-labelled. */
  readonly cause: string;
}

const RECORDINGS: readonly Recording[] = JSON.parse(
  readFileSync(join(projectRoot(), 'test/jobs/runs/recorded-failures.json'), 'utf8'),
);

function causeOf(outputTail: string, exitCode = 1): FailureCause {
  const attempt = { state: 'failed', reason: '', exitCode, signal: null, outputTail };
  return failureCause(attempt, attempt);
}

/** The rule picks another line than the labelled one for these programs. */
const isMissed = ({ program }: Recording): boolean => /^(?:unzip|zip|7z) /.test(program);

for (const { program, exitCode, output, cause } of RECORDINGS.filter(isMissed))
  test(`expected failure: the error lacks the cause of a failure of ${program}`, () =>
    assert.ok(!causeOf(output, exitCode).error.includes(cause)));

for (const { program, command, exitCode, output, cause } of RECORDINGS.filter((one) => !isMissed(one)))
  test(`the error shows the cause of a failure of ${program}: ${command}`, () => {
    const { error } = causeOf(output, exitCode);

    assert.ok(error.includes(cause), error);
  });

/** What precedes the explaining line, that line, and what follows it. */
const OUTPUTS = {
  'a count of errors': ['', 'error: customer 7 is blocked', '\nbilled 40 customers\nFinished with 1 error'],
  'a count before the cause': ['0 errors\n', 'out.csv: No space left on device', ''],
  'a summary after a stack trace': [
    "  throw new Error('not found');\n  ^\n\n",
    'Error: not found',
    '\n    at a.js:1:1\n\nNode.js v22.1.0\nerror Command failed with exit code 1.',
  ],
  'an excerpt of the source': ['', 'ERROR: division by zero', '\nLINE 1: select 1/0 from failures\n     ^'],
  'a warning before a summary': ['', 'error: blocked', '\nwarning: cache not found\nBUILD FAILED in 3s'],
  'a summary without an explanation': ['billed 40 customers\n', 'Error: job failed', ''],
  'progress before a summary': ['Already up to date.\ncompiling\nlinking\n', 'Build failed', ''],
  'progress that resembles a reason': [
    'Requirement already satisfied: six\ndeleted 14 expired sessions\n',
    'Job failed',
    '',
  ],
  'progress long before a summary': ['skipped 3 invalid rows\nuploading\n', 'Job failed', ''],
  'a specific error after another': ['error: cache not found\n', 'error: customer 7 is blocked', ''],
  'a specific error with last words': ['error: cache not found\n', 'error: customer 7 is blocked, exiting', ''],
  'a list of errors on one line': ['error: cache not found\n', 'Validation errors: name is empty', ''],
  'a number before "failed"': ['error: cache not found\n', 'invoice 17 failed: card declined', ''],
  'a file of errors': ['error: cache not found\n', 'cannot write errors.log', ''],
  'an HTTP status': ['error: cache not found\n', 'Error: 503', ''],
  'a failed action with a reason': ['error: cache not found\n', 'could not bill: error in the tax rate', ''],
  'a failed action long after an error': ['error: cache not found\nbilling\n', 'error: could not bill Ann', ''],
  'a failed action after a warning': ['warning: cache not found\n', 'error: could not bill Ann', ''],
  'plain last words': ['settings not found, using defaults\n', 'customer 7 is blocked', ''],
  'a specific exception with a cause': [
    '',
    'Error: customer 7 is blocked',
    '\n    at a.js:1:1 {\n  [cause]: Error: status 403\n      at a.js:2:1\n}',
  ],
};

for (const [name, parts] of Object.entries(OUTPUTS))
  test(`the explaining line is found in output with ${name}`, () =>
    assert.equal(causeOf(parts.join('')).error, `exit code 1: ${parts[1]}`));

test('a summary gives way to the message of an error record, but not to other records', () => {
  const output = '{"level":"error","msg":"blocked","id":"a"}\n{"level":"info","msg":"cache not found"}\nJob failed';

  assert.equal(causeOf(output).error, 'exit code 1: blocked');
});

test("a run's `exception` is the error of an unhandled event", () => {
  const outputTail = RECORDINGS.find(({ output }) => output.includes("Emitted 'error'"))?.output ?? '';

  const { exception = '' } = writeErrorLines({ state: 'failed', reason: '', exitCode: 1, signal: null, outputTail });

  assert.match(exception, /^Error: connect ECONNREFUSED/);
});
