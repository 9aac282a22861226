// Registers the passes and calls of secrets and configs.

import type { PassBasics, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { FileRollPass } from "./roll.ts";
import { FileSweepPass } from "./sweep.ts";
import type { ServiceDeps } from "../services/services.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { createFile, updateFile, setFile, removeFile } from "./write.ts";
import { paged, asHandler } from "../../mechanisms/calls/handlers.ts";
import { listFiles, getFile } from "./read.ts";
import type { Operations } from "../../operations/blockers.ts";

export function passes({ newId }: PassBasics): StagedPasses {
  return { "service specs": [new FileRollPass(newId)], cleanup: [new FileSweepPass(newId)] };
}

export function handlers(
  deps: ServiceDeps & { readonly clock: Clock; readonly operations: Operations },
): FeatureHandlers {
  const { clock, store } = deps;
  return {
    createFile: (request, context) => createFile(deps, request, context),
    listFiles: paged(clock, (request) => listFiles(store.view(), request)),
    getFile: asHandler((request) => getFile(store.view(), request)),
    updateFile: (request) => updateFile(deps, request),
    setFile: (request, context) => setFile(deps, request, context),
    removeFile: (request, context) => removeFile(deps, request, context),
  };
}
