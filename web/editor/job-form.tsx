/** The job form: four questions with their common options. Other options appear when they are set or searched for. */
import { type ReactNode, useContext, useState } from 'react';
import { flushSync } from 'react-dom';
import type { ExecutorKind } from '../../src/jobs/executor-kinds/executor-kind.ts';
import { EXECUTORS, kindOf } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { Card } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { DropdownMenu } from '../components/dropdown-menu.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { isWithin } from '../format/job-document.ts';
import { Combobox } from './controls/combobox.tsx';
import { executorOf } from './definition.ts';
import { FormContext } from './fields.tsx';
import { NameFields } from './name-fields.tsx';
import { OptionField } from './option-field.tsx';
import { searchOptions } from './option-search.ts';
import { isSet, type Option, optionsOf, PARENT_FIELDS, type Question } from './options.ts';
import { ScheduleFields } from './schedule/schedule-fields.tsx';

interface JobFormProps {
  readonly isNew: boolean;
  readonly isDisabled: boolean;
  readonly onExecutor: (executor: string) => void;
}

export function JobForm({ isNew, isDisabled, onExecutor }: JobFormProps): ReactNode {
  const { document } = useContext(FormContext);
  const executor = executorOf(document);
  const options = optionsOf(document);
  const { shown, add, remove } = useShownOptions(options);
  const fieldsOf = (question: Question): ReactNode =>
    shown
      .filter((option) => option.question === question)
      .map((option) => (
        <OptionField
          key={`${executor} ${option.path}`}
          option={option}
          onRemove={option.isCommon ? undefined : () => remove(option.path)}
        />
      ));
  return (
    <fieldset className="questions" aria-label="Form" disabled={isDisabled}>
      <section className="card">
        <NameFields isNew={isNew} />
        {fieldsOf('name')}
      </section>
      <Card title="What" note={<ManualLink executor={executor} />}>
        <ExecutorChoice executor={executor} onChange={(next) => next !== executor && onExecutor(next)} />
        {fieldsOf('what')}
      </Card>
      <Card title="When" note={<ManualLink field="schedule" />}>
        <ScheduleFields
          showsParents={shown.some(({ path }) => path === 'after')}
          onParents={(isWanted) => (isWanted ? add('after') : remove('after'))}
        />
        {fieldsOf('when')}
      </Card>
      <Card title="If it goes wrong" note={<ManualLink field="retries" />}>
        {fieldsOf('failure')}
      </Card>
      <Card title="More options">
        {fieldsOf('other')}
        <OptionSearch options={options} onPick={add} />
      </Card>
    </fieldset>
  );
}

interface ShownOptions {
  readonly shown: readonly Option[];
  /** Also moves the focus to the option. */
  readonly add: (path: string) => void;
  readonly remove: (path: string) => void;
}

/** These come first in their question. */
const LEADING = ['executor_config.method', 'timeout', 'retries', 'after'];

/** Once an option has appeared, it stays until it is removed, so that it does not vanish when the user empties it. */
function useShownOptions(options: readonly Option[]): ShownOptions {
  const { document, faults, change } = useContext(FormContext);
  const [kept, setKept] = useState<readonly string[]>([]);
  const appeared = options.filter((one) => !one.isCommon && !kept.includes(one.path) && isSet(one, document));
  if (appeared.length > 0) setKept([...kept, ...appeared.map(({ path }) => path)]);
  const rankOf = ({ path, isCommon }: Option): number =>
    LEADING.includes(path) ? LEADING.indexOf(path) : LEADING.length + (isCommon ? 0 : 1);
  return {
    shown: options
      .filter(
        ({ path, isCommon }) => isCommon || kept.includes(path) || faults.some(({ field }) => isWithin(field, path)),
      )
      .sort((left, right) => rankOf(left) - rankOf(right)),
    add(path) {
      flushSync(() => setKept([...new Set([...kept, path])]));
      focusField(`[data-path="${CSS.escape(path)}"]`);
    },
    remove(path) {
      setKept(kept.filter((other) => other !== path));
      for (const field of path === 'after' ? PARENT_FIELDS : [path]) change(field, undefined);
    },
  };
}

/** Focuses the control of the first field that matches. */
export function focusField(selector: string): void {
  document.querySelector<HTMLElement>(`.field${selector} :is(input, textarea, select)`)?.focus();
}

/** A browser gives an incomplete or impossible date as an empty value, so saving would remove the field. */
export function reportInvalidDate(): boolean {
  const inputs = document.querySelectorAll<HTMLInputElement>('.field [type="datetime-local"]');
  return [...inputs].some((input) => input.validity.badInput && !input.reportValidity());
}

const COMMON_EXECUTORS = ['shell', 'http', 'container'];

function ExecutorChoice({
  executor,
  onChange,
}: {
  readonly executor: string;
  readonly onChange: (executor: string) => void;
}): ReactNode {
  const shown = [...new Set([...COMMON_EXECUTORS, executor])].filter((name) => name !== kindOf(executor)?.sameAs);
  const others = Object.entries<ExecutorKind>(EXECUTORS).filter(
    ([name, { sameAs }]) => !sameAs && !shown.includes(name),
  );
  return (
    <div className="control-row executors">
      <Choice
        label="Executor"
        values={shown.map((name) => [name, kindOf(name)?.label ?? name])}
        value={executor}
        onChange={onChange}
      />
      <DropdownMenu label="Other">
        {others.map(([name, { label }]) => (
          <button key={name} type="button" onClick={() => onChange(name)}>
            {label}
          </button>
        ))}
      </DropdownMenu>
    </div>
  );
}

function OptionSearch({
  options,
  onPick,
}: {
  readonly options: readonly Option[];
  readonly onPick: (path: string) => void;
}): ReactNode {
  const [text, setText] = useState('');
  return (
    <Combobox
      attributes={{ 'aria-label': 'Add an option' }}
      text={text}
      placeholder="Add an option: nodes, secrets, overlap, holidays, deadline …"
      emptyText="No matching options"
      suggestions={searchOptions(options, text).map(({ path, label, description }) => ({
        value: path,
        label,
        note: description,
      }))}
      onText={setText}
      onPick={(path) => {
        setText('');
        onPick(path);
      }}
    />
  );
}
