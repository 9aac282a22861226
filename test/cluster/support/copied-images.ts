// Starts a lab whose nodes get a copy of an image store with the demo images. Loading them takes a second of CPU time on
// each node, which is more than a third of a lab's start.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rename, rm } from "node:fs/promises";
import { formCluster } from "../../../deploy/lab/cluster.ts";
import { type Lab, labNodePaths, planLab, saveLab } from "../../../deploy/lab/lab.ts";
import { BIN_DIR, killDaemon } from "../../../deploy/lab/process.ts";
import { labDown, labUp, startNodes } from "../../../deploy/lab/up-down.ts";
import { cachePath } from "../../support/setup-cache.ts";
import { runProgram } from "./program.ts";
import { bound, eventually } from "./timeouts.ts";

/** Has one store, named after the hash of the bundle that wrote it. */
const CACHE = cachePath("demo-store");

export async function labUpWithCopiedImages(lab: Lab, signal: AbortSignal): Promise<void> {
  const bundle = readFileSync(cachePath("bundle"), "utf8");
  try {
    if (!existsSync(`${CACHE}/${bundle}`)) await cacheStore({ name: lab.name, bundle }, signal);
    // Only a saved lab can be found and removed after an interruption.
    await saveLab(lab);
    for (const { name } of lab.nodes) {
      const { stateDir } = labNodePaths(lab.name, name);
      await mkdir(stateDir, { recursive: true, mode: 0o700 });
      await copyStore({ from: `${CACHE}/${bundle}`, to: stateDir });
    }
    await startNodes(lab, signal);
    await formCluster(lab, signal);
  } catch (error) {
    await labDown(lab, bound());
    throw error;
  }
}

async function cacheStore({ bundle, name }: { bundle: string; name: string }, signal: AbortSignal): Promise<void> {
  await mkdir(CACHE, { recursive: true });
  for (const entry of await readdir(CACHE))
    if (!entry.startsWith(bundle)) await rm(`${CACHE}/${entry}`, { recursive: true, force: true });
  const draft = await mkdtemp(`${CACHE}/${bundle}.`);
  await writeStore({ name, to: draft }, signal);
  // This fails if another test file was faster.
  await rename(draft, `${CACHE}/${bundle}`).catch(() => rm(draft, { recursive: true }));
}

interface StoreOptions {
  /** Of a temporary lab. */
  readonly name: string;
  readonly to: string;
  /** The arguments of a command that adds another image. */
  readonly command?: readonly string[];
}

/** Writes an image store with the demo images to the state directory `to`. */
export async function writeStore({ name, to, command }: StoreOptions, signal: AbortSignal): Promise<void> {
  const source = planLab({ name, managers: 1, workers: 0, encryptDataPath: false, nowMs: Date.now() });
  await labUp(source, signal);
  try {
    const { socket, stateDir } = labNodePaths(name, "m1");
    if (command !== undefined) {
      const env = { TSSWARM_HOST: `unix://${socket}` };
      const { code, stderr } = await runProgram([`${BIN_DIR}/tsswarm`, ...command], { env });
      assert.equal(code, 0, stderr);
    }
    // Blobs stay there until a background sync ends.
    await eventually(async () => (await readdir(`${stateDir}/images/content/incoming`)).length === 0 || undefined);
    await killDaemon(source, "m1");
    await copyStore({ from: stateDir, to });
  } finally {
    await labDown(source, bound());
  }
}

/** Unlike fs.cp, keeps the layers' owners, hard links and extended attributes. */
async function copyStore({ from, to }: { from: string; to: string }): Promise<void> {
  const { code, stderr } = await runProgram(["cp", "--archive", `${from}/images`, to]);
  assert.equal(code, 0, stderr);
}
