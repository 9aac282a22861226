// fast-check with a fixed seed, so that a commit passes or fails the same each time.

import { type Parameters, type Property, assert, configureGlobal } from "fast-check";
import { numberInEnv } from "./whole-number.ts";

configureGlobal({ seed: numberInEnv("TSSWARM_TEST_SEED") ?? 1 });

export * as fc from "fast-check";

/**
 * Like `fc.assert`, but lets promises settle between runs. Use it with a fake cluster: each commit leaves a promise, which
 * would keep the state of every run in memory until the test ends.
 */
export function assertProperty<T>(property: Property<T>, parameters?: Parameters<T>): Promise<void> {
  const run: Property<T>["run"] = async (value, context) => await property.run(value, context);
  return assert(Object.create(property, { run: { value: run } }) as Property<T>, parameters);
}
