/** comlink ships this module's types where TypeScript does not find them. */
declare module 'comlink/dist/esm/node-adapter.mjs' {
  import type { MessagePort } from 'node:worker_threads';
  import type { Endpoint } from 'comlink';

  // biome-ignore lint/style/noDefaultExport: the package has it so
  export default function nodeEndpoint(port: MessagePort): Endpoint;
}
