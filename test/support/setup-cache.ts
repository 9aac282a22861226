// The directory where deploy/setup.mjs unpacks programs and where tests cache what is slow to build.

import { join } from "node:path";

export function cachePath(path: string): string {
  return join(import.meta.dirname, "../../node_modules/.cache/tsswarm", path);
}
