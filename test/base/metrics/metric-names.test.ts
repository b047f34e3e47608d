/** The common naming rules, without `promtool`. `deploy/metrics-page.test.ts` checks all its rules. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { METRICS } from '../../../src/base/metrics/metrics.ts';

const RELEASED_EXCEPTIONS = ['carillon_cluster_certificate_days', 'carillon_http_certificate_days'];
const OTHER_UNIT =
  /_([mun]?s|sec|[kmg]b|(milli|micro|nano)seconds|minutes|hours|days|weeks|(kilo|mega|giga)bytes)(_|$)/;

test("metric names follow Prometheus's conventions for suffixes and units", () => {
  for (const [name, { kind }] of Object.entries(METRICS)) {
    assert.equal(name.endsWith('_total'), kind === 'counter', `${name}: end counters, and only counters, with _total`);
    assert.doesNotMatch(name, /_(count|sum|bucket)$/, `${name}: the suffix is reserved for the series of histograms`);
    if (!RELEASED_EXCEPTIONS.includes(name)) assert.doesNotMatch(name, OTHER_UNIT, `${name}: use seconds or bytes`);
  }
});
