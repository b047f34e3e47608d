import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JOB_FIELDS } from '../../src/jobs/job-fields.ts';
import { joinVariables, readVariables, variablesText, writeVariables } from '../../src/jobs/values/variables.ts';

test('variables are written with commas between, and as an object if a value holds one', () => {
  assert.equal(writeVariables({ A: '1', B: ' two ' }), 'A=1,B= two ');
  assert.equal(writeVariables({ A: '1', HOSTS: 'a,b' }), '{"A":"1","HOSTS":"a,b"}');
});

test('variables that were written are read as they were, whatever their names and values', () => {
  const strange = JSON.parse('{"__proto__": "a,b", "constructor": "{}", "EMPTY": "", "LINES": "1\\n2=3"}');

  const read = readVariables(writeVariables(strange));

  assert.ok(typeof read === 'object');
  assert.deepEqual(Object.entries(read), Object.entries(strange));
});

test('of several texts the last value of a name counts, in either form', () => {
  assert.equal(joinVariables('A=1', '', 'B=2'), 'A=1,B=2');
  assert.equal(joinVariables('A=1,B=2', '{"A":"x,y"}'), '{"A":"x,y","B":"2"}');
  assert.equal(joinVariables('{"A":"x,y"}', 'A=1'), 'A=1');
});

test('an object or a list of variables in executor_config becomes their text', () => {
  assert.equal(variablesText({ PORT: 8080, DEBUG: true, EMPTY: null }), 'PORT=8080,DEBUG=true,EMPTY=');
  assert.equal(variablesText(['A=1', 'B=x,y=z']), '{"A":"1","B":"x,y=z"}');
  for (const value of [{ A: { B: '1' } }, ['A'], [1], 7]) assert.deepEqual(variablesText(value), value);
});

test('lists and objects in executor_config are stored as the texts that clients of Dkron can read', () => {
  const config = { env: { A: 1 }, expectCode: [200, '204'], headers: { Accept: 'a' } };

  const read = JOB_FIELDS.executorConfig.kind.read(config, 'executor_config', []);

  assert.deepEqual(read, { env: 'A=1', expectCode: '200,204', headers: '{"Accept":"a"}' });
});

test('a part that cannot be read is named', () => {
  for (const [text, part] of [
    ['A=1,B', 'B'],
    ['1A=2', '1A=2'],
    ['{"A-B":"1"}', 'A-B'],
    ['{"A":1}', 'A'],
    ['{"A"', '{"A"'],
  ] as const) {
    assert.equal(readVariables(text), part, text);
  }
});
