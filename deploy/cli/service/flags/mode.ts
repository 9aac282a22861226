// The flags --mode and --replicas. The mode is chosen at create and cannot be changed.

import { invalid } from "../../../../proto/base/errors.ts";
import { parseReplicas } from "../../../../proto/fields/text-forms.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { SERVICE_MODES, withReplicas } from "../../../../proto/model/service/mode.ts";
import type { Flag } from "./types.ts";

type Mode = NormalizedServiceSpec["mode"];

export const MODE_FLAG = "--mode <string>";
export const MODE_HELP = 'Service mode ("replicated", "global", "replicated-job", "global-job") (default "replicated")';

/** Parses `--mode`. Replicated modes start with one task. Throws InvalidArgument. */
export function parseServiceMode(name: string): Mode {
  switch (name) {
    case "replicated":
      return { $case: "replicated", value: { replicas: 1 } };
    case "global":
      return { $case: "global", value: {} };
    case "replicated-job":
      return { $case: "replicatedJob", value: { maxConcurrent: 0, totalCompletions: 1, schedule: undefined } };
    case "global-job":
      return { $case: "globalJob", value: { schedule: undefined } };
    default:
      throw invalid(`Unknown mode: ${name}, only ${SERVICE_MODES.join(", ")} supported`);
  }
}

/** The managers enforce the limit, so a count above it exits with 1 rather than 125. */
export const REPLICAS: Flag = {
  flag: "--replicas <uint>",
  help: "Number of tasks",
  set: (spec, value) => ({ ...spec, mode: withReplicas(spec.mode, parseReplicas(value)) }),
};
