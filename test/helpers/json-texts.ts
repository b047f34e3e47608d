/** JSON texts in the spellings that parsing would change, and damaged ones. */
import type { Arbitrary } from 'fast-check';
import { fc } from './seed.ts';

const NUMBERS = `0 -0 7 10 -12 1.0 1.5 19.90 0.1 0.0000001 1e3 1E+2 1e21 1e+21 1e999 123456789012345 9007199254740993
  12345678901234567890 0.30000000000000004 1.0000000000000001`.split(/\s+/);
const CHARACTERS = String.raw`a b 0 é 😀 { ] , : $$ \" \\ \n \/ \u0061 \u001F \ud800 \ud83d\ude00 secret:`.split(' ');
const KEYS = String.raw`"a" "b" "c" "d" "\u0061" "1" "0" "" "_id" "payload" "runs"`.split(' ');
const FRAGMENTS = [
  ...'"\\{}[],:0.-eu\n\0\u00a0',
  '',
  ',"key":"k"',
  '},{"payload":[]',
  ',"payload":[1]',
  ',"p\\u0061yload":[]',
];

const rarely = <Value>(rare: Arbitrary<Value>, usual: Arbitrary<Value>, weight: number) =>
  fc.oneof({ arbitrary: usual, weight }, rare);
const space = rarely(fc.constantFrom(' ', '\n', '\t', '\r\n'), fc.constant(''), 30);
const spaced = (text: Arbitrary<string>) => fc.tuple(space, text, space).map((parts) => parts.join(''));
const string = fc.array(fc.constantFrom(' ', ...CHARACTERS), { maxLength: 3 }).map((parts) => `"${parts.join('')}"`);
const key = rarely(
  fc.constantFrom('"__proto__"', '"\\u005f_proto__"'),
  rarely(string, fc.constantFrom(...KEYS), 5),
  40,
);
const scalar = fc.oneof(string, fc.constantFrom(...NUMBERS, 'true', 'false', 'null'));

function container(levels: number): Arbitrary<string> {
  const value = spaced(levels === 1 ? scalar : rarely(container(levels - 1), scalar, 2));
  const member = fc.tuple(spaced(key), value).map((parts) => parts.join(':'));
  return fc.oneof(
    fc.array(value, { maxLength: 4 }).map((items) => `[${items}]`),
    fc.array(member, { maxLength: 4 }).map((items) => `{${items}}`),
  );
}

const deep = fc.integer({ min: 27, max: 34 }).map((levels) => '['.repeat(levels) + ']'.repeat(levels));
const valid = rarely(fc.oneof(scalar, deep), container(3), 5);
const damaged = fc
  .tuple(valid, fc.nat(), fc.nat(1), fc.constantFrom(...FRAGMENTS), fc.boolean())
  .map(([text, at, removed, fragment, isAtEnd]) =>
    isAtEnd ? text + fragment : [...text].toSpliced(at % text.length, removed, fragment).join(''),
  );

export const jsonTexts = rarely(damaged, valid, 2);
