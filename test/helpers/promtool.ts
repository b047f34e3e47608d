import { fileOfDebianPackage, findOnPath } from './debian-package.ts';

/** Prometheus's checking tool, from the PATH or from Debian's package. */
export async function findPromtool(): Promise<string> {
  return (await findOnPath('promtool')) ?? fileOfDebianPackage('prometheus', 'usr/bin/promtool');
}
