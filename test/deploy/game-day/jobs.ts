/** The shop's scheduled jobs. They call real programs, so their errors are those that an operator would see. */

/** A night passes every ten minutes. */
const NIGHTLY = '*/10 * * * *';

const REPORTS = Array.from({ length: 297 }, (_, index) => ({
  name: `report-${index + 1}`,
  schedule: `${index % 60} ${Math.floor(index / 60)}-59/5 * * * *`,
  command: `#!/bin/bash
set -e
sort --field-separator=, --key=2n </dev/tcp/db/5432 | gzip >~/"$CARILLON_JOB".part
mv ~/"$CARILLON_JOB".part ~/"$CARILLON_JOB".csv.gz`,
}));

const MAINTENANCE = [
  {
    name: 'nightly-verify',
    schedule: NIGHTLY,
    command: "find ~ -name '*.csv.gz' -exec gzip --test {} +",
  },
  {
    name: 'nightly-archive',
    after: 'nightly-verify',
    command: "cd ~ && find . -name '*.csv.gz' | tar --create --file reports.tar --files-from -",
  },
  {
    name: 'nightly-cleanup',
    after: 'nightly-archive',
    command: "find ~ -name '*.csv.gz' -mmin +30 -delete",
  },
];

export const JOBS: readonly object[] = [...REPORTS, ...MAINTENANCE].map((job) => ({ ...job, timeout: '1m' }));
