// Runs skopeo as an independent registry client.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { toolEnvironment, toolPath } from "./tools.ts";

const RUN_MS_MAX = 60_000;

/** Returns skopeo's output, or rejects with its error message. */
export async function skopeo(...words: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(toolPath("skopeo"), ["--insecure-policy", ...words], {
    env: toolEnvironment(),
    timeout: RUN_MS_MAX,
  });
  return stdout;
}
