import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const SOURCES = path.join(sourceRoot(), 'src');

/** From wherever the tests were built to. */
function sourceRoot(): string {
  for (let folder = path.dirname(fileURLToPath(import.meta.url)); ; folder = path.dirname(folder)) {
    try {
      readFileSync(path.join(folder, 'tsconfig.json'));
      return folder;
    } catch (error) {
      if (folder === path.dirname(folder)) throw error;
    }
  }
}

/** All files that `apply` can run code of: imports of types do not count. */
function callTree(file: string, found = new Map<string, string>()): Map<string, string> {
  if (found.has(file)) return found;
  const text = readFileSync(file, 'utf8');
  found.set(file, text);
  for (const imported of importsOf(file, text)) callTree(imported, found);
  return found;
}

function importsOf(file: string, text: string): string[] {
  return [...text.matchAll(/^import (?!type )[^;]*? from '(\.[^']+)';/gms)].map(([, target = '']) =>
    path.resolve(path.dirname(file), target),
  );
}

function code(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, '');
}

test('the rules of apply, and the files that they call, change the case of no text', () => {
  const files = callTree(path.join(SOURCES, 'scheduler/state/apply.ts'));
  const rules = [...files].filter(([file]) => file.includes('/scheduler/'));
  const called = new Set(rules.flatMap(([file, text]) => [file, ...importsOf(file, text)]));

  const wrong = [...called].filter((file) => /to(Lower|Upper)Case|\bURL\b/.test(code(files.get(file) ?? '')));
  assert.ok(called.size > rules.length);
  assert.deepEqual(wrong, []);
});

test('nothing that apply calls reads a clock, a random number, a locale or the world', () => {
  const files = callTree(path.join(SOURCES, 'scheduler/state/apply.ts'));
  const forbidden = [
    /\bDate\b/,
    /Math\.(random|sin|cos|tan|exp|log|pow|sqrt|cbrt|hypot)/,
    /\bIntl\b/,
    /toLocale|localeCompare/,
    /\bprocess\./,
    /performance\./,
    /setTimeout|setImmediate|queueMicrotask/,
    /\bawait\b|\basync\b/,
    /^import [^;]*from 'node:(?!assert|crypto|zlib)/m,
    /^import [^;]*from '[^.n]/m,
    /\bfor \(const \w+ in /,
    /toSorted|\.sort\(/,
    // These follow the Unicode, the ICU or the arithmetic of the Node at hand. Surrogates and powers of whole numbers never change.
    /\\p\{(?!Surrogate\})/i,
    /\bnormalize\(|isWellFormed/,
    /(?<!\b(?:2n?|10n|1_024) )\*\*/,
  ];

  assert.ok(files.size > 15, [...files.keys()].join('\n'));
  for (const [file, text] of files) {
    for (const pattern of forbidden) {
      const isScan = file.endsWith('scheduler/state/core/state.ts') && pattern.source.includes('sort');
      if (!isScan) assert.doesNotMatch(code(text), pattern, path.relative(SOURCES, file));
    }
  }
});
