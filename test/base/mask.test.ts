import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Mask } from '../../src/base/text/mask.ts';
import { fc } from '../helpers/seed.ts';

const SECRET = 'pa$$ "w/örd" + 1%';

/** What comes out of a stream that is given these parts. */
function through(mask: Mask, parts: readonly Uint8Array[]): string {
  const stream = mask.stream();
  const shown = stream === undefined ? parts : [...parts.map((part) => stream.write(part)), stream.end()];
  return Buffer.concat(shown).toString();
}

test('a secret is hidden in each form in which programs print it', () => {
  const mask = new Mask([SECRET]);
  const bytes = Buffer.from(SECRET);
  const forms = {
    plain: SECRET,
    base64: bytes.toString('base64'),
    base64url: bytes.toString('base64url'),
    'in JSON': JSON.stringify(SECRET).slice(1, -1),
    'in an address': encodeURIComponent(SECRET),
    'in an address, in small letters': encodeURIComponent(SECRET).toLowerCase(),
    'in a form': new URLSearchParams([['', SECRET]]).toString().slice(1),
  };
  // All of the last one is in small letters: the letters of the secret are too.
  for (const [name, form] of Object.entries(forms)) assert.equal(mask.text(`a ${form} z`), 'a *** z', name);
});

test('what the base64 of a longer text shows of a secret is no more than a part of one character at each end', () => {
  const secret = 'correct horse battery staple';
  const mask = new Mask([secret]);
  for (const before of ['', 'u', 'us', 'usr', 'user:']) {
    const shown = mask.text(Buffer.from(`${before}${secret} and more`).toString('base64'));
    const [left = '', right = ''] = shown.split('***');
    assert.ok(shown.includes('***'), shown);
    assert.ok(left.length <= Math.ceil((before.length * 8) / 6), shown);
    assert.ok(right.length <= Math.ceil((' and more'.length * 8) / 6) + 4, shown);
  }
});

test('a secret is hidden wherever the output is cut, and all else comes through', () => {
  const mask = new Mask(['hunter22-hunter22', 'another-one']);
  const pieces = fc.constantFrom('hunter22-hunter22', 'another-one', 'hunter22-', 'hunt', 'an', ' ', '\n', 'é');
  fc.assert(
    fc.property(fc.array(pieces), fc.array(fc.nat(200)), (words, cuts) => {
      const bytes = Buffer.from(`${words.join('')}.`);
      const places = [
        0,
        ...cuts.map((cut) => cut % bytes.length).toSorted((left, right) => left - right),
        bytes.length,
      ];
      const parts = places.slice(1).map((to, place) => bytes.subarray(places[place], to));
      const shown = through(mask, parts);
      assert.equal(shown, mask.text(bytes.toString()));
      assert.ok(!shown.includes('hunter22-hunter22') && !shown.includes('another-one'), shown);
    }),
  );
});

test('no more is held back than what may be the beginning of a secret', () => {
  const stream = new Mask(['hunter22']).stream();
  const shown = (text: string) => Buffer.from(stream?.write(Buffer.from(text)) ?? []).toString();

  assert.equal(shown('a line\n'), 'a line\n');
  assert.equal(shown('a hunt'), 'a ');
  assert.equal(shown('ing dog'), 'hunting dog');
});

test('a secret that the end of the output cuts off is hidden, unless hardly anything of it was written', () => {
  const mask = new Mask(['hunter22']);

  assert.equal(mask.text('it is hunter2'), 'it is ***');
  assert.equal(mask.text('it is hun'), 'it is hun');
});

test('secrets that overlap or follow one another are hidden as one', () => {
  assert.equal(new Mask(['abcdefgh', 'efghijkl']).text('1abcdefghijkl2'), '1***2');
  assert.equal(new Mask(['abcdefgh']).text('abcdefghabcdefgh'), '***');
});

test('of a secret with several lines each line is hidden', () => {
  const mask = new Mask(['-----BEGIN KEY-----\nc2VjcmV0LWtleQ\n-----END KEY-----\n']);

  assert.equal(mask.text('  c2VjcmV0LWtleQ\n'), '  ***\n');
});

test('a long secret is hidden in base64 with line ends', () => {
  const secret = 'all work and no play makes jack a dull boy, '.repeat(5);
  const lines = Buffer.from(secret).toString('base64').replace(/.{76}/g, '$&\n');

  assert.equal(new Mask([secret]).text(`${lines}\n`), '***\n');
});

test('a short secret stays readable, since it would be found in any text', () => {
  assert.equal(new Mask(['12345', '']).text('12345'), '12345');
  assert.equal(new Mask([]).stream(), undefined);
});

test('a result stays JSON, with secrets as keys, strings and numbers', () => {
  const mask = new Mask(['12345678', 'say "hi"']);
  const result = '{"say \\"hi\\"": [12345678, 7654321, 1.0, "\\u0073ay \\"hi\\""]}';

  assert.equal(mask.json(result), '{"***": ["***", 7654321, 1.0, "***"]}');
});
