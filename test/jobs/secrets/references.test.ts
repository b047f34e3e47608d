import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ExecutorConfig } from '../../../src/jobs/options/option-reader.ts';
import { escapeReferences, fillText, secretNames, withSecrets } from '../../../src/jobs/secrets/references.ts';
import { readVariables } from '../../../src/jobs/values/variables.ts';

const VALUES: Readonly<Record<string, string>> = { pw: 'a"b@c/d', 'x.y-z_1': '1,B=2' };
const fill = (name: string): string => VALUES[name] ?? `no ${name}`;
/** The linter takes a reference in a text for a slip. */
const written = (text: string): string => text.replace(/<(secret:[^>]*)>/g, '${$1'.concat('}'));

test('a text names secrets as a whole or in parts, and one more $ keeps it as it is', () => {
  const cases = [
    ['secret:pw', 'a"b@c/d'],
    [' secret:pw\n', 'a"b@c/d'],
    ['$secret:pw', 'secret:pw'],
    ['$$secret:pw', '$secret:pw'],
    ['Bearer <secret:pw>', 'Bearer a"b@c/d'],
    ['<secret:x.y-z_1><secret:pw>', '1,B=2a"b@c/d'],
    ['a $<secret:pw>', 'a <secret:pw>'],
    ['a $$<secret:pw>', 'a $a"b@c/d'],
    ['a $$$<secret:pw>', 'a $<secret:pw>'],
    ['my secret:pw', 'my secret:pw'],
    ['secret:', 'secret:'],
    ['{secret:pw}', '{secret:pw}'],
  ] as const;
  for (const [text, filled] of cases) assert.equal(fillText(written(text), fill), written(filled), text);
});

test('a text of a stranger is kept as it is, whatever it names', () => {
  const texts = [
    ...['secret:pw', ' $secret:pw\n', 'a <secret:pw> $<secret:pw>', '{"a": ["secret:pw", "<secret:pw>"], "b": 1.0}'],
    ...['"secret:pw"', '["{\\"c\\":\\"secret:pw\\"}"]', 'none', ''],
  ].map(written);
  for (const text of texts) assert.equal(fillText(escapeReferences(text), fill), text);
});

test('a secret fits into where it stands: a string of JSON, the password in an address', () => {
  const cases = [
    ['{"a": "secret:pw", "b": 1.0, "c": "x <secret:pw>"}', '{"a": "a\\"b@c/d", "b": 1.0, "c": "x a\\"b@c/d"}'],
    ['postgres://app:<secret:pw>@db:5432/x', 'postgres://app:a%22b%40c%2Fd@db:5432/x'],
    ['https://example.org/<secret:pw>?a=b@c', 'https://example.org/a"b@c/d?a=b@c'],
  ] as const;
  for (const [text, filled] of cases) assert.equal(fillText(written(text), fill), written(filled), text);
});

test('a secret in a variable or a header stays one, whatever signs it holds', () => {
  const { env, headers } = withSecrets('shell', { env: 'A=secret:x.y-z_1,C=3', headers: 'X: secret:pw\nY: 1' }, fill);

  assert.deepEqual(readVariables(String(env)), { A: '1,B=2', C: '3' });
  assert.deepEqual(JSON.parse(String(headers)), ['X: a"b@c/d', 'Y: 1']);
});

test('a secret as payload is what the command reads from its standard input', () => {
  const { payload } = withSecrets('shell', { payload: 'secret:pw' }, fill);

  assert.equal(Buffer.from(String(payload), 'base64').toString(), 'a"b@c/d');
});

test('a command line names no secrets, since every user of a machine can read it', () => {
  const cases: readonly (readonly [string, ExecutorConfig])[] = [
    ['shell', { command: written('echo <secret:pw>') }],
    ['container', { image: 'alpine', command: 'secret:pw', entrypoint: written('<secret:pw>') }],
    ['kubernetes', { command: written('<secret:pw>') }],
  ];
  for (const [executor, config] of cases) {
    assert.deepEqual(withSecrets(executor, config, fill), config);
    assert.deepEqual(secretNames(executor, config), []);
  }
});

test('the input of a function names secrets at any depth', () => {
  const config = { module: 'a.mjs', input: { list: [{ key: 'secret:pw' }], n: 1 } };

  assert.deepEqual(withSecrets('function', config, fill)['input'], { list: [{ key: 'a"b@c/d' }], n: 1 });
  assert.deepEqual(secretNames('function', config), ['pw']);
});

test('a megabyte of dollar signs is read once, not once for each sign', () => {
  const signs = '$'.repeat(1_000_000);

  assert.equal(escapeReferences(`${signs} \${secret:a}`), `${signs} $\${secret:a}`);
});
