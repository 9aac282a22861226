// Executes one step's action on top of the previous layers. Its only part in caching is to compute the keys of its
// inputs.

import type { Platform } from "../../image/platform.ts";
import type { Layer, Layers } from "../../image/store/build-store.ts";
import type { Job } from "../job.ts";
import type { Action, Input } from "../plan/types.ts";
import type { StepReporter } from "../progress.ts";
import { runStep } from "../run/run.ts";
import type { LayerTar, LayerBase, SelectedPath, ReportStatus, Tree } from "../types.ts";

export interface Prepared {
  /** Content hashes of the step's inputs. */
  readonly keys: readonly string[];
  readonly make: (
    onto: LayerBase,
    step: { readonly platform: Platform; readonly shown: StepReporter },
  ) => Promise<LayerTar | undefined> | LayerTar;
}

/** True for COPY --link, whose layer does not depend on the layers below it. */
export function isLinked(action: Action): boolean {
  return action.kind === "copy" && action.link && /^[\d:]*$/.test(action.chown);
}

export async function prepare(
  job: Job,
  { action, inputs }: { readonly action: Action; readonly inputs: readonly Input<Tree>[] },
  report: ReportStatus,
): Promise<Prepared> {
  const { files, signal } = job;
  switch (action.kind) {
    case "folder":
      return { keys: [], make: (onto) => files.makeDirectory(action, onto, signal) };
    case "copy": {
      const copy = await files.prepare(
        { ...action, from: inputs[0]?.from ?? { kind: "layers", layers: [] } },
        report,
        signal,
      );
      return {
        keys: [copy.key],
        make: (onto) => copy.layer(isLinked(action) ? { ...onto, layers: [] } : onto, signal),
      };
    }
    case "run": {
      const selected: SelectedPath[] = [];
      for (const { from, paths } of inputs) selected.push(await files.select(from, paths[0] ?? "/", signal));
      return {
        keys: selected.map(({ key }) => key),
        make: (onto, step) => runStep(job, { ...step, run: action, inputs: selected, onto }),
      };
    }
  }
}

/** Stores a layer. Returns undefined for an empty tar, which would only count against the image's layer limit. */
export async function storeLayer({ pins, signal }: Job, below: Layers, tar: LayerTar): Promise<Layer | undefined> {
  const pieces = tar[Symbol.asyncIterator]();
  try {
    const first = await pieces.next();
    if (first.done === true || first.value[0] === 0) return undefined;
    const all = async function* (): LayerTar {
      yield first.value;
      yield* { [Symbol.asyncIterator]: () => pieces };
    };
    return await pins.add(below, all(), signal);
  } finally {
    await pieces.return?.();
  }
}
