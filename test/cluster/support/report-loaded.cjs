// Preloaded into a daemon. On SIGUSR2, it writes what the daemon has loaded to the file that LOADED_REPORT names. It is
// CommonJS so that it loads next to nothing itself.

const { renameSync, writeFileSync } = process.getBuiltinModule("node:fs");

const path = process.env.LOADED_REPORT;
const urls = [];
const threads = new Set();

process.getBuiltinModule("node:module").registerHooks({
  load(url, context, next) {
    urls.push(url);
    return next(url, context);
  },
});
process.on("worker", (worker) => threads.add(worker.once("exit", () => threads.delete(worker))));
process.on("SIGUSR2", () => {
  writeFileSync(`${path}.new`, JSON.stringify({ urls, builtins: process.moduleLoadList, workerThreads: threads.size }));
  renameSync(`${path}.new`, path);
});
