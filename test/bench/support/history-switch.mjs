// Preloaded into a benchmark's daemons so that SIGUSR2 toggles history recording. The product has no such switch
// because it corrupts the history. If the patched calls are not found, the signal kills the daemon and the benchmark
// fails.

import { registerHooks } from "node:module";

/** The bundle may have a line break between any two tokens. */
const RECORD = /this\s*\.\s*#recorder\s*\?\.\s*(committed|reached)\s*\(\s*\w+\s*\)/g;

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    const source = loaded.source?.toString() ?? "";
    if (source.match(RECORD)?.length !== 2) return loaded;
    process.on("SIGUSR2", () => {
      globalThis.isHistoryOff = globalThis.isHistoryOff !== true;
    });
    return { ...loaded, source: source.replace(RECORD, "(globalThis.isHistoryOff || $&)") };
  },
});
