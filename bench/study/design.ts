/** The factorial experiment: sixteen cluster configurations under the study's workload, repeated in random order. */
import { seededRandom } from '../../src/base/random.ts';
import { writeDesign } from './design-chapter.ts';
import { cells, type Levels } from './factorial.ts';
import type { Part, Study } from './part.ts';
import { measureLoad, type WorkloadResult } from './workload-result.ts';

/** Chosen with the pilot runs. */
const LIMITS = { cpus: { low: 0.2, high: 0.4 }, memory: { low: 192, high: 384 } } as const;
const REPETITIONS = 3;
const STAGE_SECONDS = 10;

export const design: Part<WorkloadResult> = {
  name: 'design',
  repetitions: REPETITIONS,
  cells: Array.from({ length: REPETITIONS }, (_none, repetition) =>
    shuffle(cells(), repetition + 1).map((levels) => ({
      key: keyOf(levels, repetition),
      seconds: 3 * STAGE_SECONDS + 12,
      measure: (study: Study) => measureLoad(study, 'Carillon', configOf(levels), optionsOf(levels)),
    })),
  ).flat(),
  write: (results) => writeDesign(toRepetitions(results), LIMITS, 3 * STAGE_SECONDS),
};

function configOf({ servers, agents, cpus, memory }: Levels) {
  return { servers, agents, limits: { cpus: LIMITS.cpus[cpus], mebibytes: LIMITS.memory[memory] } };
}

function optionsOf({ onDemand, concurrency }: Levels) {
  return { stageSeconds: STAGE_SECONDS, onDemand, concurrency, allowsOutage: true };
}

function keyOf({ name }: Levels, repetition: number): string {
  return `${name}, ${repetition + 1}`;
}

/** Seeded, so that an interrupted study resumes in the same order. */
function shuffle<Item>(items: readonly Item[], seed: number): readonly Item[] {
  const random = seededRandom(seed);
  return items
    .map((item) => ({ item, place: random() }))
    .sort((left, right) => left.place - right.place)
    .map(({ item }) => item);
}

/** Groups the results by design run. */
function toRepetitions(results: ReadonlyMap<string, WorkloadResult>): ReadonlyMap<string, readonly WorkloadResult[]> {
  const repetitions = Array.from({ length: REPETITIONS }, (_none, repetition) => repetition);
  return new Map(
    cells().map((levels) => [levels.name, repetitions.flatMap((index) => results.get(keyOf(levels, index)) ?? [])]),
  );
}
