// Carries out a plan in place, because other binds in the volume may be in use. What it displaces is saved first.
// Invariant: `revertSteps` restores the volume from any point of `applySteps`, also after it was interrupted itself.

import { mkdir, rmdir } from "node:fs/promises";
import { posix } from "node:path";
import { hasErrno, preconditionError } from "../../../proto/base/errors.ts";
import { pathIn } from "../image-files.ts";
import type { Step } from "../merge.ts";
import { accessOf, atName, cloneAt, removeAt, setAccess, statAt } from "./tree.ts";

interface Trees {
  /** The volume's data. */
  readonly data: string;
  /** A directory that no container can reach. */
  readonly saved: string;
}

/** Such a step leaves the contents alone, so an empty directory with the same owner and mode is saved for it. */
export function isShallow({ kind }: Step): boolean {
  return kind === "set access" || kind === "remove if empty";
}

export async function saveDisplaced(
  steps: readonly Step[],
  { data, saved }: Trees,
  signal: AbortSignal,
): Promise<void> {
  await mkdir(saved, { recursive: true });
  for (const step of steps)
    await atName({ root: data, name: step.name }, async (from) => {
      const stat = await statAt(from);
      if (stat === undefined) return;
      const to = pathIn(saved, step.name);
      await mkdir(isShallow(step) ? to : pathIn(saved, posix.dirname(step.name)), { recursive: true });
      await (isShallow(step) ? setAccess(to, accessOf(stat)) : cloneAt({ from, to, links: true }, signal));
    });
}

/** With `links`, the source must be discarded afterwards. */
export async function applySteps(
  steps: readonly Step[],
  { data, links, source }: { readonly data: string; readonly source: string; readonly links: boolean },
  signal: AbortSignal,
): Promise<void> {
  for (const step of steps.toReversed()) {
    const { name } = step;
    signal.throwIfAborted();
    await inVolume({ root: data, name }, async (to) => {
      if (step.kind === "remove if empty") return removeIfEmpty(to);
      if (step.kind !== "set access") await removeAt(to);
      if (step.kind === "replace") await atName({ root: source, name }, (from) => cloneAt({ from, to, links }, signal));
      if ("access" in step && step.access !== undefined) await setAccess(to, step.access);
    });
  }
}

/** It cannot be cancelled, because the volume is unusable until it has finished. */
export async function revertSteps(steps: readonly Step[], { data, saved }: Trees): Promise<void> {
  for (const step of steps) {
    const from = pathIn(saved, step.name);
    await inVolume({ root: data, name: step.name }, async (to) => {
      const stat = await statAt(from);
      if (!isShallow(step)) {
        await removeAt(to);
        await cloneAt({ from, to, links: true }, new AbortController().signal);
      } else if (stat !== undefined) {
        if ((await statAt(to)) === undefined) await mkdir(to);
        await setAccess(to, accessOf(stat));
      }
    });
  }
}

async function inVolume(
  at: Readonly<Record<"name" | "root", string>>,
  use: (path: Buffer) => Promise<void>,
): Promise<void> {
  const isDone = await atName(at, (path) => use(path).then(() => true));
  if (isDone !== true) throw preconditionError(`the directory of ${JSON.stringify(at.name)} was removed meanwhile`);
}

function removeIfEmpty(path: Buffer): Promise<void> {
  return rmdir(path).catch((error: unknown) => {
    if (!hasErrno(error, "ENOTEMPTY")) throw error;
  });
}
