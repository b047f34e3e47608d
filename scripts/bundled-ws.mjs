/**
 * A rolldown plugin for the `ws` package. It drops the optional native addons, and loads Node's modules without
 * `require`, so that an application can bundle the result again in either module format.
 */
export const bundledWs = {
  name: 'bundled-ws',
  transform: (code, id) =>
    isWs(id)
      ? code
          .replace(/process\.env\.WS_NO_\w+/g, 'true')
          .replace(/require\('(bufferutil|utf-8-validate)'\)/g, 'undefined')
          .replace(/require\('(\w+)'\)/g, "process.getBuiltinModule('node:$1')")
      : null,
};

export function isWs(id) {
  return /[\\/]node_modules[\\/]ws[\\/]/.test(id);
}
