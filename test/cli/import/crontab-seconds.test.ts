import assert from 'node:assert/strict';
import { test } from 'node:test';
import { importCrontab } from '../../../src/jobs/import/crontab.ts';

const read = (line: string) => importCrontab(line, { zone: 'Europe/Berlin', hasUsers: false, home: '/' });

test('seconds and a year belong to the schedule, and get a note', () => {
  for (const [line, schedule, command, notes] of [
    ['0 15 3 * * * * /bin/a  b', '0 15 3 * * * *', '/bin/a  b', 1],
    ['0\t0/5 3 ? * MON-FRI\t2030-2035 /bin/a', '0 0/5 3 ? * MON-FRI 2030-2035', '/bin/a', 1],
    ['15 3 * * * 2030 /bin/a', '0 15 3 * * * 2030', '/bin/a', 1],
    ['15 3 * * * mon --check', '15 3 * * *', 'mon --check', 1],
    ['15 3 * * * 7z a', '15 3 * * *', '7z a', 0],
    ['15 3 * * * 2>/dev/null a', '15 3 * * *', '2>/dev/null a', 0],
  ] as const) {
    const [job] = read(line).jobs;

    assert.deepEqual(
      [job?.document['schedule'], job?.document['command'], job?.notes.length],
      [schedule, command, notes],
    );
  }
});

test('a line with six fields is skipped, and the suggested schedule is imported', () => {
  for (const weekday of ['*', '?', '1-5', 'MON', 'sat,sun']) {
    const { jobs, notes } = read(`0 15 3 * * ${weekday} /bin/a`);
    const [, suggested] = /six fields.*"(.*)"/.exec(notes[0]?.text ?? '') ?? [];

    assert.deepEqual(jobs, []);
    assert.equal(read(`${suggested} /bin/a`).jobs[0]?.document['schedule'], `0 15 3 * * ${weekday} *`);
  }
});

test('a Quartz line with numeric weekdays is skipped', () => {
  assert.match(read('0 0 9 ? * 2-6 * /bin/a').notes[0]?.text ?? '', /weekday 2-6 is ambiguous/);
});
