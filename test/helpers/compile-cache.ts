const folder = process.env['NODE_COMPILE_CACHE'];

/** Passes the test runner's compile cache to a Node process that does not inherit the environment. */
export const COMPILE_CACHE: Readonly<Record<string, string>> =
  folder === undefined ? {} : { NODE_COMPILE_CACHE: folder };
