// Runs the bundled command: main.ts and all that it reaches, as one script. V8 can keep the code that it has compiled of a script after
// a run; of modules it keeps only their top level, and each of them costs a search on the disk.

// An import would load all that these modules offer, streams and promises included.
const { readFileSync } = process.getBuiltinModule("node:fs");
const { createRequire } = process.getBuiltinModule("node:module");
const { Script } = process.getBuiltinModule("node:vm");

/** What deploy/bundle.mjs wraps the script in. */
type Wrapped = (require: NodeJS.Require, meta: Pick<ImportMeta, "dirname" | "url">) => typeof import("./main.ts");

/**
 * `meta` is that of a module in the bundle's folder. `cachedData` of another Node is passed over. Settles when the command has ended,
 * with the way to what is compiled by then.
 */
export async function runBundled(meta: Parameters<Wrapped>[1], cachedData?: Buffer): Promise<() => Buffer> {
  const filename = `${meta.dirname}/command.js`;
  const script = new Script(readFileSync(filename, "utf8"), { filename, cachedData });
  await (script.runInThisContext() as Wrapped)(createRequire(filename), meta).ended;
  return () => script.createCachedData();
}
