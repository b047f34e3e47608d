/** `carillon job ranges`: lists, runs or dismisses the JetStream messages that started no run. */
import { type Command, Option } from 'commander';
import { describeSequences } from '../../../jobs/runs/describe-ranges.ts';
import { table } from '../common/output.ts';
import { answerOf, type ClientFlags, cellText, sessionAction } from '../common/session.ts';

interface RangeFlags extends ClientFlags {
  readonly run?: string;
  readonly dismiss?: string;
}

export function addRanges(job: Command): void {
  const ranges = job
    .command('ranges')
    .description('list, run or dismiss the JetStream messages that started no run')
    .argument('<name>', 'job name')
    .option('--run <range>', 'run these recorded messages once each: 5-29, 7 or all')
    .addOption(new Option('--dismiss <range>', 'stop reporting these recorded messages').conflicts('run'))
    .addHelpText('after', '\nExamples:\n  carillon job ranges bill\n  carillon job ranges bill --run 5-29');
  sessionAction<RangeFlags>(ranges, async (session, { run, dismiss }, name) => {
    const range = run ?? dismiss;
    const write = run === undefined ? 'ranges-dismiss' : 'ranges-run';
    const reply = await session.ask(
      range === undefined ? { operation: 'ranges', name } : { operation: write, name, query: { range } },
    );
    const { items } = answerOf(reply);
    const rows = items.map((item) =>
      [item.stream, describeSequences(item), item.state, item.explanation].map((cell) => cellText(cell)),
    );
    const text = table(['STREAM', 'RANGE', 'STATE', 'REASON'], rows, 'no messages without a run are recorded');
    session.print(session.isJson ? `${reply.text}\n` : text);
    if (run !== undefined && !items.some(({ state }) => state === 'running'))
      session.note('nothing was started: the selection has no recorded message that is still to run');
    if (range === undefined && items.some((item) => item.needs_attention))
      session.note('add --run RANGE or --dismiss RANGE, with a range from this list or all');
    return 0;
  });
}
