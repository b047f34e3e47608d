import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The data format of a server's directory, according to its pointer file. */
export function dataFormatOf(directory: string): 1 | 2 {
  const pointer = join(directory, 'state-name');
  return existsSync(pointer) && readFileSync(pointer, 'utf8').split('\n')[2] === 'format 2' ? 2 : 1;
}
