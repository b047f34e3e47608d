/** The collapsible sections of the job form. A section shows what is set in it, and opens when it has an error. */
import { type ReactNode, useContext, useEffect, useState } from 'react';
import { count } from '../format/text.ts';
import { FormContext } from './fields.tsx';
import { isWithin } from './form-fields.ts';
import { JobField } from './job-field.tsx';
import { SECTIONS, type Section, summaryOf } from './sections.ts';

export function FormSections({ isDisabled }: { readonly isDisabled: boolean }): ReactNode {
  const { faults } = useContext(FormContext);
  const [open, setOpen] = useState<readonly string[]>([]);
  const errorsIn = ({ fields }: Section): number =>
    faults.filter(({ field }) => fields.some((json) => isWithin(field, json))).length;
  const invalid = SECTIONS.filter((section) => errorsIn(section) > 0)
    .map(({ title }) => title)
    .join();
  useEffect(() => {
    if (invalid !== '') setOpen((before) => [...new Set([...before, ...invalid.split(',')])]);
  }, [invalid]);
  const isAllOpen = open.length === SECTIONS.length;
  return (
    <section className="card sections">
      <div className="row">
        <h2>Options</h2>
        <small>
          <button
            type="button"
            className="small"
            onClick={() => setOpen(isAllOpen ? [] : SECTIONS.map(({ title }) => title))}
          >
            {isAllOpen ? 'Collapse all' : 'Expand all'}
          </button>
        </small>
      </div>
      {SECTIONS.map((section) => (
        <details
          key={section.title}
          open={open.includes(section.title)}
          onToggle={({ currentTarget: { open: isOpen } }) =>
            setOpen((before) => [
              ...before.filter((title) => title !== section.title),
              ...(isOpen ? [section.title] : []),
            ])
          }
        >
          <Summary section={section} errors={errorsIn(section)} />
          <fieldset disabled={isDisabled}>
            {section.fields.map((json) => (
              <JobField key={json} json={json} />
            ))}
          </fieldset>
        </details>
      ))}
    </section>
  );
}

function Summary({ section, errors }: { readonly section: Section; readonly errors: number }): ReactNode {
  const summary = summaryOf(section, useContext(FormContext).document);
  return (
    <summary>
      <b>{section.title}</b>{' '}
      {errors > 0 ? (
        <span className="fault">{count(errors, 'error')}</span>
      ) : (
        <span className={summary === '' ? 'unset' : 'set'}>{summary || section.topics}</span>
      )}
    </summary>
  );
}
