/** Describes the `function` executor and its options, for the reference and the web UI. */
import { duration, requiredOption, size, text } from '../options/option.ts';
import { executorKind } from './executor-kind.ts';

export const FUNCTION = executorKind({
  label: 'Function',
  meaning: 'calls a JavaScript function on the node',
  task: 'module',
  payload: { option: 'input', isJson: true },
  hasMemoryLimit: true,
  options: {
    module: requiredOption(
      text({
        meaning: 'a file in `--functions-dir` of the nodes',
        form: { label: 'Module', placeholder: 'report.mjs', hint: 'A file in --functions-dir of the nodes.' },
      }),
    ),
    export: text({
      meaning: 'the name of the exported function. Anything it prints after returning is lost',
      standard: '`default`',
    }),
    input: {
      ...text({
        meaning:
          "the function's input, at most 64 KiB. JavaScript rounds numbers above 2⁵³; `inputText` in the context has the original text",
        form: { label: 'Input', placeholder: '{"rows": 4}' },
      }),
      type: 'JSON',
    },
    timeout: duration({ meaning: 'how long an attempt may take' }),
    mem_limit: size({ meaning: 'how much memory the function may use', standard: '`256MB`' }),
  },
});
