// Loaded into a benchmark's daemons before their own code: SIGUSR2 turns the recording of history off and on again. The product has
// no such switch, for it leaves the history wrong. Where the calls are not found, the signal ends the daemon and so the benchmark.

import { registerHooks } from "node:module";

const RECORD = /this\.#recorder\?\.(committed|reached)\(\w+\)/g;

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    const source = loaded.source?.toString() ?? "";
    if (source.match(RECORD)?.length !== 2) return loaded;
    process.on("SIGUSR2", () => {
      globalThis.isHistoryOff = globalThis.isHistoryOff !== true;
    });
    return { ...loaded, source: source.replace(RECORD, "globalThis.isHistoryOff || $&") };
  },
});
