import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HttpExecutor } from '../../src/executors/http/http-executor.ts';
import { describeEnding } from '../../src/jobs/runs/describe-outcome.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { renderNotification } from '../../src/messages/render.ts';
import { run, taskOf, textOf } from '../executors/running.ts';
import { freePort } from '../helpers/free-port.ts';
import { sampleNotification } from './sample-notification.ts';

const CONTEXT = { cluster: 'main', nodeName: 's1', publicUrl: '', zones: createIntlZones() };

test("a refused HTTP connection appears in a notification's title", async () => {
  const url = `http://127.0.0.1:${await freePort()}/`;
  const ending = await run(new HttpExecutor(), taskOf({ method: 'GET', url }, { executor: 'http' }));
  const notification = sampleNotification({
    reason: describeEnding({ ...ending, exit_code: ending.exitCode }),
    run: { ...(sampleNotification().run ?? assert.fail()), exitCode: ending.exitCode, output: textOf(ending) },
  });

  const { title, output } = renderNotification(notification, CONTEXT);

  assert.match(title, /: request failed: connect ECONNREFUSED 127\.0\.0\.1:\d+$/);
  assert.match(output, /ECONNREFUSED/);
});
