// Preloaded into the unit test processes, with --expose-internals. Node's test runner tracks every promise in order to name
// the test that caused an uncaught error, which makes `await` many times slower, and it has no option for that. Without
// the tracking, such an error still fails the run. To see which test caused it, run the file with plain `node --test`.

import type { AsyncHook } from "node:async_hooks";
import { createRequire } from "node:module";
import { setImmediate } from "node:timers/promises";

const { getHookArrays, kNoPromiseHook } = createRequire(import.meta.url)("internal/async_hooks") as {
  readonly getHookArrays: () => readonly [readonly AsyncHook[]];
  readonly kNoPromiseHook: symbol;
};

const hooks = [...getHookArrays()[0]];
for (const hook of hooks) hook.disable();
// Node removes its promise hooks in a later microtask.
await setImmediate();
for (const hook of hooks) Object.assign(hook, { [kNoPromiseHook]: true }).enable();

// The runner reports such errors only at the end, and without their stacks.
if (hooks.length > 0)
  for (const event of ["uncaughtException", "unhandledRejection"])
    process.on(event, (error) => {
      console.error(error);
      // These listeners outlive the runner's, and must not swallow a later error.
      process.exitCode = 1;
    });
