import assert from 'node:assert/strict';
import { test } from 'node:test';
import { splitWords } from '../../../src/jobs/options/split-words.ts';
import { fc } from '../../helpers/seed.ts';

const lines: readonly (readonly [line: string, words: readonly string[] | undefined])[] = [
  ['', []],
  ['  ', []],
  ['echo hello', ['echo', 'hello']],
  [' echo\t hello\n', ['echo', 'hello']],
  [`echo 'a b' "c d"`, ['echo', 'a b', 'c d']],
  [`a'b'"c"d`, ['abcd']],
  [`''`, ['']],
  [`""`, ['']],
  ['a\\ b', ['a b']],
  [`"a\\"b"`, ['a"b']],
  [`"a\\nb"`, ['a\\nb']],
  [`'a\\'`, ['a\\']],
  [`"$HOME" $HOME *`, ['$HOME', '$HOME', '*']],
  [`"it's"`, [`it's`]],
  [`'say "hi"'`, ['say "hi"']],
  [`'open`, undefined],
  [`"open`, undefined],
  ['open\\', undefined],
];
for (const [line, words] of lines) {
  test(`splitting the command line ${JSON.stringify(line)} returns ${JSON.stringify(words)}`, () => {
    assert.deepEqual(splitWords(line)?.words, words);
  });
}

for (const [line, words, operator] of [
  ['rm -f a > /dev/null 2>&1', ['rm', '-f', 'a'], '>'],
  ['make 2>&1', ['make'], '>'],
  ['a b2>c', ['a', 'b2'], '>'],
  ['a; b', ['a'], ';'],
  ['a | b && c', ['a'], '|'],
  ['curl http://x/?a=1&b=2', ['curl', 'http://x/?a=1'], '&'],
  [`curl 'http://x/?a=1&b=2' "<" \\;`, ['curl', 'http://x/?a=1&b=2', '<', ';'], null],
  [`a > 'open`, ['a'], '>'],
  ['| a', [], '|'],
] as const) {
  test(`as in Dkron, without a shell ${JSON.stringify(line)} is split into ${JSON.stringify(words)}`, () => {
    assert.deepEqual(splitWords(line), { words, operator });
  });
}

test('arbitrary quoted words round-trip', async () => {
  const property = fc.property(fc.array(fc.string()), (words) => {
    const line = words.map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(' ');

    assert.deepEqual(splitWords(line)?.words, words);
  });

  await fc.assert(property);
});
