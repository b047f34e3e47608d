import type { Backend } from '../../src/api/backend.ts';

/** Replaces the message of every refusal, as a leader of another version might. */
export function rewordRefusals(backend: Backend): void {
  const submit = backend.submit.bind(backend);
  const reword = <Outcome extends { readonly type: string }>(outcome: Outcome): Outcome =>
    outcome.type === 'refused' ? { ...outcome, message: 'other words' } : outcome;
  const reworded: Backend['submit'] = async (...given) => {
    const result = await submit(...given);
    return result.type === 'runs' ? { ...result, runs: result.runs.map(reword) } : reword(result);
  };
  Object.assign(backend, { submit: reworded });
}
