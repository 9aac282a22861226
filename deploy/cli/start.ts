// The entry point of the bundled CLI. It is built as CommonJS, because Node's ES module loader takes longer and starts
// the thread pool. Nothing is written at run time.

import { pathToFileURL } from "node:url";
import { runBundled } from "./bundled.ts";

/** A command that waits for something that can no longer happen must not appear to have succeeded. */
function reportUnfinished(): void {
  process.stderr.write("tsswarm: the command ended before it was complete\n");
  process.exitCode ??= 1;
}

const main = runBundled({ dirname: __dirname, url: pathToFileURL(__filename).href }) as typeof import("./main.ts");
process.once("beforeExit", reportUnfinished);
void main.ended.then(() => process.removeListener("beforeExit", reportUnfinished));
