// Registers the calls that stream changes and logs, or enter a task.

import { type ExecDeps, exec } from "./exec.ts";
import { type LogsDeps, logs } from "./logs.ts";
import { type CapsulesDeps, capsules } from "./capsules.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { watch } from "./watch.ts";
import { dialNode } from "./dial-node.ts";
import { portForward, copyFiles } from "./copy-forward.ts";

export function handlers(deps: ExecDeps & LogsDeps & CapsulesDeps): FeatureHandlers {
  return {
    watch: (request, context) => watch(deps, request, context),
    logs: (request, context) => logs(deps, request, context),
    capsules: (request, context) => capsules(deps, request, context),
    dialNode: (requests, context) => dialNode(deps, requests, context),
    exec: (requests, context) => exec(deps, requests, context),
    portForward: (requests, context) => portForward(deps, requests, context),
    copyFiles: (requests, context) => copyFiles(deps, requests, context),
  };
}
