// Builds dist/: the daemon and its workers as ES modules with shared chunks, the CLI as scripts with a V8 code
// cache, the dashboard's page, the native binaries, koffi, the demo image and the third-party licenses. Bundled packages
// are devDependencies, because an installation does not need them.

import { rmSync, renameSync, existsSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { bundleDaemon } from "./daemon.ts";
import { packCommand } from "./command.ts";
import { DASHBOARD_DIR, bundleDashboard } from "./dashboard.ts";
import { ROOT, addTargetFiles, hostTarget } from "./target.ts";

const STAGING = join(ROOT, "dist.new");
const DIST = join(ROOT, "dist");
const OLD = join(ROOT, "dist.old");

/** Defines require() for bundled CommonJS packages, because ES modules do not have it. */
const REQUIRE =
  'import { createRequire as tsswarmRequire } from "node:module"; const require = tsswarmRequire(import.meta.url);';

const COMMON = {
  absWorkingDir: ROOT,
  outdir: STAGING,
  bundle: true,
  platform: "node",
  target: "node26",
  // The last two are optional add-ons of ws.
  external: ["koffi", "bufferutil", "utf-8-validate"],
  sourcemap: "linked",
  sourcesContent: false,
  legalComments: "none",
  logLevel: "warning",
};

for (const left of [STAGING, OLD]) rmSync(left, { recursive: true, force: true });
await bundleDaemon({ ...COMMON, banner: { js: REQUIRE } });
// One file, because the process cannot count on reading chunks once it has dropped root.
await build({
  ...COMMON,
  entryPoints: { "dashboard-server": "deploy/dashboard/team/main.ts" },
  format: "esm",
  banner: { js: REQUIRE },
});
await build({
  ...COMMON,
  entryPoints: { tsswarm: "deploy/cli/start.ts" },
  format: "cjs",
  outExtension: { ".js": ".cjs" },
});
await packCommand("deploy/cli/main.ts", {
  ...COMMON,
  alias: {
    // The Node build of yaml prints its input if the user has LOG_STREAM or LOG_TOKENS set.
    yaml: "./node_modules/yaml/browser/index.js",
    "yaml/util": "./node_modules/yaml/browser/dist/util.js",
    // The generated code needs only the reader and the writer, and the index also loads reflection.
    "@bufbuild/protobuf/wire": "./node_modules/@bufbuild/protobuf/dist/esm/wire/binary-encoding.js",
  },
});
// The list of licenses is derived from the source maps.
await bundleDashboard(join(STAGING, DASHBOARD_DIR), { hasSourceMaps: true });
await addTargetFiles(STAGING, hostTarget());
// Swaps by renaming, so that a CLI that starts meanwhile never sees a partial bundle. dist/ is missing only between the
// two renames.
if (existsSync(DIST)) renameSync(DIST, OLD);
renameSync(STAGING, DIST);
rmSync(OLD, { recursive: true, force: true, maxRetries: 3 });
