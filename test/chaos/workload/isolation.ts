/** Looks for other teams' data in what a team's scoped tokens are told. */
import { LANGUAGES } from '../applications/application.ts';
import type { Ledger } from '../checks/ledger.ts';
import type { ApiOptions } from './api.ts';
import { JOB_ROLES } from './jobs.ts';
import { generalReads, jobReads, readAll } from './reads.ts';
import type { Team } from './team.ts';

/** Finds the other teams' job names and payloads in any response. A refusal may quote the request. */
export function watchForLeaks(name: string, ledger: Ledger): NonNullable<ApiOptions['onResponse']> {
  const others = LANGUAGES.filter((other) => other !== name);
  const foreign = new RegExp(`\\b(${others.join('|')})(#\\d+|-(${JOB_ROLES.join('|')})\\b)`, 'g');
  return (route, text) => {
    const leaks = [...new Set(text.match(foreign))].filter((word) => !route.includes(word));
    if (leaks.length > 0)
      ledger.comparisons.push({
        rule: 'isolation',
        subject: `${route} showed team ${name}`,
        actual: leaks.slice(0, 5),
        expected: [],
      });
  };
}

/** Sends every read, also for the jobs of another team, about which the token must learn nothing. */
export async function readOutsideScope(team: Team, other: Team): Promise<void> {
  const { world, options } = team;
  await readAll(options.operator, generalReads());
  const reads = await Promise.all(['shell', 'root', 'nightly'].map((role) => jobReads(world.admin, other.job(role))));
  for (const { path, status, body } of await readAll(options.operator, reads.flat())) {
    const { items } = Object(body) as { items?: unknown };
    const shown = status === 403 || status === 404 ? [] : (items ?? body);
    team.compare('isolation', `GET ${path} showed team ${options.name}`, shown, []);
  }
}
