// Gives an anonymous volume with a size the files of another image (../../refill.ts).

import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import type { VolumeTool } from "../../../../native/index.ts";
import { pathIn } from "../../image-files.ts";
import { type MergePlan, applyMerge } from "../../merge.ts";
import type { VolumeRecord } from "../../record.ts";
import { type RewriteDeps, rewriteVolume } from "./rewrite.ts";

interface Merge {
  readonly plan: MergePlan;
  /** The image's unpacked files. It and its parent are temporary. */
  readonly image: string;
  /** It has the labels that the volume gets. */
  readonly record: VolumeRecord;
}

export async function mergeInPlace(
  deps: RewriteDeps & { readonly tool: VolumeTool },
  { image, plan, record: { labels, name } }: Merge,
  signal: AbortSignal,
): Promise<void> {
  const incoming = await mkdtemp(join(dirname(image), "incoming"));
  for (const step of plan.steps.filter(({ kind }) => kind === "replace")) {
    await mkdir(pathIn(incoming, posix.dirname(step.name)), { recursive: true });
    await rename(pathIn(image, step.name), pathIn(incoming, step.name));
  }
  const change = async (root: string): Promise<void> => {
    // A merge renames files, which works only within one subvolume.
    const inside = await mkdtemp(join(root, ".tsswarm-image"));
    await deps.tool.run(["copy", inside, incoming, "0"], signal);
    await applyMerge(plan, { image: inside, root }, signal);
    await rm(inside, { recursive: true });
  };
  await rewriteVolume(deps, { name, labels, base: "current files", incoming, change }, signal);
}
