import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { addJobOptions, fieldsOf } from '../../../../src/cli/commands/job/put-options.ts';

test('a numeric option converts digits to a number, and passes a keyword on to the server', () => {
  const fields = ['All', '3'].map((targets) => {
    const command = new Command();
    addJobOptions(command);
    command.parse(['--targets', targets], { from: 'user' });
    return fieldsOf(command.opts());
  });

  assert.deepEqual(fields, [{ targets: 'All' }, { targets: 3 }]);
});

test('a repeated list option combines its values', () => {
  const command = new Command();
  addJobOptions(command);

  command.parse(['--after', 'extract', '--after', 'load failed', '--calendars', 'uk', '--calendars', 'shop'], {
    from: 'user',
  });

  assert.deepEqual(fieldsOf(command.opts()), { after: 'extract, load failed', calendars: 'uk, shop' });
});

test('every list option combines its values, whatever its placeholder in the help', () => {
  const command = new Command();
  addJobOptions(command);

  command.parse(['--nats-subjects', 'orders.new', '--nats-subjects', 'orders.paid'], { from: 'user' });

  assert.deepEqual(fieldsOf(command.opts()), { nats_subjects: 'orders.new, orders.paid' });
});

test('--processors takes JSON options or an empty value', () => {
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
