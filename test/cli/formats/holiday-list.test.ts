/** Converts holiday lists, such as CSV files, to a calendar's `closed` entries: the times at which jobs do not run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readHolidayList } from '../../../src/cli/formats/holiday-list.ts';

const closedEntries = (text: string) => readHolidayList(text, 'list').closed;

test('holiday dates are parsed in many common date formats', () => {
  for (const date of [
    ...['2026/12/25', '2026.12.25', '20261225', '2026年12月25日', '2026-12-25 00:00:00', '2026-12-25T00:00:00.000Z'],
    ...['25.12.2026', '25.12.26', '25. 12. 2026', '25/12/2026', '12/25/2026', '12/25/26', '25-12-2026', '25-Dec-26'],
    ...['25 December 2026', 'Dec 25, 2026', '"Friday, December 25th, 2026"', '25 DEC 2026', '12/25/2026 12:00:00 AM'],
    ...['25. Dezember 2026', '25 décembre 2026', '25 de diciembre de 2026', 'Fri 2026-12-25'],
  ])
    assert.deepEqual(closedEntries(date), ['2026-12-25'], date);
  for (const date of ['Dec 25', '25 Dec', '25-Dec', 'december 25th', '25.12.', '25/12', '12/25'])
    assert.deepEqual(closedEntries(date), ['12-25'], date);
});

test('a holiday name before or after the date becomes a comment, with any separator', () => {
  for (const line of [
    ...[';', ',', '\t', ' | ', ' ', ' - ', ': '].flatMap((separator) => [
      `2026-12-25${separator}Noël`,
      `Noël${separator}25.12.2026`,
    ]),
    ...[
      '"2026-12-25","Noël"',
      'Friday,2026-12-25,Noël,,',
      'Dec 25, 2026,Noël',
      '2026,Dec 25,Noël',
      'Dec 25, 2026 Noël',
    ],
  ])
    assert.deepEqual(closedEntries(line), ['2026-12-25 # Noël'], line);
});

test('a holiday name may look like a date or start with a number', () => {
  for (const separator of [',', ' ', ' - '])
    for (const name of ['4th of July', '2nd Day of Christmas', '1. Weihnachtstag'])
      assert.deepEqual(closedEntries(`2027-07-04${separator}${name}`), [`2027-07-04 # ${name}`]);
  assert.deepEqual(closedEntries('Dec 26,2nd Day\nNov 27,Black Friday'), ['12-26 # 2nd Day', '11-27 # Black Friday']);
});

test('a header row selects the columns to read', () => {
  const table = [
    ['Date,Name\r\n2026-12-25,"Christmas,\n""Day"""\r\n,\r\n', ['2026-12-25 # Christmas, "Day"']],
    ['sep=;\nFeiertag;Datum\nNeujahr;01.01.2027', ['2027-01-01 # Neujahr']],
    ['| Date | Name |\n| --- | --- |\n| Dec 25, 2026 | Noël |', ['2026-12-25 # Noël']],
    ['date\n2026-12-25\ndate\n2027-12-25', ['2026-12-25', '2027-12-25']],
    ['created_at,date\n2020-01-01 10:15,2026-12-25', ['2026-12-25']],
    ['startDate,endDate\n2026-12-24,2026-12-31\n2027-01-06,', ['2026-12-24..2026-12-31', '2027-01-06']],
    ['Date,Name\n24.12.2026 00:00-08:00,Eve', ['2026-12-24 00:00-08:00 # Eve']],
    ['Date,Observed\n2027-12-25,2027-12-27', ['2027-12-25', '2027-12-27']],
    ['Year,Month,Day,Name\n2027,3,5,Ours', ['2027-03-05 # Ours']],
    ['Holiday,2027,2028\nEaster,Mar 28,Apr 16', ['2027-03-28 # Easter', '2028-04-16 # Easter']],
    ['Subject,Start Date,Start Time,End Date,End Time\nA,12/25/2026,00:00:00,12/26/2026,00:00:00', ['2026-12-25 # A']],
  ] as const;
  for (const [text, expected] of table)
    assert.deepEqual(readHolidayList(text, 'list'), { closed: expected, warnings: [] }, text);
});

test('a holiday list can mix date ranges, hours, calendar entries and comments, and a title line is skipped with a warning', () => {
  const text =
    'Our days\n# fixed\n24.12.2026 - 31.12.2026;Break\nsat-sun;Weekend\nopen 2026-12-19\n23.12.2026 14:00-24:00';

  assert.deepEqual(readHolidayList(text, 'list'), {
    closed: [
      '# fixed',
      '2026-12-24..2026-12-31 # Break',
      'sat-sun # Weekend',
      'open 2026-12-19',
      '2026-12-23 14:00-24:00',
    ],
    warnings: ["list, line 1: skipped 'Our days' as a title"],
  });
});

test('an early close or a late opening closes part of the day', () => {
  const table = [
    ['14:00-24:00', ['from 14:00', '(after 2pm)', 'ab 14 Uhr', 'closed from 14:00', 'open until 14:00']],
    ['13:00-24:00', ['Early close 13:00', 'Closes at 1:00 p.m.', 'early closing: 13:00:00']],
    ['00:00-12:00', ['closed until noon', 'Opens at 12 pm', 'Late opening 12:00', 'open from 12:00']],
    ['14:00-18:00', ['from 14:00 to 18:00', '(14:00-18:00)', '2pm - 6pm']],
    ['14:00-24:00 +01:00', ['from 14:00 +01:00']],
  ] as const;
  for (const [hours, phrases] of table)
    for (const text of phrases.flatMap((phrase) => [
      `2027-12-24 ${phrase},Eve`,
      `Date,Status,Name\n2027-12-24,${phrase},Eve`,
    ]))
      assert.deepEqual(readHolidayList(text, 'list'), { closed: [`2027-12-24 ${hours} # Eve`], warnings: [] }, text);
});

test('a time range applies to the date or weekdays on the same line, unless it is inside a comment', () => {
  assert.deepEqual(closedEntries('Holiday,2027,2028\nEve,Dec 24 14:00-24:00,Dec 24'), [
    '2027-12-24 14:00-24:00 # Eve',
    '2028-12-24 # Eve',
  ]);
  assert.deepEqual(closedEntries('24.12.2027;\nmon-fri;18:00-24:00'), ['2027-12-24', 'mon-fri 18:00-24:00']);
  assert.deepEqual(closedEntries('mon-fri;18:00-24:00\n24.12.2027;'), ['mon-fri 18:00-24:00', '2027-12-24']);
  assert.deepEqual(closedEntries('24.12.2027 # the shop closes at 14:00'), ['2027-12-24 # the shop closes at 14:00']);
});

test('a holiday with a duration in days becomes a date range of that many calendar days', () => {
  const table = [
    ['Date,Name,Days\n2027-10-01,Golden Week,7\n2027-05-01,,1', ['2027-10-01..2027-10-07 # Golden Week', '2027-05-01']],
    ['Start;Duration (days)\n28.02.2028;3,0', ['2028-02-28..2028-03-01']],
    ['Start,End,No. of days\n2027-10-01,2027-10-07,7', ['2027-10-01..2027-10-07']],
    ['Dec 30,4 days', ['12-30..01-02']],
    ['2027-10-01 for 2 days', ['2027-10-01..2027-10-02']],
  ] as const;
  for (const [text, expected] of table)
    assert.deepEqual(readHolidayList(text, 'list'), { closed: expected, warnings: [] }, text);
});

test('ignored columns are reported by name in a single warning', () => {
  const table = [
    [
      'Land;Feiertag;Datum\nBY;A;06.01.2027\nBE;B;08.03.2027',
      "'BY', 'BE' in column 'Land', so these days are closed everywhere",
    ],
    ['Date,Status\n2027-12-24,Normal\n2027-12-25,Closed', "'Normal' in column 'Status'"],
    ['Date,Days\n2027-12-24,0.5', "'0.5' in column 'Days'"],
    ['Date,Working days\n2027-12-24,5', "'5' in column 'Working days'"],
    ['Start,End,Days\n2027-10-01,2027-10-07,5', "'5' in column 'Days'"],
    ['Start,End\n2027-10-01,TBD', "'TBD' in column 'End'"],
    ['2027-05-01,A\n2027-10-01,B,7', "'7' in column 3"],
  ] as const;
  for (const [text, ignored] of table)
    assert.deepEqual(readHolidayList(text, 'list').warnings, [`list, from line 2: ignored ${ignored}`], text);
  assert.deepEqual(closedEntries(table[0][0]), ['2027-01-06 # A', '2027-03-08 # B']);
});

test('a holiday name that suggests a different duration, such as "half day", causes a warning', () => {
  for (const name of ['Eve (half day)', 'Early close', 'until 12:00', 'Parade from 10:00', 'to Dec 31', 'cancelled'])
    assert.deepEqual(readHolidayList(`2027-12-24 ${name}`, 'list'), {
      closed: [`2027-12-24 # ${name}`],
      warnings: [`list, line 1: read '${name}' only as a name, and closed all of 2027-12-24`],
    });
  assert.match(readHolidayList('2027-12-24 closes 1pm ET', 'list').warnings.join(), /read 'ET' only as a name/);
  for (const name of ['2nd Day of Christmas', '1. Weihnachtstag', 'Half term', 'Early May bank holiday', 'Expo 2027'])
    assert.deepEqual(readHolidayList(`2027-12-24,${name}`, 'list').warnings, [], name);
});

test('the day/month order of an ambiguous date is inferred from the other dates in the file', () => {
  assert.deepEqual(closedEntries('05/06/2027\n25/12/2027'), ['2027-06-05', '2027-12-25']);
  assert.deepEqual(closedEntries('05/06/2027\n12/25/2027'), ['2027-05-06', '2027-12-25']);
});

test('an ambiguous or invalid line is rejected with its line number, its text and the reason', () => {
  const table = [
    ['Date\n01/01/2027\n05/06/2027', /^list, line 3: '05\/06\/2027' is ambiguous: .* write 2027-06-05 or 2027-05-06$/],
    ['25/12/2027\n12/26/2027\n05/06/2027', /line 3: .* is ambiguous/],
    ['26/12/25', /'26\/12\/25' may start with its day, month or year/],
    ['Mar 26,Friday,Good Friday', /'Mar 26' would close every year, but 'Friday' suggests one year/],
    ['Fri Mar 26', /would close every year/],
    ['Holidays 2027\nDate,Name\nMar 26,Good Friday', /line 3: .* but 'Holidays 2027' suggests one year/],
    ['2026-12-24,2026-12-31', /has several dates/],
    ['date,is_holiday\n2026-12-24,0\n2026-12-25,1', /line 1: .* has the yes-or-no column 'is_holiday'/],
    ['Date,Name\n46381,Noël', /line 2: .* serial number/],
    ['46381,Noël\n25.12.2027', /line 1: .* serial number/],
    ['31.02.2027', /'31.02.2027' has a date that does not exist/],
    ['2026-12-24 14:00', /has a time of day/],
    ['2026-12-24 14:00-25:00', /has an invalid time of day/],
    ['Date,Opening hours\n2027-12-24,09:00-13:00', /may be the open or the closed hours/],
    ['2027-12-24,Early close,09:30-13:00', /may be the open or the closed hours/],
    ['2027-12-24,08:00-10:00,14:00-18:00', /has several times of day/],
    ['2027-12-24 closes at 1:00', /'1:00' may be before or after noon/],
    ['2027-12-24 1:00-5:00 pm', /'1:00' may be before or after noon/],
    ['2027-12-24..2027-12-31 from 14:00', /may apply to one day or to each/],
    ['Date,Days\nFeb 27,4', /differs in leap years/],
    ['Date,Days\n2027-13-45,4', /has a date that does not exist/],
    ['2026-12-24..31', /is not a day or a time range/],
    ['24.-26.12.2026', /is not a day or a time range/],
    ['Dec 24-26', /is not a day or a time range/],
    ['open 19.12.2026', /open 2026-12-19/],
    ['sat-son\n12-25', /line 1: 'sat-son' is not a day/],
    ['Date,Name\n"Dec 25","a\nb"\nsoon,Easter', /line 4: 'soon,Easter' is not a day/],
    ['Date,Name\n2026-12-25,"Christmas\n2026-12-26,"Boxing Day"', /line 2: a quote is not closed .*: put quotes/],
    ['Date,Name\n2026-12-25,"Christmas\n2026-12-26,Boxing Day', /line 2: a quote is not closed/],
    ['Date,Name', /^list has no dates$/],
  ] as const;
  for (const [text, message] of table) assert.throws(() => closedEntries(text), { code: 'invalid', message }, text);
});

test('every separator gives the same closures, with quoted separators, and with quotes in names and comments', () => {
  for (const separator of [',', ';', '\t', '|']) {
    const rows = [
      ['# from HR, "final'],
      ['Date', 'Name'],
      ['25.12.2026', '"a, b; c | d"'],
      ['26.12.2026', 'St "S" Day'],
    ];

    const closed = closedEntries(rows.map((row) => row.join(separator)).join('\r\n'));

    assert.deepEqual(closed, ['# from HR, "final', '2026-12-25 # a, b; c | d', '2026-12-26 # St "S" Day'], separator);
  }
});

test('a first row whose date cannot be read is named in a warning', () => {
  const dates = [
    '3 Febuary 2031',
    '2031-02-O3',
    '3rd Monday in February',
    'last day of March',
    'Easter 2031',
    'TBD',
    '',
  ];
  for (const separator of [',', ';', ' '])
    for (const row of dates.map((date) => `Company Day${separator}${date}`.trim())) {
      const { closed, warnings } = readHolidayList(`${row}\nChristmas${separator}25 December 2031`, 'list');

      assert.deepEqual(closed, ['2031-12-25 # Christmas'], row);
      assert.ok(warnings[0]?.startsWith(`list, line 1: skipped '${row}' as a `), `${row}: ${warnings}`);
    }
  assert.deepEqual(readHolidayList('Company Day,2031-02-03\nChristmas,25 December 2031', 'list').warnings, []);
});

test('a real header causes no warning', () => {
  for (const header of ['Holiday,Date', 'Name,2031', 'Name,2031 Date', 'Name,First day', 'Name,Date (DD/MM/YYYY)'])
    assert.deepEqual(readHolidayList(`${header}\nChristmas,25 December 2031`, 'list').warnings, [], header);
});

test('a column of locations causes a warning, also in a row or a table without names', () => {
  for (const column of ['location', 'Region', 'Country Name', 'Bundesland'])
    for (const text of [`date,${column}\n2031-04-14,North`, `date,description,${column}\n2031-04-14,,North`])
      assert.deepEqual(readHolidayList(text, 'list'), {
        closed: ['2031-04-14 # North'],
        warnings: [`list, from line 2: ignored 'North' in column '${column}', so these days are closed everywhere`],
      });
  assert.deepEqual(readHolidayList('date,name,team\n2031-04-14,,Sales', 'list').warnings, [
    "list, from line 2: ignored 'Sales' in column 'team'",
  ]);
});

test('a header may mention a date format, or a place in the label of the names', () => {
  for (const header of ['Date,State holidays', 'Date,Office closure', 'Date (ISO 8601),Name', 'date_iso8601,name'])
    assert.deepEqual(
      readHolidayList(`${header}\n2031-12-25,Christmas`, 'list'),
      { closed: ['2031-12-25 # Christmas'], warnings: [] },
      header,
    );
});
