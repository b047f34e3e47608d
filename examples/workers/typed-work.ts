/**
 * A queue with two types of work: a reminder that expires, and an import that is retried with jitter and resumes from its
 * checkpoint. The program is both producer and worker, and exits when it is done. Run it with:
 *
 *   CARILLON_URL=http://127.0.0.1:8080 node typed-work.ts
 */
import { connect, type HandlerContext } from 'carillon';

interface Catalogue {
  readonly pages: number;
}

interface Position {
  readonly nextPage: number;
}

async function importCatalogue(
  { pages }: Catalogue,
  { attempt, checkpoint, save, fail }: HandlerContext<Position>,
): Promise<string> {
  for (let page = checkpoint?.nextPage ?? 1; page <= pages; page += 1) {
    // Simulate an outage, so that there is something to resume.
    if (attempt === 1 && page === 3) fail('the supplier is unavailable');
    console.log(`attempt ${attempt} imports page ${page}`);
    await save({ nextPage: page + 1 });
  }
  return `imported ${pages} pages`;
}

function sendReminder({ text }: { readonly text: string }): void {
  console.log(text);
}

const carillon = await connect();
const shop = (await carillon.queue('example-shop')).types({
  // Jitter shortens each backoff by up to half, so that runs that fail together are not retried together.
  catalogue: { handler: importCatalogue, retries: 3, retry: { delay: '1s', jitter: 0.5 } },
  // A late reminder is useless, so it expires unless it starts within a second.
  reminder: { handler: sendReminder, start_within: '1s' },
});

// No worker is running yet, so this run expires.
const reminder = await carillon.wait(await shop.reminder.enqueue({ text: 'the sale starts now' }));
console.log(`the reminder is ${reminder.state}: ${reminder.reason}`);

shop.work({ slots: 4 });
console.log(await shop.catalogue.run({ pages: 4 }));
await carillon.close();
