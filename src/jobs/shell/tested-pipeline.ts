/** Finds a pipeline whose status chooses a branch, so that `pipefail` could change which commands run. */
import { childrenOf, isQuestion, parseCommand, readsStatus, type Step } from './tree.ts';

/** The limit of the Linux kernel for a command. */
const CHARACTERS_MAX = 128 * 1_024;

/** Returns undefined if the command has none. The description never quotes the command. */
export function describeTestedPipeline(command: string): string | undefined {
  const steps = parseCommand(command, CHARACTERS_MAX);
  if (typeof steps === 'string') return `a pipeline may be a condition, and the command was not checked: ${steps}`;
  const found = findInList(steps, command, false);
  return found && `the pipeline in line ${command.slice(0, found.pos).split('\n').length} is a condition`;
}

function findInList(steps: readonly Step[], source: string, isTested: boolean): Step | undefined {
  return steps
    .map((step, at) => find(step, source, isTested || (isQuestion(step) && readsStatus(steps[at + 1], source))))
    .find(Boolean);
}

function find(step: Step, source: string, isTested: boolean): Step | undefined {
  switch (step.type) {
    case 'program':
      return undefined;
    case 'pipeline':
      if ((isTested || step.isNegated) && !step.steps.slice(0, -1).every(onlyPrints)) return step;
      return findInList(step.steps, source, isTested || step.isNegated);
    case 'chain':
      return step.steps
        .map((link, at) => {
          const next = step.steps[at + 1];
          const branches = next !== undefined && !(step.operators[at] === '||' && isVerdict(next));
          return find(link, source, isTested || (branches && endsWithQuestion(link)));
        })
        .find(Boolean);
    case 'block':
      return (
        findInList(step.conditions, source, true) ??
        step.bodies
          .map((body) => findInList(body, source, isTested || (step.kind === 'function' && endsWithQuestion(step))))
          .find(Boolean)
      );
  }
}

function endsWithQuestion(step: Step): boolean {
  if (step.type === 'program' || step.type === 'pipeline') return isQuestion(step);
  return childrenOf(step).slice(-1).some(endsWithQuestion);
}

/** These do not fail, so `echo "$text" | grep -q word` has the same status either way. */
function onlyPrints(step: Step): boolean {
  return step.type === 'program' && (step.name === 'echo' || step.name === 'printf');
}

/** `|| true` and `|| exit 1` only decide the result. */
function isVerdict(step: Step): boolean {
  return step.type === 'program' && (step.name === 'true' || (step.name === 'exit' && step.args[0] !== '0'));
}
