// Packs the CLI for deploy/cli/bundled.ts. Each source file and npm package becomes a script with a code cache, so that
// a command reads only the code that it uses.

import { readFileSync, writeFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { setFlagsFromString } from "node:v8";
import { Script } from "node:vm";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { type BuildOptions, type Metafile, type Plugin, build } from "esbuild";
import { defined } from "../../proto/base/assert.ts";
import { CACHE_FILE, DEFER, SCRIPTS_FILE, type Wrapped } from "../cli/bundled.ts";
import { encodePack } from "../cli/pack.ts";

type Options = BuildOptions & Readonly<Record<"absWorkingDir" | "outdir", string>>;

/** Imports for side effects, of a default and of a whole namespace are not deferred. */
const EAGER_IMPORT = /^(?:import (?!type |\{)|export \*)[^"]*"([^"]+)"/gm;
const MUTABLE_EXPORT = /^export (?:let|var) /m;
const REEXPORT = /^export [{*]/m;
/** A command calls few of these modules' functions, so compiling those is faster than reading the code of all. */
const MOSTLY_UNUSED = /^proto\/gen\/|node_modules\/@grpc\//;
/** Most responses consist of these. */
const LISTED_MESSAGES = /^proto\/gen\/(objects|specs)\.ts$/;

/** `entry` is relative to the working directory. */
export async function packCommand(entry: string, options: Options): Promise<void> {
  const { absWorkingDir: root, outdir } = options;
  const inMemory = { ...options, write: false, metafile: true, sourcemap: false, format: "esm" } as const;
  const { inputs } = (await build({ ...inMemory, entryPoints: [entry] })).metafile;
  const modules = modulesOf(entry, inputs);
  const exportsOf = await plainExports(modules.filter(isOwn), options);
  const { outputFiles } = await build({
    ...inMemory,
    entryPoints: modules.map((path, index) => ({ in: path, out: String(index) })),
    format: "cjs",
    banner: { js: '(function (require, module, tsswarmMeta) { "use strict"; const { exports } = module;' },
    footer: { js: "})" },
    define: { "import.meta": "tsswarmMeta" },
    supported: { "dynamic-import": false },
    minifyWhitespace: true,
    lineLimit: 200,
    plugins: [separateModules({ root, modules, inputs, exportsOf })],
  });
  const texts = new Map(outputFiles.map(({ path, text }) => [Number(basename(path, ".js")), text]));
  const scripts = modules.map((path, index) => ({
    path,
    text: `${defined(texts.get(index), path)}//# sourceURL=${path.replace(/^.*(?=node_modules\/)/, "")}\n`,
  }));
  writeFileSync(join(outdir, SCRIPTS_FILE), encodePack(scripts.map(({ text }) => Buffer.from(text))));
  writeFileSync(join(outdir, CACHE_FILE), encodePack(scripts.map(codeCache)));
  // The list of licenses is derived from the source maps.
  const sources = Object.keys(inputs).map((path) => relative(outdir, join(root, path)));
  writeFileSync(join(outdir, `${SCRIPTS_FILE}.map`), JSON.stringify({ version: 3, sources, mappings: "" }));
}

function isOwn(path: string): boolean {
  return !path.includes("node_modules/");
}

/** The entry, the other source files, and the entry points of the packages that they import. */
function modulesOf(entry: string, inputs: Metafile["inputs"]): readonly string[] {
  const imports = Object.entries(inputs).flatMap(([path, input]) => (isOwn(path) ? input.imports : []));
  return [...new Set([entry, ...imports.filter(({ external }) => external !== true).map(({ path }) => path)])];
}

/**
 * The export names of the files that can export a plain object, which is faster to create than esbuild's getters. A file
 * with re-exports needs the getters to defer them.
 */
async function plainExports(
  files: readonly string[],
  { absWorkingDir, outdir }: Options,
): Promise<ReadonlyMap<string | undefined, readonly string[]>> {
  const entryPoints = files.filter((path) => {
    const text = readFileSync(join(absWorkingDir, path), "utf8");
    if (MUTABLE_EXPORT.test(text))
      throw new Error(`${path}: the CLI's loader copies exports, so they must be constant`);
    return path.endsWith(".ts") && !REEXPORT.test(text);
  });
  const { metafile } = await build({ absWorkingDir, outdir, entryPoints, format: "esm", write: false, metafile: true });
  return new Map(Object.values(metafile.outputs).map(({ entryPoint, exports }) => [entryPoint, exports]));
}

/** Leaves every import of a source file to the loader. A package is bundled with its dependencies. */
function separateModules(graph: {
  readonly root: string;
  readonly modules: readonly string[];
  readonly inputs: Metafile["inputs"];
  readonly exportsOf: Awaited<ReturnType<typeof plainExports>>;
}): Plugin {
  const { root, modules, inputs, exportsOf } = graph;
  const eagerImports = (path: string): readonly (string | undefined)[] =>
    [...readFileSync(join(root, path), "utf8").matchAll(EAGER_IMPORT)].map((match) => match[1]);
  const eager = new Map(modules.filter(isOwn).map((path) => [path, eagerImports(path)]));
  return {
    name: "separate-modules",
    setup(bundler) {
      bundler.onResolve({ filter: /./ }, ({ path, kind, importer, namespace }) => {
        if (kind === "entry-point")
          return exportsOf.has(join(path)) ? { path: join(path), namespace: "exports" } : undefined;
        if (namespace === "exports") return { path: join(root, path) };
        const from = relative(root, importer);
        // commander needs child_process and fs only for external subcommands, and a default import of process would
        // copy all its properties.
        if (from.includes("node_modules/commander/") && path.startsWith("node:"))
          return path === "node:process" ? { path, namespace: "process" } : { path: `${DEFER}${path}`, external: true };
        if (!isOwn(from)) return undefined;
        const target = inputs[from]?.imports.find(({ original }) => original === path);
        const id = target === undefined ? path : String(modules.indexOf(target.path));
        const isDeferred = kind === "import-statement" && !eager.get(from)?.includes(path);
        return { path: isDeferred ? `${DEFER}${id}` : id, external: true };
      });
      bundler.onLoad({ filter: /./, namespace: "process" }, () => ({ contents: "export default process;" }));
      bundler.onLoad({ filter: /./, namespace: "exports" }, ({ path }) => {
        const names = defined(exportsOf.get(path), path).join();
        // Without a prototype, V8 creates a dictionary instead of one hidden class per export.
        return {
          contents: `import { ${names} } from ${JSON.stringify(path)}; module.exports = { __proto__: null, ${names} };`,
        };
      });
    },
  };
}

function codeCache({ path, text }: Readonly<Record<"path" | "text", string>>): Buffer {
  if (!MOSTLY_UNUSED.test(path)) setFlagsFromString("--no-lazy");
  const script = new Script(text);
  // V8 accepts a cache only under the flags that it was saved with.
  setFlagsFromString("--lazy");
  if (LISTED_MESSAGES.test(path)) compileDecoders(script);
  return script.createCachedData();
}

/** A cache includes the functions that have run. Decoding an empty message needs no import but the reader. */
function compileDecoders(script: Script): void {
  const module: { exports: Record<string, { decode?(bytes: Uint8Array): unknown }> } = { exports: {} };
  (script.runInThisContext() as Wrapped)(() => ({ BinaryReader }), module, import.meta);
  for (const message of Object.values(module.exports)) message.decode?.(new Uint8Array());
}
