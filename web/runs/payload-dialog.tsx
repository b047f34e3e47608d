/** Prompts for the payload and inputs of a new run or a retry. */
import type { UseMutationResult } from '@tanstack/react-query';
import { type ReactNode, useId, useState } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import type { WholeRun } from '../../src/api/runs/schemas.ts';
import { payloadOptionOf, takesJson } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import type { Input } from '../../src/jobs/values/inputs.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { inputTextsOf, jsonErrorOf, payloadTextOf, requestBody, type Texts } from './payload-form.ts';
import { errorOf } from './run-data.tsx';

interface PayloadDialogProps {
  readonly title: string;
  /** `Run` asks only for inputs. */
  readonly verb: 'Run' | 'Enqueue' | 'Retry';
  readonly job: Job;
  /** The run to retry. */
  readonly original?: WholeRun;
  readonly request: Pick<UseMutationResult, 'isPending' | 'error' | 'reset'>;
  /** Receives a request body with only the values that the user edited. */
  readonly onSend: (body: string) => void;
  readonly onNo: () => void;
}

const OPTIONS = [
  ['type', 'Type'],
  ['delay', 'Delay, such as 10m'],
  ['key', 'Deduplication key'],
  ['concurrency_key', 'Concurrency key'],
] as const;

export function PayloadDialog({ title, verb, job, original, request, onSend, onNo }: PayloadDialogProps): ReactNode {
  const id = useId();
  const isJson = takesJson(job.executor);
  const [before] = useState(() => payloadTextOf(original?.payload, isJson));
  const [text, setText] = useState(before);
  const [typed, setTyped] = useState<Texts>({});
  const [options, setOptions] = useState<Texts>({});
  const inputs = Object.entries(job.inputs ?? {});
  const values = { ...(original && inputTextsOf(original)), ...typed };
  const isComplete = inputs.every(([name, input]) => input.default !== undefined || values[name]);
  const hasPayload = verb !== 'Run' && payloadOptionOf(job.executor) !== null;
  const payload = text === before ? undefined : isJson ? text : JSON.stringify(text);
  const fault = payload === undefined ? undefined : jsonErrorOf(payload);
  const isInPlace = original?.finished_at === null;
  const isEdited = payload !== undefined || Object.keys(typed).length > 0;
  const error = original && errorOf(original);
  return (
    <Dialog
      title={title}
      yes={verb === 'Enqueue' && hasPayload && text === '' ? 'Enqueue without a payload' : verb}
      isReady={isComplete && (isEdited || !isInPlace) && fault === undefined && !request.isPending}
      onYes={() => onSend(requestBody(payload, typed, options))}
      onNo={() => {
        request.reset();
        onNo();
      }}
    >
      {original && (
        <p>
          {isInPlace
            ? 'This changes the run itself, and ends its backoff.'
            : 'The retry is a new run with the same keys and options.'}
          {original.checkpoint !== undefined &&
            ' It resumes from the checkpoint, unless you change the payload or inputs.'}
        </p>
      )}
      {error && <pre className="definition">{error}</pre>}
      {hasPayload && (
        <div className="field payload-field">
          <label htmlFor={id}>Payload</label>
          <textarea
            id={id}
            value={text}
            spellCheck={false}
            autoCapitalize="off"
            aria-invalid={fault !== undefined}
            aria-describedby={`${id}-hint`}
            onChange={({ target }) => setText(target.value)}
          />
          <small id={`${id}-hint`} className={fault && 'fault'}>
            {fault ? `Not valid JSON: ${fault}` : isJson ? 'JSON, such as {"customer": 7}.' : 'Any text.'}
            {original?.stored_payload && ' The original is too large to show: leave this empty to keep it.'}
          </small>
        </div>
      )}
      {inputs.map(([name, input]) => (
        <InputField
          key={name}
          name={name}
          input={input}
          value={values[name] ?? String(input.default ?? '')}
          onChange={(value) => setTyped({ ...typed, [name]: value })}
        />
      ))}
      {verb === 'Enqueue' && (
        <details className="enqueue-options">
          <summary>Type, delay and keys</summary>
          {OPTIONS.map(([name, label]) => (
            <label key={name}>
              {label}
              <input
                value={options[name] ?? ''}
                onChange={({ target }) => setOptions({ ...options, [name]: target.value })}
              />
            </label>
          ))}
        </details>
      )}
      <ErrorMessage error={request.error} />
    </Dialog>
  );
}

interface InputFieldProps {
  readonly name: string;
  readonly input: Input;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

export function InputField({ name, input, value, onChange }: InputFieldProps) {
  const { type, allowed = type === 'boolean' ? [true, false] : undefined } = input;
  const id = useId();
  return (
    <label htmlFor={id}>
      {name}
      {allowed === undefined ? (
        <input
          id={id}
          value={value}
          {...(type === 'number' && input.default !== '***' ? { type, step: 'any', required: true } : {})}
          onChange={({ target }) => onChange(target.value)}
        />
      ) : (
        <select id={id} value={value} onChange={({ target }) => onChange(target.value)}>
          {input.default === undefined && <option value="">Select …</option>}
          {allowed.map((one) => (
            <option key={String(one)}>{String(one)}</option>
          ))}
        </select>
      )}
    </label>
  );
}
