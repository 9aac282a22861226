// The lab in which a fixture is recorded, as the steps that fill it see it: the release's own command on each node.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { runProgram } from "../cluster/support/program.ts";

export const LAB = "fixture";

/** The image has no program, so that the fixture contains no binary: containers use the machine's. */
export const BUSYBOX: readonly string[] = ["/bin/sh", "/bin/busybox"].flatMap((target) => [
  "--mount",
  `type=bind,source=${spawnSync("which", ["busybox"], { encoding: "utf8" }).stdout.trim()},target=${target},readonly`,
]);

export interface FixtureLab {
  /** A folder for input files; it is removed with the lab. */
  readonly scratch: string;
  /** Runs the release's command outside the lab. It must succeed; returns its output. */
  readonly tsswarm: (...words: readonly string[]) => Promise<string>;
  /** The same on a node. */
  readonly on: (node: string, ...words: readonly string[]) => Promise<string>;
  readonly onM1: (...words: readonly string[]) => Promise<string>;
}

export function fixtureLab(folders: { readonly binDir: string; readonly scratch: string }): FixtureLab {
  const { binDir, scratch } = folders;
  const tsswarm = async (...words: readonly string[]): Promise<string> => {
    const ran = await runProgram([`${binDir}/tsswarm`, ...words], { timeoutMs: 120_000 });
    assert.equal(ran.code, 0, `tsswarm ${words.join(" ")}: ${ran.stdout}${ran.stderr}`);
    return ran.stdout;
  };
  // A login must not end up in the Docker configuration of the user who records.
  const command = ["env", `DOCKER_CONFIG=${scratch}/docker`, "tsswarm"];
  const on = (node: string, ...words: readonly string[]): Promise<string> =>
    tsswarm("lab", "exec", "--name", LAB, node, "--", ...command, ...words);
  return { scratch, tsswarm, on, onM1: (...words) => on("m1", ...words) };
}
