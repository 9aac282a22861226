// Gives a lab node's volumes a small disk of their own, which a test can fill.

import assert from "node:assert/strict";
import { rm, statfs } from "node:fs/promises";
import { type Lab, labDir, labNodePaths } from "../../../deploy/lab/lab.ts";
import { runProgram } from "../../cluster/support/program.ts";
import type { Machines } from "./machines.ts";

const DISK_SIZE = "4G";

/** Call it before the node has volumes. The disk is removed with the lab. */
export async function addSmallDisk(machines: Machines, node: string): Promise<void> {
  const { lab } = machines.lab;
  const image = `${labDir(lab.name)}/${node}.ext4`;
  await machines.lab.stop(node);
  for (const words of [
    ["mkfs.ext4", "-q", "-m", "0", image, DISK_SIZE],
    ["mount", "-o", "loop", image, volumesDir(lab, node)],
  ]) {
    const { code, stderr } = await runProgram(words);
    assert.equal(code, 0, stderr);
  }
  await machines.start(node);
}

/** Returns a function that frees the space again. */
export async function fillDisk(lab: Lab, node: string): Promise<() => Promise<void>> {
  const dir = volumesDir(lab, node);
  const filler = `${dir}/.filler`;
  // ext4 keeps what it has allocated when it runs out of space.
  const { stderr } = await runProgram(["fallocate", "--length", DISK_SIZE, filler]);
  assert.match(stderr, /No space left on device/);
  assert.equal((await statfs(dir)).bavail, 0);
  return () => rm(filler);
}

function volumesDir(lab: Lab, node: string): string {
  return `${labNodePaths(lab.name, node).stateDir}/volumes`;
}
