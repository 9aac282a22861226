// Runs the bundled CLI: main.ts and its imports as a single script. V8 can cache all the code that it compiled while
// running a script. For modules it caches only the top level, and each module costs a disk lookup.

// An import would load everything that these modules export, including streams and promises.
const { readFileSync } = process.getBuiltinModule("node:fs");
const { createRequire } = process.getBuiltinModule("node:module");
const { Script } = process.getBuiltinModule("node:vm");

/** The wrapper function that deploy/packaging/bundle.mjs puts around the script. */
type Wrapped = (require: NodeJS.Require, meta: Pick<ImportMeta, "dirname" | "url">) => typeof import("./main.ts");

/**
 * `meta` belongs to a module in the bundle's directory. `cachedData` from another Node version is ignored. Resolves
 * after the command ends, with a function that returns the code cache.
 */
export async function runBundled(meta: Parameters<Wrapped>[1], cachedData?: Buffer): Promise<() => Buffer> {
  const filename = `${meta.dirname}/command.js`;
  const script = new Script(readFileSync(filename, "utf8"), { filename, cachedData });
  await (script.runInThisContext() as Wrapped)(createRequire(filename), meta).ended;
  return () => script.createCachedData();
}
