// fast-check with a fixed seed, so that a commit passes or fails the same each time.

import { configureGlobal } from "fast-check";
import { numberInEnv } from "./whole-number.ts";

configureGlobal({ seed: numberInEnv("TSSWARM_TEST_SEED") ?? 1 });

export * as fc from "fast-check";
