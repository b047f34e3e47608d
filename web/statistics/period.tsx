/** The period of the statistics, which is kept in the URL. */
import type { ReactNode } from 'react';
import { Choice } from '../components/choice.tsx';
import { useUrlState } from '../components/url-state.ts';

const PERIODS = [
  { name: '', text: '30 days', days: 30 },
  { name: '6m', text: '6 months', days: 182 },
  { name: '1y', text: '1 year', days: 365 },
] as const;

/** `since` is relative, so that the server's clock decides which day is today. */
export function usePeriod(): { readonly name: string; readonly since: string } {
  const [read] = useUrlState();
  const { name, days } = PERIODS.find((period) => period.name === read('period')) ?? PERIODS[0];
  return { name, since: `${days}d` };
}

export function PeriodChoice(): ReactNode {
  const [, write] = useUrlState();
  return (
    <Choice
      label="Period of the statistics"
      values={PERIODS.map(({ name, text }) => [name, text] as const)}
      value={usePeriod().name}
      onChange={(name) => write('period', name)}
    />
  );
}
