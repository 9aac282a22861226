// Runs the CLI as deploy/packaging/command.ts has packed it: one script per source file or npm package, each with its V8
// code cache. As with `import defer`, a module is loaded when one of its exports is first used.
// It is written by hand because an ordinary bundle with Node's compile cache loads far more than startup.test.ts allows,
// and nearly doubles the time of `service ls`. Decision 0066 in docs/internals/decisions compares the alternatives.

import { Script } from "node:vm";
import { openPack } from "./pack.ts";

export const SCRIPTS_FILE = "command.pack";
/** It may be empty. V8 ignores a cache from another version. */
export const CACHE_FILE = "command.cache";
/** Precedes the ID in a deferred import. An ID is an index in the pack, or the name of a module outside it. */
export const DEFER = "defer:";

type Exports = Readonly<Record<PropertyKey, unknown>>;
type Meta = Pick<ImportMeta, "dirname" | "url">;
export type Wrapped = (require: (id: string) => unknown, module: { exports: unknown }, meta: Meta) => void;

/** Runs the pack's first module and returns its exports. `meta` belongs to a module in the pack's directory. */
export function runBundled(meta: Meta): unknown {
  const filename = `${meta.dirname}/${SCRIPTS_FILE}`;
  const scriptOf = openPack(filename);
  if (scriptOf === undefined) throw new Error(`${filename} is empty: install tsswarm again`);
  const cacheOf = openPack(`${meta.dirname}/${CACHE_FILE}`);
  const loaded = new Map<string, unknown>();
  const load = (id: string): unknown => {
    if (id.startsWith(DEFER)) return deferred(() => require(id.slice(DEFER.length)) as Exports);
    const index = Number(id);
    if (Number.isNaN(index))
      return process.getBuiltinModule(id) ?? process.getBuiltinModule("node:module").createRequire(filename)(id);
    const script = new Script(scriptOf(index).toString(), { filename, cachedData: cacheOf?.(index) });
    const module = { exports: {} };
    (script.runInThisContext() as Wrapped)(require, module, meta);
    return module.exports;
  };
  // Invariant: static imports have no cycles, so no module is required while it loads.
  const require = (id: string): unknown => {
    if (!loaded.has(id)) loaded.set(id, load(id));
    return loaded.get(id);
  };
  return require("0");
}

/** Only the first use of each export reaches the proxy. After that it is a plain property. */
function deferred(load: () => Exports): unknown {
  const get = (_target: object, name: PropertyKey, namespace: object): unknown => {
    const value = load()[name];
    Object.defineProperty(namespace, name, { value });
    return value;
  };
  return Object.create(new Proxy({}, { get }));
}
