// Reruns a test file in new namespaces, so that the host's network is untouched and every link and pin is cleaned up.

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readlinkSync } from "node:fs";
import { fileURLToPath } from "node:url";

const HOME = "TSSWARM_TEST_HOME_NETNS";

/** Whether this is the run inside the new namespaces. */
export function isInOwnNetwork(): boolean {
  return process.env[HOME] !== undefined;
}

/** Call this at the end of the file, with the file's `url`. `mounts` adds a mount namespace. */
export async function inOwnNetwork(
  { url, mounts = false }: { readonly url: string; readonly mounts?: boolean },
  tests: () => void,
): Promise<void> {
  const here = readlinkSync("/proc/self/ns/net");
  const home = process.env[HOME];
  if (home !== undefined) {
    assert.notEqual(home, here, "the tests run in a network namespace of their own");
    tests();
    return;
  }
  const words = ["-n", ...(mounts ? ["-m"] : []), process.execPath, ...process.execArgv, fileURLToPath(url)];
  const child: ChildProcess = spawn("unshare", words, { stdio: "inherit", env: { ...process.env, [HOME]: here } });
  process.once("SIGTERM", () => child.kill());
  const [code] = (await once(child, "exit")) as [number | null];
  process.exitCode = code ?? 1;
}
