/** `acknowledge`, in the groups `job` and `queue`. */
import { type Command, Option } from 'commander';
import type { Attention } from '../../../api/problems/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { ATTENTION_KINDS } from '../../../jobs/attention.ts';
import { formatTime } from '../common/output.ts';
import { answerOf, type ClientFlags, definedFields, type Session, sessionAction } from '../common/session.ts';

interface AcknowledgeFlags extends ClientFlags {
  readonly kind?: string;
  readonly until?: string;
  readonly maintenance?: boolean;
  readonly undo?: boolean;
}

export function addAcknowledge(group: Command): void {
  const noun = group.name();
  const example = `  carillon ${noun} acknowledge mail`;
  const command = group
    .command('acknowledge')
    .description(`silence a ${noun}'s current problems until they end; new problems are still reported`)
    .argument('<name>', `${noun} name`)
    .addOption(new Option('--kind <kind>', 'only this problem').choices(ATTENTION_KINDS))
    .option('--until <time>', 'end at this time at the latest: 2h or 18:00, at most a week ahead')
    .addOption(
      new Option('--maintenance', 'silence every problem, including new ones, until --until (default: 8h)').conflicts([
        'kind',
        'undo',
      ]),
    )
    .addOption(new Option('--undo', 'clear the acknowledgement').conflicts('until'))
    .addHelpText(
      'after',
      `\nExamples:\n${example}\n${example} --kind unretried-failures --until 2h\n${example} --maintenance --until 06:00\n${example} --undo`,
    );
  sessionAction<AcknowledgeFlags>(command, async (session, { kind, until, maintenance, undo = false }, name) => {
    if (maintenance) return startMaintenance(session, noun, name, until);
    const kinds = undo || kind !== undefined ? [kind] : await kindsToAcknowledge(session, name);
    if (kinds.length === 0)
      throw new CodedError(
        'conflict',
        `${noun} ${name} has no problem to acknowledge; to silence later ones, add --maintenance`,
      );
    for (const one of kinds) {
      const query = definedFields({ kind: one, until, release: undo ? 'true' : undefined });
      await session.ask({ operation: 'take', name, query });
    }
    const attention = await attentionOf(session, name);
    session.print(session.isJson ? `${JSON.stringify(attention)}\n` : problemsText(`${noun} ${name}`, attention));
    return 0;
  });
}

async function startMaintenance(
  session: Session,
  noun: string,
  name: string,
  until: string | undefined,
): Promise<number> {
  const query = definedFields({ maintenance: 'true', until });
  const reply = await session.ask({ operation: 'take', name, query });
  const { taken, zone } = answerOf(reply);
  const text = `${noun} ${name} is in a maintenance period${taken ? ` until ${formatTime(Date.parse(taken.until), zone)}` : ''}`;
  session.print(`${session.isJson ? JSON.stringify(await attentionOf(session, name)) : text}\n`);
  return 0;
}

/** Skips acknowledged problems, which may be somebody else's, unless there is nothing else: then they are renewed. */
async function kindsToAcknowledge(session: Session, name: string): Promise<readonly string[]> {
  const { items } = await attentionOf(session, name);
  const open = items.filter(({ taken }) => taken === undefined);
  return (open.length > 0 ? open : items).map(({ kind }) => kind);
}

async function attentionOf({ ask }: Session, job: string): Promise<Attention> {
  return answerOf(await ask({ operation: 'attention', query: { job, consistent: 'true' } }));
}

function problemsText(subject: string, { items }: Attention): string {
  const lines = items.map(({ kind, summary, taken, zone }) => {
    const end = taken && (taken.is_indefinite ? 'it ends' : formatTime(Date.parse(taken.until), zone));
    return `${subject}: ${kind} (${summary}) is ${end === undefined ? 'not acknowledged' : `acknowledged until ${end}`}\n`;
  });
  return lines.join('') || `${subject} has no problems\n`;
}
