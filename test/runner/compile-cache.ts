// Preloaded into test processes. Caching the stripped and compiled TypeScript saves one or two seconds per test file.

import { enableCompileCache } from "node:module";
import { cachePath } from "../support/setup-cache.ts";

enableCompileCache(cachePath("compile-cache"));
