import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { addJobOptions, fieldsOf } from '../../src/cli/commands/job/put-options.ts';

test('the word in place of a number is for the server to read, and digits are a number', () => {
  const fields = ['All', '3'].map((targets) => {
    const command = new Command();
    addJobOptions(command);
    command.parse(['--targets', targets], { from: 'user' });
    return fieldsOf(command.opts());
  });

  assert.deepEqual(fields, [{ targets: 'All' }, { targets: 3 }]);
});

test('a list that is given twice has the values of both', () => {
  const command = new Command();
  addJobOptions(command);

  command.parse(['--after', 'extract', '--after', 'load failed', '--calendars', 'uk', '--calendars', 'shop'], {
    from: 'user',
  });

  assert.deepEqual(fieldsOf(command.opts()), { after: 'extract, load failed', calendars: 'uk, shop' });
});

test('processors have options of their own, or none', () => {
  const parse = (...args: readonly string[]) => {
    const command = new Command();
    addJobOptions(command);
    command.parse(args, { from: 'user' });
    return fieldsOf(command.opts());
  };

  const fields = parse('--processors', 'files={"log_dir": "/logs"}', '--processors', 'log=');

  assert.deepEqual(fields, { processors: { files: { log_dir: '/logs' }, log: {} } });
  assert.throws(() => parse('--processors', 'files=/logs'), /--processors files=\/logs: write options as JSON/);
});
