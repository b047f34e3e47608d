/** How fast both are once they are warm: what `npm run bench -- dkron` measured. Whoever measures anew writes `speed.json`. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { projectRoot } from '../../test/helpers/project-root.ts';
import { table, writeNumber } from '../markdown.ts';
import { type Chapter, comparison, type Part, SIDES, type Side } from './part.ts';

/** Medians of all rounds. */
interface SideSpeed {
  /** Of a shell echo, with 32 clients. */
  readonly perSecond: number;
  /** The same with one client. */
  readonly p50Ms: number;
  readonly cpuMsOfRun: number;
  /** Processor time of an idle cluster. */
  readonly idleMsPerSecond: number;
}

export interface Speed {
  readonly date: string;
  readonly machine: string;
  readonly command: string;
  readonly warmUpSeconds: number;
  readonly rounds: number;
  /** Median of the quotients of the rounds. */
  readonly timesDkron: number;
  readonly sides: Readonly<Record<Side, SideSpeed>>;
  /** Of Carillon's rounds. */
  readonly slowestPerSecond: number;
}

export const speed: Part = {
  name: 'speed',
  cells: [],
  write: async () => writeSpeed(await readSpeed()),
};

export async function readSpeed(): Promise<Speed> {
  return JSON.parse(await readFile(join(projectRoot(), 'bench', 'study', 'speed.json'), 'utf8')) as Speed;
}

function writeSpeed(measured: Speed): Chapter {
  const { date, machine, command, warmUpSeconds, rounds, timesDkron, slowestPerSecond } = measured;
  const sides = SIDES.map((side) => ({ side, ...measured.sides[side] }));
  const line = (what: string, of: (speed: SideSpeed) => string) => [what, ...sides.map(of)];
  const { Carillon: own, Dkron: other } = measured.sides;
  const slower = `This is a virtual machine, which has slower minutes: in its slowest round Carillon ran ${slowestPerSecond} jobs each second.`;
  return {
    comparisons: [
      comparison('Jobs a second', sides, ({ perSecond }) => `**${writeNumber(perSecond)}**`),
      comparison('One job, from the request to its result', sides, ({ p50Ms }) => `${writeNumber(p50Ms)} ms`),
    ],
    summary: `Once warm, Carillon runs ${writeNumber(timesDkron)} times as many jobs as Dkron in the median round; their medians are ${writeNumber(own.perSecond)} and ${writeNumber(other.perSecond)} a second.`,
    story: `## How fast are they?

A client asks for a job that prints one line, waits for its result, and asks again. With 32 such clients Carillon ran ${writeNumber(own.perSecond)} jobs each second, and
Dkron ${writeNumber(other.perSecond)}. With a single client, half of the results came within ${writeNumber(own.p50Ms)} ms from Carillon, and within ${writeNumber(other.p50Ms)} ms from Dkron.

Both had been at work for ${warmUpSeconds} seconds. Carillon runs on Node.js, which compiles a program while it works, so a cluster that has
just started is slower. ${slower}`,
    text: `## Speed once warm

${table(
  ['', ...SIDES],
  [
    line('shell echo, 32 clients', ({ perSecond }) => `${writeNumber(perSecond)}/s`),
    line('shell echo, 1 client, p50', ({ p50Ms }) => `${writeNumber(p50Ms)} ms`),
    line('processor time of a run, 32 clients', ({ cpuMsOfRun }) => `${writeNumber(cpuMsOfRun)} ms`),
    line(
      'processor time while nothing is to do',
      ({ idleMsPerSecond }) => `${writeNumber(idleMsPerSecond)} ms a second`,
    ),
  ],
).join('\n')}

Three servers and two agents each, medians of ${rounds} rounds in turns: \`${command}\`, on ${date}, ${machine}. ${slower}

The chapters below measure clusters that had worked for some seconds only, or whose processor time is limited. So compare
their rates among themselves.`,
    plots: new Map(),
  };
}
