// The entry point of the bundled CLI. It starts faster by using V8's code cache from build time. Nothing is written at
// run time.

import { runBundled } from "./bundled.ts";

const { readFileSync } = process.getBuiltinModule("node:fs");

await runBundled(import.meta, readFileSync(`${import.meta.dirname}/command.cache`));
