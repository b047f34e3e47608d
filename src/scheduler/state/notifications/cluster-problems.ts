/** Records the cluster's own problems, so that each start and each recovery is notified once, whichever leader reports it. */

import { HOUR_MS } from '../../../base/time-units.ts';
import { type ProblemName, REPEAT_MS } from '../../../jobs/problems/cluster-events.ts';
import type { Applied, ApplyContext } from '../core/apply-context.ts';
import type { Episode, ProblemNote } from '../model/notification-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { RowLookup } from '../model/state-row.ts';
import { queueNotification } from './notification-queue.ts';

/** Per kind. A further problem waits until an episode has been over for an hour, and replaces it. */
export const EPISODES_MAX = 20;

/** Null drops the open episodes without a notification: there is no subscriber, so the leader no longer checks them. */
export function noteProblem(applying: ApplyContext, note: ProblemNote | null): Applied {
  const { state, loggedMs } = applying;
  const episodes = episodesOf(state);
  if (note === null)
    state.put(keys.problems, { type: 'problems', episodes: episodes.filter(({ endedMs }) => endedMs !== null) });
  else if (isNews(episodes, note, loggedMs)) record(applying, note);
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}

/** A new subscriber would otherwise get only the recoveries. */
export function queueOpenProblems(applying: ApplyContext, receiver: string): void {
  const news = { type: 'cluster', happening: 'cluster-problem', atMs: applying.loggedMs } as const;
  for (const { problem, endedMs, advice = '' } of episodesOf(applying.state))
    if (endedMs === null) queueNotification(applying, { ...news, problem, advice }, receiver);
}

export function episodesOf(rows: RowLookup): readonly Episode[] {
  return rows.get(keys.problems)?.episodes ?? [];
}

export function findEpisode(episodes: readonly Episode[], { kind, subject }: ProblemName): Episode | undefined {
  return episodes.find(({ problem }) => problem.kind === kind && problem.subject === subject);
}

/** Whether the note would start or end an episode. */
export function isNews(episodes: readonly Episode[], note: ProblemNote, nowMs: number): boolean {
  const last = findEpisode(episodes, note);
  if (last === undefined)
    return note.text !== null && (!isFull(episodes, note) || findStale(episodes, note, nowMs) !== undefined);
  return (last.endedMs === null) === (note.text === null);
}

function isFull(episodes: readonly Episode[], { kind }: ProblemName): boolean {
  return episodes.filter(({ problem }) => problem.kind === kind).length >= EPISODES_MAX;
}

function findStale(episodes: readonly Episode[], { kind }: ProblemName, nowMs: number): Episode | undefined {
  return episodes.find(({ problem, endedMs }) => problem.kind === kind && nowMs - (endedMs ?? nowMs) >= HOUR_MS);
}

function record(applying: ApplyContext, note: ProblemNote): void {
  const { state, loggedMs } = applying;
  const { text, advice = '', occurrence } = note;
  const episodes = episodesOf(state);
  const last = findEpisode(episodes, note);
  const replaced = last ?? (isFull(episodes, note) ? findStale(episodes, note, loggedMs) : undefined);
  const episode: Episode = {
    ...(last?.endedMs === null ? { ...last, endedMs: loggedMs } : newEpisode(applying, note, last)),
    advice,
    ...(occurrence !== undefined && { occurrence }),
  };
  state.put(keys.problems, { type: 'problems', episodes: [...episodes.filter((one) => one !== replaced), episode] });
  const happening = text === null ? 'cluster-recovered' : 'cluster-problem';
  queueNotification(applying, { type: 'cluster', happening, problem: episode.problem, advice, atMs: loggedMs });
}

function newEpisode({ loggedMs, index }: ApplyContext, { kind, subject, text }: ProblemNote, last?: Episode): Episode {
  return {
    problem: { id: `${kind}-${loggedMs}-${index}`, kind, subject, text: text ?? '', sinceMs: loggedMs },
    endedMs: null,
    repeats: last !== undefined && loggedMs - (last.endedMs ?? 0) < REPEAT_MS ? last.repeats + 1 : 0,
  };
}
