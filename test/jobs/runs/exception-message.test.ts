import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeErrorLines } from '../../../src/api/runs/output-text.ts';
import { failureCause } from '../../../src/jobs/runs/failure-cause.ts';

/** What precedes the message, the message, and what follows it. */
const TRACES = {
  Node: [
    'a.js:1\nthrow new Error(text)\n^\n\n',
    'TypeError: no customer',
    '\n    at main (a.js:1:7)\n\nNode.js v22.1.0\n',
  ],
  'Node, with properties': [
    '',
    'Error: connect ECONNREFUSED',
    "\n    at done (node:net:1:2) {\n  code: 'ECONNREFUSED'\n}\n",
  ],
  'Node, with several lines': ['', 'AssertionError [ERR_ASSERTION]: not equal:', '\n\n1 !== 2\n\n    at a.js:1:1\n'],
  Python: [
    'Traceback (most recent call last):\n  File "a.py", line 3, in main\n    save()\n',
    'db.Conflict: duplicate',
    '\n(Background on this error at: example.org)\n',
  ],
  Go: [
    '',
    'panic: no customer',
    '\n\ngoroutine 1 [running]:\nmain.fail(...)\n\t/src/errors.go:8 +0x1d\nexit status 2\n',
  ],
  Java: [
    '',
    'Exception in thread "main" java.lang.IllegalStateException: closed',
    `\r\n${'\tat a.B.run(B.java:5)\r\n'.repeat(60)}`,
  ],
  'Java, with a cause': [
    'a.JobException: failed\n\tat a.B.run(B.java:5)\n',
    'Caused by: java.io.IOException: full',
    '\n\tat a.C.save(C.java:9)\n\t... 3 more\n',
  ],
};
const attemptWith = (outputTail: string) => ({ state: 'failed', reason: '', exitCode: 1, signal: null, outputTail });
const RUN = { state: 'failed', reason: '' };

for (const [language, parts] of Object.entries(TRACES))
  test(`the exception message is extracted from a stack trace: ${language}`, () => {
    const attempt = attemptWith(`starting\n${parts.join('')}`);

    const { exception, last_line } = writeErrorLines(attempt);

    assert.equal(exception ?? last_line, parts[1]);
    assert.equal(failureCause(RUN, attempt).error, `exit code 1: ${parts[1]}`);
  });

test('an exception followed by further output is not reported as the cause of the failure', () => {
  assert.equal(writeErrorLines(attemptWith('Error: slow\n    at a.js:1:1\ndisk is full\n')).exception, undefined);
});
