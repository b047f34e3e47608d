/** The deliberate breaks of the latest release's interface. Their only list is in the changelog: see README.md. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../helpers/project-root.ts';
import { LATEST_RELEASE_LEVEL } from '../helpers/released-build.ts';

/** The kinds of entries that the compiler checks. The interface table has all others. */
const COMPILED = /^(type|answer-type|example) /;

/** Fails unless the changelog lists exactly these entries, among those that `checker` is responsible for. */
export function assertBreaksAreListed(
  checker: 'table' | 'compiler',
  broken: readonly string[],
  changelog = readFileSync(join(projectRoot(), 'CHANGELOG.md'), 'utf8'),
): void {
  const listed = listedBreaks(changelog).filter((entry) => COMPILED.test(entry) === (checker === 'compiler'));
  const unlisted = broken.filter((entry) => !listed.includes(entry));
  const unbroken = listed.filter((entry) => !broken.includes(entry));
  const problems = [
    ...unlisted.map((entry) => `broken, but not listed under "Breaking changes" in CHANGELOG.md: ${entry}`),
    ...unbroken.map((entry) => `listed in CHANGELOG.md, but not broken: ${entry}`),
  ];
  assert.ok(problems.length === 0, problems.join('\n'));
}

/** Reads only the sections above that of the latest release, whose minor version is its feature level. */
function listedBreaks(changelog: string): readonly string[] {
  const [newer = ''] = changelog.split(`\n## [0.${LATEST_RELEASE_LEVEL}.`);
  return newer
    .split(/^(?=##)/m)
    .filter((section) => section.startsWith('### Breaking changes\n'))
    .flatMap((section) => section.split(/^- /m).slice(1))
    .flatMap((bullet) => [...bullet.matchAll(/<!-- breaks:(.*?)-->/gs)])
    .flatMap(([, entries = '']) => entries.split(';'))
    .map((entry) => entry.trim().replace(/\s+/g, ' '));
}
