/** Describes the `worker` executor and its options, for the reference and the web UI. */
import { duration, text } from '../options/option.ts';
import { executorKind } from './executor-kind.ts';

export const WORKER = executorKind({
  label: 'Worker',
  meaning: 'hands the run to a worker, which is an application that has registered for the job',
  task: 'input',
  payload: { option: 'input', isJson: true },
  hasMemoryLimit: false,
  options: {
    input: {
      ...text({ meaning: "the worker's input", form: { label: 'Input', placeholder: '{"rows": 4}' } }),
      type: 'JSON',
    },
    timeout: duration({ meaning: 'how long an attempt may take' }),
  },
});
