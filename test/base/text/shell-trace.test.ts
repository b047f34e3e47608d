import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { Mask } from '../../../src/base/text/mask.ts';
import { test } from '../../helpers/slow.ts';

/** Only the secrets contain a Q or a Z. */
const SECRETS = [
  'Qplain-valueZ',
  "Qhorse'batteryZ",
  "''Qtwo''in'''a-rowZ'",
  "'Qat-the-endsZ'",
  'Q !"#$%&()*+,-./:;<=>?@[\\]^_`{|}~Z',
  'Qpäßwörd€😀§ÜÉÊZ',
  "Qcafé's\\Z",
  'Qö\x02\x07\b\v\f\r\x1b\x1cZ',
  'Qö\u0085\u2028\u200bZ',
  "Q\tit's\nöZ\n",
  '{\n  "Qtype": "a b",\n  "key": "Qö=\\n Z"\n}',
  "Qtwo  spaces a=b 5% ~x x~ #x x# it's Z!",
];
const WORDS = 'true "$one" "--password=$one" "a b $one c" "é$one"; copy=$one; true $one';
const PATTERN = '[[ $one == "$one" ]]';

for (const [shell, flags, commands] of [
  ['bash', ['--norc'], `${WORDS}; ${PATTERN}`],
  ['dash', [], WORDS],
  ['busybox', ['sh'], WORDS],
  ['zsh', ['-f'], `${WORDS}; ${PATTERN}`],
] as const) {
  test(`secrets are masked in the output of set -x in ${shell}`, { slow: true }, (context) => {
    for (const locale of ['C', 'C.UTF-8']) {
      const args = [...flags, '-xc', `for one; do ${commands}; done`, 'script', ...SECRETS];
      const { stderr, error } = spawnSync(shell, args, { env: { PATH: process.env['PATH'], LC_ALL: locale } });
      if (error !== undefined) return context.skip(`${shell} is not installed`);
      const stream = new Mask(SECRETS).stream();
      assert.ok(stream);

      const lines = Buffer.concat([stream.write(stderr), stream.end()])
        .toString()
        .split('\n');

      assert.deepEqual(
        lines.filter((line) => /[QZ]/.test(line)),
        [],
        locale,
      );
      assert.equal(lines.filter((line) => line.includes('--password=')).length, SECRETS.length);
    }
  });
}
