// Prepares a spec's OCI hooks for the shim. A hook reads the container's state on stdin, and finds the container's root
// in the config.json of the bundle that the state names.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { PlanWriter } from "./plan-records.ts";
import type { RuntimeSpec } from "./runtime-spec.ts";

const TIMEOUT_SECONDS = 60;
const TIMEOUT_SECONDS_MAX = 3_600;
/** For a hook without an environment of its own. */
const ENV: readonly string[] = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"];

export interface Bundle {
  readonly id: string;
  readonly bundleDir: string;
}

export function addHooks(plan: PlanWriter, spec: RuntimeSpec, { id, bundleDir }: Bundle): void {
  for (const { path, args = [], env = [], timeout = TIMEOUT_SECONDS } of spec.hooks?.createContainer ?? []) {
    const { annotations, ociVersion } = spec;
    const state = JSON.stringify({ ociVersion, id, status: "creating", bundle: bundleDir, annotations });
    const argv = args.length > 0 ? args : [path];
    const timeoutMs = Math.min(timeout, TIMEOUT_SECONDS_MAX) * 1_000;
    const aroundPid = ['{"pid":', `,${state.slice(1)}`];
    plan.add("HOOK", path, timeoutMs, ...aroundPid, argv.length, ...argv, ...(env.length > 0 ? env : ENV));
  }
}

/** Does nothing for a spec without hooks. The file has the container's environment, so remove it after they have run. */
export function writeBundle(spec: RuntimeSpec, bundleDir: string): void {
  if (spec.hooks === undefined) return;
  mkdirSync(bundleDir, { recursive: true, mode: 0o700 });
  writeFileSync(join(bundleDir, "config.json"), JSON.stringify(spec), { mode: 0o600 });
}
