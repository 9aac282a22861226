// Bundles the CLI and the API for scripts as portable JavaScript, without the code that runs a node.

import { join } from "node:path";
import { type Plugin, build } from "esbuild";
import { preconditionError } from "../../../proto/base/errors.ts";

const STAND_INS = "deploy/packaging/client/stand-ins.ts";
const REPLACED: Readonly<Record<string, string>> = {
  "deploy/client/transport/no-daemon.ts": STAND_INS,
  "deploy/cli/dashboard/lab.ts": STAND_INS,
  "deploy/cli/doctor/host.ts": STAND_INS,
  "deploy/cli/lab/lab.ts": STAND_INS,
  "deploy/cli/system/run-daemon.ts": STAND_INS,
  "deploy/lab/demo-image.ts": STAND_INS,
  // `cp` needs only the tar reader, which makes no system calls.
  "native/index.ts": "native/tar/tar-reader.ts",
};
const NODE_ONLY =
  /^(agent|manager|deploy\/(daemon|lab|cli\/(lab|doctor(?!\/(doctor|cluster)\.ts))))\/|^native\/(?!tar\/tar-)|\/koffi\//;

/** Defines require() for bundled CommonJS packages. */
const REQUIRE =
  'import { createRequire as tsswarmRequire } from "node:module"; const require = tsswarmRequire(import.meta.url);';

/** Writes cli.js, index.js and their chunks. `index` is the source of the API. Returns the paths of all inputs. */
export async function bundleClient(
  paths: Readonly<Record<"root" | "index" | "out", string>>,
): Promise<readonly string[]> {
  const { root } = paths;
  const replacements = new Map(Object.entries(REPLACED).map(([from, to]) => [join(root, from), join(root, to)]));
  const replace: Plugin = {
    name: "stand-ins",
    setup: (bundler) =>
      bundler.onResolve({ filter: /^\..*\.ts$/ }, ({ path, resolveDir }) => {
        const replacement = replacements.get(join(resolveDir, path));
        return replacement === undefined ? undefined : { path: replacement };
      }),
  };
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: { cli: "deploy/cli/main.ts", index: paths.index },
    outdir: paths.out,
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    target: "node26",
    // The Node build of yaml prints its input if the user has LOG_STREAM or LOG_TOKENS set.
    alias: { yaml: "./node_modules/yaml/browser/index.js", "yaml/util": "./node_modules/yaml/browser/dist/util.js" },
    banner: { js: REQUIRE },
    plugins: [replace],
    legalComments: "none",
    // Also drops the comments with source paths, one of which is temporary.
    minifyWhitespace: true,
    lineLimit: 200,
    metafile: true,
    logLevel: "warning",
  });
  const inputs = Object.keys(metafile.inputs);
  const unwanted = inputs.find((path) => NODE_ONLY.test(path));
  if (unwanted !== undefined)
    throw preconditionError(`the client package must not contain ${unwanted}: add a stand-in`);
  return inputs.map((path) => join(root, path));
}
