/** Code reacts to the reason and the fields of an error, a warning or a pause, and never to its wording. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The names under which the source keeps a text for people. */
const NAME = String.raw`\b(?:message|details?|reason|warning|why|cause|problem|note|error|failure|displayname)\b`;
const TEXT = String.raw`(?:${NAME}|\b(?:messageOf|warningOf|why\w+|describe\w+|\w+ReasonOf)\([^()]*\))`;
const SEARCH = 'includes|startsWith|endsWith|match|matchAll|search|indexOf|lastIndexOf|replace|replaceAll|split';
/** Excludes an argument without words, which only formats a text, and those that are data, such as an address. */
const NO_WORDS = String.raw`(?!(?:'(?:[^'a-z]|\\[nrt])*'|/(?:[^/a-z]|\\[nrts])+/g?|NEWLINE|SEPARATOR|PLACEHOLDERS|address|line|loss)[,)])`;
/** A line that the node or a worker adds to a run's output. */
const OUTPUT_NOTE = 'carillon: [a-z]+ ';

const LANGUAGES: readonly (readonly [files: string, ...patterns: string[]])[] = [
  [
    '{src,web}/**/*.{ts,tsx}',
    String.raw`${TEXT}\??\s*\.(?:${SEARCH})\(${NO_WORDS}`,
    String.raw`\.(?:test|exec)\([^()]*(?<!\.)(?:\w+\??\.)*${TEXT}(?![.(])`,
    String.raw`\b(?:message|detail|warning|why)\b [!=]== (?:'[^']+ |(?-i:[A-Z]{2}))`,
    String.raw`\bwarnings\??\.includes\((?-i:['A-Z])`,
    `[(,] ?/[^/]*${OUTPUT_NOTE}`,
  ],
  [
    'clients/go/**/*.go',
    String.raw`(?:strings\.(?:Contains|Has|Cut|Index|Trim[PS])\w*|\.(?:Find|Match)\w*)\(.*(?:\.(?:Detail|Reason|Message|Error\(\))|"${OUTPUT_NOTE})`,
    String.raw`\.(?:Detail|Message|Error\(\)) [!=]= "[^"]`,
  ],
  [
    'clients/python/src/**/*.py',
    String.raw`(?:${NAME}|str\(error\))["'\]), ]*\.(?:startswith|endswith|partition|find|removeprefix)\((?!b)`,
    String.raw`\.(?:match|fullmatch|search|findall|finditer)\(.*(?:${NAME}|${OUTPUT_NOTE})`,
    String.raw`" (?:not )?in (?:str\(error\)|(?:\w+\.)?(?:message|detail|reason)\b)`,
  ],
];

/** These read the messages of other software, such as NATS, OpenSSL or a user's program. */
const OF_OTHER_SOFTWARE = [
  'clients/python/src/carillon/django/_results.py',
  'src/base/text/decode.ts',
  'src/cli/help/guesses.ts',
  'src/client/{client,nats-client}.ts',
  'src/cluster/{nats/nats-dial,tls/system-pinned-ca}.ts',
  'src/executors/clients/**',
  'src/jobs/files/yaml-jobs.ts',
  'src/jobs/runs/exception-message.ts',
  'src/jobs/schedule/cron/cron-parser-check.ts',
  'src/messages/processors/system-syslog.ts',
  'src/startup/{cluster-member,nats/*}.ts',
  'src/store/open-error.ts',
  'src/streams/nats-{consumer,streams}.ts',
];

/** These read our own wording. The last two only choose a hint or a link to the manual. Do not add to them. */
const OF_CARILLON = ['src/jobs/stored-wording.ts', 'src/jobs/schedule/time/months.ts', 'src/jobs/manual-sections.ts'];

const EXCEPTIONS = [...OF_OTHER_SOFTWARE, ...OF_CARILLON];

function readersOfWording(): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const [files, ...sources] of LANGUAGES) {
    const pattern = new RegExp(sources.join('|'), 'i');
    for (const file of globSync(files, { cwd: ROOT, exclude: ['web/dist/**', '**/*_test.go'] })) {
      const lines = readFileSync(join(ROOT, file), 'utf8').split('\n');
      const matches = lines.filter((line) => !/^\s*(?:\/\/|\/?\*|#\s)/.test(line) && pattern.test(line));
      if (matches.length > 0)
        found.set(
          file,
          matches.map((line) => `${file}: ${line.trim()}`),
        );
    }
  }
  return found;
}

test('no code in the source, the web UI or the libraries matches the wording of a message', () => {
  const found = readersOfWording();

  const lines = [...found].flatMap(([file, matches]) =>
    EXCEPTIONS.some((glob) => matchesGlob(file, glob)) ? [] : matches,
  );

  assert.deepEqual(
    lines,
    [],
    'give the error or warning a reason, and test that (docs/internals/decisions/0104-reasons.md)',
  );
  assert.deepEqual(
    EXCEPTIONS.filter((glob) => ![...found.keys()].some((file) => matchesGlob(file, glob))),
    [],
    'remove these exceptions',
  );
});
