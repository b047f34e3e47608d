import assert from 'node:assert/strict';
import { test } from 'node:test';
import { filterOf, ignoredFilter, narrowed, replacesFilter, selectorOf } from '../../../web/finder/selector.ts';

test('a row of a count narrows the selector, and never widens its period', () => {
  const hour = filterOf('hour', '1970-01-01T02:00:00+01:00');

  assert.deepEqual(narrowed({ job: 'a', since: '4000000' }, hour), { job: 'a', since: '4000000', until: '7199999' });
  assert.deepEqual(filterOf('header:tenant', 'a=b'), { header: 'tenant=a=b' });
  assert.deepEqual(filterOf('label:team', 'shop'), { 'metadata[team]': 'shop' });
});

test('the selector omits empty fields and view settings', () => {
  assert.deepEqual(selectorOf(new URLSearchParams('job=a&key=&text=+&by=node&metadata[team]=shop')), {
    job: 'a',
    'metadata[team]': 'shop',
  });
});

test('a misspelt, empty, repeated or replaced filter is noticed', () => {
  const ignored = (query: string) => ignoredFilter(new URLSearchParams(`job=a&by=node&${query}`));

  assert.match(['concurency_key=x', 'key=', 'job=b'].map(ignored).join(), /unknown.*empty.*repeated/);
  assert.equal(ignored('metadata[team]=shop'), undefined);
  assert.ok(replacesFilter({ header: 'tenant=acme' }, filterOf('header:region', 'eu')));
  assert.ok(!replacesFilter({ header: 'tenant=acme' }, filterOf('node', 'n1')));
});
