/** Deals the steps to the teams, and takes them through the phases of a seed. */

import { setTimeout as pause } from 'node:timers/promises';
import { chance, streamFor } from '../../sim/draw.ts';
import { type Finding, findingFor } from '../checks/ledger.ts';
import { shuffle } from '../faults/plan.ts';
import { untilIdle } from './drain.ts';
import { QUEUES } from './jobs.ts';
import { addBystanders } from './set-up.ts';
import { edit } from './steps/administration.ts';
import { STEPS } from './steps/all-steps.ts';
import { drawSizes, PRODUCER_STEPS } from './steps/producers.ts';
import { times } from './steps/step.ts';
import { accountForStream } from './streams.ts';
import { submit, submitByLibrary } from './submit.ts';
import type { Team, World } from './team.ts';

const DECK_STREAM = 130;
const STREAMS_PER_TEAM = 1_000_000;
const THINK_MS_MAX = 600;
const EXTRA_ROUNDS_MAX = 5;

export class TeamLoad {
  readonly #world: World;
  readonly #teams: readonly Team[];
  readonly #seed: number;
  readonly #stepCounts = new Map<Team, number>();

  constructor(world: World, teams: readonly Team[], seed: number) {
    this.#world = world;
    this.#teams = teams;
    this.#seed = seed;
  }

  /** Each team starts at another position of one shuffled deck, in which producers count twice. */
  async run(shouldStop: () => boolean): Promise<void> {
    const deck = shuffle(streamFor(this.#seed, DECK_STREAM), [...Object.keys(STEPS), ...Object.keys(PRODUCER_STEPS)]);
    await this.#forEachTeam(async (team, number) => {
      for (let index = Math.floor((number * deck.length) / this.#teams.length); !shouldStop(); index += 1) {
        await this.#take(team, deck[index % deck.length] ?? '');
        this.#world.coverage.add('checked', 'steps-under-faults');
        // Keeps each library's connections in use, so that faults hit them.
        if (chance(team.random, 0.5)) await submitByLibrary(team, 'summary', [{}, {}], 'account-1');
        await pause(team.random() * THINK_MS_MAX);
      }
    });
  }

  /** Once the faults have ended, backlogs must drain and every library must work again. One call may still fail. */
  async checkResumption(): Promise<readonly Finding[]> {
    const findings: Finding[] = [];
    await this.#untilIdle();
    await this.#forEachTeam(async (team) => {
      const { application } = team.options;
      let [item] = await submitByLibrary(team, 'summary', [{}]);
      if (item?.outcome !== 'accepted') [item] = await submitByLibrary(team, 'summary', [{}]);
      this.#world.coverage.add('checked', 'resumptions');
      if (item === undefined || item.outcome === 'accepted') return;
      findings.push(findingFor('resumes', item, `is the second call to fail after the faults: ${item.detail}`));
      application.restart();
      await submitByLibrary(team, 'summary', [{}]);
    });
    return findings;
  }

  /** The steps that were not reached, or whose operations or routes were always refused. */
  uncoveredSteps(): string[] {
    const { coverage, ledger } = this.#world;
    const accepted = new Set(ledger.items.filter(({ outcome }) => outcome === 'accepted').map(({ route }) => route));
    return Object.entries(STEPS).flatMap(([name, step]) => {
      const { operations = [], routes = [], commands = [], checks = [], level = 0 } = step;
      if (level > this.#world.level) return coverage.missing('steps', [name]);
      const missing = [
        ...coverage.missing('steps', [name]),
        ...coverage.missing('operations', operations),
        ...coverage.missing('commands', commands),
        ...coverage.missing('checked', checks),
      ];
      return missing.length > 0 || routes.some((route) => !accepted.has(route)) ? [name] : [];
    });
  }

  /** Takes the uncovered steps, so that a slow machine checks as many kinds of requests as a fast one. */
  async complete(): Promise<void> {
    // An upgrade may have lasted for the whole load, and empty selectors wait for its end.
    const extra = this.#world.coverage.missing('slips', ['empty']).map(() => 'schedules');
    for (let round = 0; round < EXTRA_ROUNDS_MAX; round += 1) {
      const names = [...extra.splice(0), ...this.uncoveredSteps()];
      if (names.length === 0) return;
      await this.#forEachTeam(async (team, number) => {
        for (const [index, name] of names.entries())
          if ((index + round) % this.#teams.length === number) await this.#take(team, name);
      });
      await this.#untilIdle();
    }
  }

  /** Pauses the queues and overfills them for the duration of the action. */
  async withFullBacklogs(action: () => Promise<void>): Promise<void> {
    await this.#forEachTeam(async (team, number) => {
      team.random = streamFor(this.#seed, DECK_STREAM + 1 + number);
      await addBystanders(team);
      for (const role of QUEUES) {
        await team.require(`POST /v1/jobs/${team.job(role)}/pause`, edit(team.job(role)));
        const orders = times((team.options.jobs[role].max_backlog ?? 0) + 1, () => drawSizes(team, 0.03));
        await submit(team, role, 'enqueue', orders);
      }
    });
    await action();
    await this.#forEachTeam(async (team) => {
      for (const role of QUEUES) await team.require(`POST /v1/jobs/${team.job(role)}/resume`, edit(team.job(role)));
      await team.observe();
    });
    await this.#untilIdle();
  }

  async #untilIdle(): Promise<void> {
    await this.#forEachTeam(accountForStream);
    await untilIdle(this.#world.admin, this.#teams);
  }

  async #take(team: Team, name: string): Promise<void> {
    const count = (this.#stepCounts.get(team) ?? 0) + 1;
    this.#stepCounts.set(team, count);
    team.random = streamFor(this.#seed, (this.#teams.indexOf(team) + 1) * STREAMS_PER_TEAM + count);
    await STEPS[name]?.run(team);
    await team.observe();
    this.#world.coverage.add('steps', name);
  }

  async #forEachTeam(action: (team: Team, number: number) => Promise<void>): Promise<void> {
    await Promise.all(this.#teams.map(action));
  }
}
