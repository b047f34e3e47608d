/** A job's daily statistics, as a sentence, a chart and a table. */
import { type ReactNode, useState } from 'react';
import type { JobStatistics } from '../../src/api/statistics/schemas.ts';
import { DAY_MS } from '../../src/base/time-units.ts';
import { encodeSegment, query } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { dayOf } from '../format/time.ts';
import { DayChart, editsByDay } from './day-chart.tsx';
import { dayNumber } from './day-scale.ts';
import { PeriodChoice, usePeriod } from './period.tsx';
import { durationText, editsText, outcomesText, summaryOf } from './statistics-text.ts';

const BEGIN_REASONS: Readonly<Record<string, string>> = {
  created: ', when the job was created',
  upgrade: ', when the cluster was upgraded',
  age: ': older days are not kept',
  limit: ': older days were dropped to limit the total size',
};

export function StatisticsCard({ job }: { readonly job: string }): ReactNode {
  const { since } = usePeriod();
  const { data, error } = useApi<JobStatistics>(`/v1/jobs/${encodeSegment(job)}/stats${query({ since })}`);
  const statistics = data?.body;
  // A refetch clears the error, which would move the page after each run while the cluster has no statistics.
  const [lastError, setLastError] = useState(error);
  if (error !== lastError && (error !== null || statistics !== undefined)) setLastError(error);
  return (
    <section className="card statistics">
      <div className="row reach periods">
        <h2>Duration and outcomes by day</h2>
        <PeriodChoice />
      </div>
      <ErrorMessage error={lastError} />
      {statistics !== undefined && (
        <>
          <p className="soft">
            {statistics.days.length === 0 ? 'No run finished in this period.' : summaryOf(statistics)}
          </p>
          {statistics.days.length > 0 && <DayChart statistics={statistics} />}
          <p className="soft coverage">{coverageOf(statistics)}</p>
          {statistics.days.length > 0 && <DayTable statistics={statistics} />}
        </>
      )}
    </section>
  );
}

function coverageOf({ begins_at: beginsAt, begins_because: reason, edits: [oldest] }: JobStatistics): string {
  const dateOf = (at: string): string => dayOf(Date.parse(at), 'UTC');
  // An edit has no fields if the version before it was dropped.
  const edits = oldest?.fields.length === 0 ? ` Edits before ${dateOf(oldest.at)} are no longer kept.` : '';
  return `Statistics begin on ${dateOf(beginsAt)}${BEGIN_REASONS[reason] ?? ''}.${edits} Days are in UTC.`;
}

function DayTable({ statistics }: { readonly statistics: JobStatistics }): ReactNode {
  const [isOpen, setIsOpen] = useState(false);
  const edits = editsByDay(statistics.edits);
  const byDay = new Map(statistics.days.map((day) => [dayNumber(day.date), day]));
  const days = [...new Set([...byDay.keys(), ...edits.keys()])].sort((left, right) => right - left);
  return (
    <details onToggle={({ currentTarget }) => setIsOpen(currentTarget.open)}>
      <summary>Figures by day</summary>
      {isOpen && (
        <table aria-label="Figures by day">
          <thead>
            <tr>
              <th>Day</th>
              <th>Outcomes</th>
              <th className="num">Mean</th>
              <th className="num">Longest</th>
            </tr>
          </thead>
          <tbody>
            {days.map((day) => (
              <tr key={day}>
                <td>{dayOf(day * DAY_MS, 'UTC')}</td>
                <td>
                  {outcomesText(byDay.get(day))}
                  {edits.has(day) && `; ${editsText(edits.get(day) ?? [])}`}
                </td>
                <td className="num">{durationText(byDay.get(day)?.mean_duration_ms ?? null)}</td>
                <td className="num">{durationText(byDay.get(day)?.max_duration_ms ?? null)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </details>
  );
}
