import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Makes each block of a closed LevelDB that contains `word` impossible to decompress. A long repetition must follow the word. */
export async function breakBlocks(directory: string, word: string): Promise<void> {
  for (const name of (await readdir(directory)).filter((file) => file.endsWith('.ldb'))) {
    const bytes = await readFile(join(directory, name));
    for (let at = bytes.indexOf(word); at >= 0; at = bytes.indexOf(word, at + 1)) bytes.fill(0xff, at, at + 100);
    await writeFile(join(directory, name), bytes);
  }
}
