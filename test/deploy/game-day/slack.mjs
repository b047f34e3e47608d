// Stands in for Slack's incoming webhooks: appends each message to a file.
import { appendFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

createServer(async (request, response) => {
  const message = await json(request);
  appendFileSync('/shop/slack.jsonl', `${JSON.stringify({ at: new Date(), ...message })}\n`);
  response.end('ok');
}).listen(80);
