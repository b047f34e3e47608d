import assert from 'node:assert/strict';
import { createIndex, loadIndex } from '../../web/manual/search.ts';
import { test } from '../helpers/slow.ts';
import { MORE_QUESTIONS, QUESTIONS } from './questions.ts';
import { FILES, isDead, read } from './site.ts';

for (const [set, questions] of Object.entries({ first: QUESTIONS, second: MORE_QUESTIONS }))
  test(`for 18 of the ${set} 20 questions, an answer is among the first three results`, { slow: true }, () => {
    const search = loadIndex(read(FILES.find((file) => file.endsWith('search.json')) ?? ''));

    const results = Object.entries(questions).map(([question, sections]) => ({
      question,
      answers: sections.map((section) => section.replace(/(?=#)|$/, '.html')),
      found: search(question)
        .slice(0, 3)
        .map(({ id }) => id),
    }));

    const missed = results.filter(({ answers, found }) => !found.some((id) => answers.includes(id)));
    assert.equal(results.length, 20);
    assert.deepEqual(results.flatMap(({ answers, found }) => [...answers, ...found]).filter(isDead), []);
    assert.ok(missed.length <= 2, JSON.stringify(missed, null, 2));
  });

test('the search finds inflected, unfinished and misspelt words, and marks them in an excerpt', () => {
  const search = loadIndex(
    createIndex([
      { id: 'a.html', page: 'One', title: 'One', text: `${'filler '.repeat(50)}Calendars close days.` },
      { id: 'b.html', page: 'Two', title: 'Two', text: 'Set keep_runs.' },
    ]),
  );
  const marked = (query: string): readonly string[] =>
    search(query).flatMap(({ excerpt }) => excerpt.filter(({ isMatch }) => isMatch).map(({ text }) => text));

  for (const query of ['calendar', 'calen', 'calandar']) assert.deepEqual(marked(query), ['Calendars'], query);
  for (const query of ['keep_runs', '--keep-runs']) assert.deepEqual(marked(query), ['keep_runs'], query);
  for (const query of ['', '(*', 'constructor', 'zebra']) assert.deepEqual(search(query), [], query);
});

test('a phrase of common words, such as "point in time", finds its section', { slow: true }, () => {
  const search = loadIndex(read(FILES.find((file) => file.endsWith('search.json')) ?? ''));
  const finds = (query: string): boolean =>
    search(query).some(({ id }, rank) => rank < 3 && id === 'backup.html#continuous-backup');

  assert.deepEqual([finds('continuous backup'), finds('point in time')], [true, true]);
});
