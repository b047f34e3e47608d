/** Counts the selected runs by a field. Clicking a row narrows the selector. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { CountedRuns } from '../../src/api/selection/schemas.ts';
import { DropdownMenu } from '../components/dropdown-menu.tsx';
import { useUrlState } from '../components/url-state.ts';
import { count } from '../format/text.ts';
import { formatTime, useDebounced, useZone } from '../format/time.ts';
import { figure } from '../queues/queue-text.ts';
import { ScanProgress } from './scan-progress.tsx';
import { FIELDS, filterOf, finderPath, narrowed, replacesFilter, type Selector } from './selector.ts';
import { useScan } from './use-scan.ts';

const CHOICES: Readonly<Record<string, string>> = { ...FIELDS, phase: 'State', hour: 'Hour' };
const SHOWN = 10;
const SHOWN_MAX = 500;
/** Further values are left out, so the counts that are shown stay exact. */
const GROUPS_MAX = 100_000;

type Counts = CountedRuns & { readonly isCut?: boolean };

export function CountMenu(): ReactNode {
  const [, write] = useUrlState();
  return (
    <DropdownMenu label="Count by">
      {Object.entries(CHOICES).map(([field, title]) => (
        <button
          key={field}
          type="button"
          onClick={() => write('by', field === 'header' || field === 'label' ? `${field}:` : field)}
        >
          {title}
        </button>
      ))}
    </DropdownMenu>
  );
}

/** The selector must not change. */
export function CountCard({ selector }: { readonly selector: Selector }): ReactNode {
  const [read, write] = useUrlState();
  const [field = '', name] = read('by').split(/:(.*)/s, 2);
  const typed = useDebounced(read('by'));
  const by = name === undefined ? field : typed;
  if (field === '') return null;
  return (
    <section className="card counts">
      <div className="count-by">
        <h2>Count by {(CHOICES[field] ?? field).toLowerCase()}</h2>
        {name !== undefined && (
          <input
            aria-label={`${CHOICES[field]} to count by`}
            placeholder={`${CHOICES[field]} name`}
            value={name}
            onChange={({ target }) => write('by', `${field}:${target.value.trim()}`)}
          />
        )}
        <button type="button" className="small" aria-label="Close the count" onClick={() => write('by', '')}>
          Close
        </button>
      </div>
      {name !== '' && by === read('by') && (
        <Groups key={by} selector={selector} by={by} title={name ?? CHOICES[field] ?? field} />
      )}
    </section>
  );
}

function Groups({ selector, by, title }: Readonly<{ selector: Selector; by: string; title: string }>): ReactNode {
  const zone = useZone();
  const scan = useScan('/v1/runs/count', { ...selector, by }, { join: joinCounts });
  const [shown, setShown] = useState(SHOWN);
  const [order, setOrder] = useState<'count' | 'failed_attempts'>(by === 'node' ? 'failed_attempts' : 'count');
  const { groups = [], count: total = 0, scanned = 0, isCut = false, next } = scan.found ?? {};
  const rows = groups.toSorted((one, other) => other[order] - one[order] || other.count - one.count).slice(0, shown);
  const heading = (column: typeof order, text: string): ReactNode => (
    <th className="num" aria-sort={order === column ? 'descending' : undefined}>
      <button type="button" className="link" onClick={() => setOrder(column)}>
        {text}
      </button>
    </th>
  );
  return (
    <>
      <ScanProgress
        scan={scan}
        text={scan.found && `${count(total, 'run')}${next === null ? '' : ` among ${figure(scanned)} so far`}`}
      />
      {isCut && <p className="warning">Only the first {figure(GROUPS_MAX)} values are ranked. Add a filter.</p>}
      {rows.length > 0 && (
        <table>
          <thead>
            <tr>
              <th>{title}</th>
              {heading('count', 'Runs')}
              {heading('failed_attempts', 'Failed attempts')}
            </tr>
          </thead>
          <tbody>
            {rows.map(({ value, description, count: runs, failed_attempts: failed }) => (
              <tr key={JSON.stringify(value)}>
                <td>
                  {value && replacesFilter(selector, filterOf(by, value)) ? (
                    value
                  ) : value ? (
                    <Link href={finderPath({ ...narrowed(selector, filterOf(by, value)), by })}>
                      {by === 'group'
                        ? (description ?? value)
                        : by === 'hour'
                          ? `from ${formatTime(value, zone)}`
                          : value}
                    </Link>
                  ) : (
                    <span className="soft">none</span>
                  )}
                  {by !== 'group' && description && <span className="soft"> {description}</span>}
                </td>
                <td className="num">
                  {figure(runs)}
                  <meter aria-hidden="true" value={runs} max={total} />
                </td>
                <td className={failed > 0 ? 'num figure-bad' : 'num soft'}>{figure(failed)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {groups.length > shown && (
        <button type="button" className="older" disabled={shown === SHOWN_MAX} onClick={() => setShown(SHOWN_MAX)}>
          {count(groups.length - shown, 'more value')}
        </button>
      )}
    </>
  );
}

export function joinCounts(earlier: Counts | undefined, step: Counts): Counts {
  if (earlier === undefined) return step;
  const groups = new Map(earlier.groups.map((group) => [group.value, group]));
  let { isCut = false } = earlier;
  for (const group of step.groups) {
    const known = groups.get(group.value);
    if (known !== undefined)
      groups.set(group.value, {
        ...group,
        ...known,
        count: known.count + group.count,
        failed_attempts: known.failed_attempts + group.failed_attempts,
      });
    else if (groups.size < GROUPS_MAX) groups.set(group.value, group);
    else isCut = true;
  }
  return {
    ...step,
    isCut,
    groups: [...groups.values()],
    count: earlier.count + step.count,
    scanned: earlier.scanned + step.scanned,
  };
}
