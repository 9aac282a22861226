// Where the bundled command begins: with the code that V8 compiled of it when the bundle was made, so that it answers sooner.
// Nothing is written at run time.

import { runBundled } from "./bundled.ts";

const { readFileSync } = process.getBuiltinModule("node:fs");

await runBundled(import.meta, readFileSync(`${import.meta.dirname}/command.cache`));
