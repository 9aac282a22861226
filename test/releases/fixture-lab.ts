// The lab in which a fixture is recorded. Runs the release's own CLI on each node.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { runProgram } from "../cluster/support/program.ts";

export const LAB = "fixture";

export const BUSYBOX_PATH: string = spawnSync("which", ["busybox"], { encoding: "utf8" }).stdout.trim();

/** Containers mount the host's busybox, so that the image and the fixture contain no binary. */
export const BUSYBOX: readonly string[] = ["/bin/sh", "/bin/busybox"].flatMap((target) => [
  "--mount",
  `type=bind,source=${BUSYBOX_PATH},target=${target},readonly`,
]);

export interface FixtureLab {
  /** A directory for input files, removed with the lab. */
  readonly scratch: string;
  /** Runs the release's CLI outside the lab and returns its output. The command must succeed. */
  readonly tsswarm: (...words: readonly string[]) => Promise<string>;
  /** Like `tsswarm`, but on a node. */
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
  // Keeps credentials out of the Docker configuration of the user who records the fixture.
  const command = ["env", `DOCKER_CONFIG=${scratch}/docker`, "tsswarm"];
  const on = (node: string, ...words: readonly string[]): Promise<string> =>
    tsswarm("lab", "exec", "--name", LAB, node, "--", ...command, ...words);
  return { scratch, tsswarm, on, onM1: (...words) => on("m1", ...words) };
}
