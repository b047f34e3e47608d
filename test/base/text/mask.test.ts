import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Mask } from '../../../src/base/text/mask.ts';
import { fc } from '../../helpers/seed.ts';

const SECRET = 'pa$$ "w/örd" + 1%';

/** Returns the output of a masking stream for these chunks. */
function maskChunks(mask: Mask, parts: readonly Uint8Array[]): string {
  const stream = mask.stream();
  const masked = stream === undefined ? parts : [...parts.map((part) => stream.write(part)), stream.end()];
  return Buffer.concat(masked).toString();
}

test('a secret is masked in plain, base64, JSON and URL-encoded form', () => {
  const mask = new Mask([SECRET]);
  const bytes = Buffer.from(SECRET);
  const forms = {
    plain: SECRET,
    base64: bytes.toString('base64'),
    base64url: bytes.toString('base64url'),
    'in JSON': JSON.stringify(SECRET).slice(1, -1),
    'URL-encoded': encodeURIComponent(SECRET),
    'URL-encoded in lower case': encodeURIComponent(SECRET).toLowerCase(),
    'form-encoded': new URLSearchParams([['', SECRET]]).toString().slice(1),
  };
  // Lower-casing the whole URL-encoded form is safe, because the secret has no upper-case letters.
  for (const [name, form] of Object.entries(forms)) assert.equal(mask.text(`a ${form} z`), 'a *** z', name);
});

test('a secret inside a longer base64 string is masked, except for a partial character at each end', () => {
  const secret = 'correct horse battery staple';
  const mask = new Mask([secret]);
  for (const before of ['', 'u', 'us', 'usr', 'user:']) {
    const masked = mask.text(Buffer.from(`${before}${secret} and more`).toString('base64'));
    const [left = '', right = ''] = masked.split('***');
    assert.ok(masked.includes('***'), masked);
    assert.ok(left.length <= Math.ceil((before.length * 8) / 6), masked);
    assert.ok(right.length <= Math.ceil((' and more'.length * 8) / 6) + 4, masked);
  }
});

test('a secret is masked across any chunk boundaries, and other output is unchanged', async () => {
  const mask = new Mask(['hunter22-hunter22', 'another-one']);
  const pieces = fc.constantFrom('hunter22-hunter22', 'another-one', 'hunter22-', 'hunt', 'an', ' ', '\n', 'é');
  await fc.assert(
    fc.property(fc.array(pieces), fc.array(fc.nat(200)), (words, cuts) => {
      const bytes = Buffer.from(`${words.join('')}.`);
      const offsets = [
        0,
        ...cuts.map((cut) => cut % bytes.length).toSorted((left, right) => left - right),
        bytes.length,
      ];
      const parts = offsets.slice(1).map((to, index) => bytes.subarray(offsets[index], to));
      const masked = maskChunks(mask, parts);
      assert.equal(masked, mask.text(bytes.toString()));
      assert.ok(!masked.includes('hunter22-hunter22') && !masked.includes('another-one'), masked);
    }),
  );
});

test('a masking stream buffers only a possible prefix of a secret', () => {
  const stream = new Mask(['hunter22']).stream();
  const masked = (text: string) => Buffer.from(stream?.write(Buffer.from(text)) ?? []).toString();

  assert.equal(masked('a line\n'), 'a line\n');
  assert.equal(masked('a hunt'), 'a ');
  assert.equal(masked('ing dog'), 'hunting dog');
});

test('a secret truncated at the end of the output is masked, unless the prefix is very short', () => {
  const mask = new Mask(['hunter22']);

  assert.equal(mask.text('it is hunter2'), 'it is ***');
  assert.equal(mask.text('it is hun'), 'it is hun');
});

test('overlapping or adjacent secrets are replaced by a single mask', () => {
  assert.equal(new Mask(['abcdefgh', 'efghijkl']).text('1abcdefghijkl2'), '1***2');
  assert.equal(new Mask(['abcdefgh']).text('abcdefghabcdefgh'), '***');
});

test('each line of a multi-line secret is masked', () => {
  const mask = new Mask(['-----BEGIN KEY-----\nc2VjcmV0LWtleQ\n-----END KEY-----\n']);

  assert.equal(mask.text('  c2VjcmV0LWtleQ\n'), '  ***\n');
});

test('a long secret is masked in line-wrapped base64', () => {
  const secret = 'all work and no play makes jack a dull boy, '.repeat(5);
  const lines = Buffer.from(secret).toString('base64').replace(/.{76}/g, '$&\n');

  assert.equal(new Mask([secret]).text(`${lines}\n`), '***\n');
});

test('a short secret is not masked, because it would match unrelated text', () => {
  assert.equal(new Mask(['12345', '']).text('12345'), '12345');
  assert.equal(new Mask([]).stream(), undefined);
});

test('masking secrets in JSON keys, strings and numbers produces valid JSON', () => {
  const mask = new Mask(['12345678', 'say "hi"']);
  const result = '{"say \\"hi\\"": [12345678, 7654321, 1.0, "\\u0073ay \\"hi\\""]}';

  assert.equal(mask.json(result), '{"***": ["***", 7654321, 1.0, "***"]}');
});
