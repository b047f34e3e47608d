import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pino } from 'pino';
import { type FailedAttempt, type FailureCause, failureCause } from '../../../src/jobs/runs/failure-cause.ts';
import { recordError } from '../../../src/jobs/runs/fingerprint.ts';
import { fc } from '../../helpers/seed.ts';

function attemptOf(output: string, reason = ''): FailedAttempt {
  return {
    state: 'failed',
    reason,
    exitCode: reason ? null : 2,
    signal: null,
    outputTail: output.slice(-4_096),
  };
}

const causeOf = (...args: Parameters<typeof attemptOf>): FailureCause =>
  failureCause({ state: 'failed', reason: '' }, attemptOf(...args));
const patternOf = (...args: Parameters<typeof causeOf>): string => recordError(attemptOf(...args)).fingerprint;

function pinoOutput(frames: number): string {
  let output = '';
  const log = pino(
    { base: { hostname: 'WHO' } },
    {
      write: (line) => {
        output += line;
      },
    },
  );
  log.error(
    Object.assign(new Error('WHAT'), { stack: `Error: WHAT${'\n    at send (/app/mail.js:3:9)'.repeat(frames)}` }),
  );
  log.info({ errors: 1 }, 'closed the error log');
  return output;
}

const MAKE_END =
  "make[1]: *** [Makefile:4: send] Error 1\nmake[1]: Leaving directory '/srv/WHO'\nmake: *** [Makefile:2: all] Error 2\n";

/** WHAT is the error. WHO and WHEN differ between runs. */
const OUTPUTS: Readonly<Record<string, string>> = {
  pino: pinoOutput(3),
  'pino without its start': pinoOutput(200),
  bunyan:
    '{"name":"app","hostname":"WHO","level":50,"err":{"message":"WHAT","name":"Error"},"msg":"not sent","time":"WHEN","v":0}',
  zap: '{"level":"error","ts":1798859000.5,"caller":"app/main.go:31","msg":"not sent","user":"WHO","error":"WHAT","stacktrace":"main.main\\n\\t/app/main.go:31"}',
  'zap without its end': '{"level":"error","msg":"not sent","error":"WHAT","stacktrace":"main.WHO',
  'zap console': 'WHEN\tERROR\tapp/main.go:31\tnot sent\t{"user": "WHO", "error": "WHAT"}',
  'logrus JSON': '{"error":"WHAT","level":"error","msg":"not sent","time":"WHEN"}\n{"level":"fatal","msg":"exiting"}',
  'logrus text': 'time="WHEN" level=error msg="not sent" error="WHAT" user=WHO\nlevel=info msg=done failed=1',
  'logrus terminal': '\x1b[31mERRO\x1b[0m[0000] not sent     \x1b[31merror\x1b[0m="WHAT" user=WHO',
  'slog JSON':
    '{"time":"WHEN","level":"ERROR","msg":"WHAT","mail":{"message":"hello WHO"},"list":[{},{"error":"WHO"}]}',
  'slog text': 'time=WHEN level=ERROR msg="WHAT" request.id=WHO err=<nil>',
  'logfmt with a step': 'level=error msg=failed step="WHAT" user=WHO',
  'JSON with text': '{"time":"WHEN","severity":"ERROR","text":"WHAT"}',
  'slog default': '2027/01/02 03:00:00 ERROR not sent err="WHAT" user=WHO',
  'structlog JSON':
    '{"user": "WHO", "event": "not sent", "level": "error", "exception": "Traceback (most recent call last):\\n  File \\"a.py\\", line 3, in <module>\\n    send()\\nValueError: WHAT"}',
  'structlog frames':
    '{"event": "not sent", "exception": [{"exc_type": "ValueError", "exc_value": "WHAT", "frames": [{"name": "WHO"}]}]}',
  'structlog pairs': "timestamp='WHEN' level='error' event='WHAT' user='WHO'",
  'compact Serilog':
    '{"@t":"WHEN","@mt":"{User}: WHAT after {Elapsed:0.0} ms","@l":"Error","User":"WHO"}\n{"@t":"WHEN","@mt":"{Count} failed"}',
  Serilog:
    '{"Timestamp":"WHEN","Level":"Error","MessageTemplate":"No mail for {User}","RenderedMessage":"No mail for WHO","Exception":"System.Exception: WHAT\\r\\n   at Program.Main()"}',
  'indented JSON': '{\n  "error": {\n    "message": "WHAT",\n    "request": "WHO"\n  }\n}\n',
  'JSON in a message': 'level=error msg="reply: {\\"error\\":\\"WHAT\\",\\"id\\":\\"WHO\\"}"',
  'a long message': `{"level":"error","msg":"WHEN WHAT ${'and so on '.repeat(30)}"}`,
  'text with pairs': 'error: event=paid user=5: WHAT',
  'text after a pair': 'error: event="paid": WHAT',
  'text after JSON': '{"level":"info","msg":"no errors for WHO"}\nWHAT\n',
  make: 'curl --fail --user WHO\nWHAT\nmake: *** [Makefile:2: send] Error 6\n',
  'old make': "WHAT\nMakefile:2: recipe for target 'send' failed\nmake: *** [send] Error 1\n",
  'recursive make': `make[1]: Entering directory '/srv/WHO'\nWHAT\n${MAKE_END}`,
  'parallel make': 'WHAT\nmake: *** [Makefile:2: a] Error 1\nmake: *** Waiting for unfinished jobs....\nbuilt WHO\n',
  'make with a linker': `cc -Werror a.c\nld: WHAT\ncollect2: error: ld returned 1 exit status\n${MAKE_END}`,
  'make with a trace': `Traceback (most recent call last):\n  File "a.py", line 1\n    fail()\nBounce: WHAT\n${MAKE_END}`,
  'make with JSON': pinoOutput(3) + MAKE_END,
  'make without a rule': `make[2]: *** No rule to make target 'WHAT', needed by 'all'.  Stop.\n${MAKE_END}`,
  'a script after make': `${MAKE_END}error: WHAT\n`,
};

for (const [format, output] of Object.entries(OUTPUTS))
  test(`${format}: the error decides the group, and times and IDs do not`, () => {
    const pattern = (what: string, who: string, when: string): string =>
      patternOf(output.replaceAll('WHAT', what).replaceAll('WHO', who).replaceAll('WHEN', when));

    const first = pattern('bad recipient 7', 'ann', '2027-01-02T03:00:00Z');

    assert.match(first, /bad recipient <n>/);
    assert.equal(pattern('bad recipient 4711', 'kXbQ-zk', '2027-11-12T13:14:15.678+01:00'), first);
    assert.notEqual(pattern('the database is down', 'ann', '2027-01-02T03:00:00Z'), first);
  });

test('the error shows the message, its cause and status, and the innermost target', () => {
  const output = `{"level":50,"msg":"not sent","err":"caf\\u00e9 closed","res":{"statusCode":503}}\n${MAKE_END}`;

  assert.equal(causeOf(output).error, 'exit code 2: make send (exit code 1): not sent: café closed: status 503');
});

test('records that have lost their message share a group, wherever they were cut', () => {
  for (const id of ['a', 'bcd']) {
    const record = JSON.stringify({ msg: 'lost', stacktrace: 'main.send\n\t/app/mail.go:3\n'.repeat(200), id });
    assert.equal(patternOf(record), 'exit code 2: truncated log record');
  }
});

test("JSON in a handler's error decides the group, and the error stays as it was thrown", () => {
  const reason = 'Error: refused {"id":"abc","error":{"message":"over quota"}}';

  assert.deepEqual([causeOf('', reason).error, patternOf('', reason)], [reason, 'Error: refused: over quota']);
});

test('any mixture of fragments gives a bounded error', async () => {
  const fragment = fc
    .tuple(fc.constantFrom(...Object.values(OUTPUTS)), fc.nat(200), fc.nat(200))
    .map(([text, start, length]) => text.slice(start, start + length));
  await fc.assert(fc.property(fc.array(fragment), (parts) => causeOf(parts.join('')).error.length <= 200));
});
