import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { projectRoot } from '../../helpers/project-root.ts';
import { test } from '../../helpers/slow.ts';
import { EXAMPLES, importExample } from './behaviours.ts';

for (const [source, examples] of EXAMPLES) {
  test(`each ${source} behaviour in the manual has an example, and a warning if the manual says so`, () => {
    const sections = readFileSync(join(projectRoot(), 'docs/reference/imports.md'), 'utf8').split('\n## ');
    const section = sections.find((text) => text.toLowerCase().startsWith(source)) ?? '';

    const rows = [...section.matchAll(/^\| (?!Subject|---)(.+?) \|.*/gm)];

    assert.deepEqual(
      rows.map(([, subject]) => subject),
      [...new Set(examples.map(({ subject }) => subject))],
    );
    for (const [row, subject] of rows.filter(([text]) => /\*\*warning/i.test(text)))
      assert.ok(
        examples.some((example) => example.subject === subject && example.warnings?.length),
        row,
      );
  });

  for (const [index, example] of examples.entries())
    test(`${source} example ${index} (${example.subject}) is reproduced or warned about`, { slow: true }, async () => {
      const { warnings = [], fields = {} } = example;

      const { code, out, error } = await importExample(source, example);

      const printed = error.split('\n').filter((line) => /\bwarning: /.test(line));
      const job = parseAllDocuments(out)[0]?.toJS();
      assert.deepEqual([code, printed.length], [0, warnings.length], error);
      for (const [at, warning] of warnings.entries()) assert.match(printed[at] ?? '', warning);
      for (const [field, value] of Object.entries(fields)) assert.deepEqual(job[field], value, field);
    });
}
