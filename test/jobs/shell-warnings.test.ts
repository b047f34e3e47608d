import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullJob, type Job } from '../../src/jobs/job.ts';
import { shellWarnings } from '../../src/jobs/options/shell-syntax.ts';

function doubtsOf(executorConfig: Job['executorConfig'], env: Job['env'] = null): readonly string[] {
  return shellWarnings(fullJob({ name: 'a', executor: 'shell', executorConfig, env }));
}

test('a variable in env is not replaced, and the put says so', () => {
  const message = 'env: PATH holds the text $PATH, which is not expanded: set PATH in the command';

  assert.deepEqual(doubtsOf({ command: 'x', env: 'A=1,PATH=/opt/bin:$PATH' }), [message]);
  assert.deepEqual(doubtsOf({ command: 'x' }, { PATH: '/opt/bin:$PATH' }), [message]);
  assert.match(String(doubtsOf({ command: 'x' }, { DIR: `\${HOME}/data` })), /DIR holds the text \$\{HOME\}/);
});

test('a home directory in cwd is not replaced, and the put says so', () => {
  for (const cwd of ['~/app', '~deploy/app', '$HOME/app'])
    assert.match(String(doubtsOf({ command: 'x', cwd })), /full path/);
});

test('passwords, prices and patterns raise no doubt', () => {
  const env = { HASH: '$2b$10$KbQiY', PRICE: '$5', PATTERN: '^a$|b$', MIXED: 'pa$Sword', TILDE: 'a~b' };

  assert.deepEqual(doubtsOf({ command: 'echo $PATH; cd ~', env: 'A=b$c', cwd: '/srv/a~b' }, env), []);
});
