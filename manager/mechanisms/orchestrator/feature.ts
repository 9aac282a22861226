// Registers the passes that create, replace, stop and delete tasks.

import type { PassBasics } from "../registration/feature.ts";
import type { OpenRequests } from "./open-requests.ts";
import type { StagedPasses } from "../registration/stages.ts";
import { AnonymousVolumePass } from "./anonymous-volumes.ts";
import { JobPass } from "./jobs/jobs.ts";
import { GlobalPass } from "./global.ts";
import { ReplicatedPass } from "./replicated.ts";
import { MoveTasksPass } from "./move-tasks.ts";
import { RestartPass } from "./restart.ts";
import { SucceedPass } from "./succeed.ts";
import { EnforcePass } from "./enforce.ts";
import { DrainPass } from "./drain.ts";
import { HandoverPass } from "./handover.ts";
import { RebalancePass } from "./rebalance.ts";
import { PrunePass } from "./prune-nodes.ts";
import { PruneJoinTokensPass } from "./prune-join-tokens.ts";
import { ReapPass } from "./reap.ts";
import type { Operations } from "../../operations/blockers.ts";
import { updates, drains } from "./operations.ts";

interface Deps extends PassBasics {
  /** Without it, a scale-down does not prefer idle tasks. */
  readonly openRequests?: OpenRequests | undefined;
}

export function passes({ draw, newId, openRequests }: Deps): StagedPasses {
  return {
    "service specs": [new AnonymousVolumePass(newId)],
    "new tasks": [new JobPass(newId), new GlobalPass(newId), new ReplicatedPass(newId, openRequests)],
    replacements: [
      // This replaces a placeholder whose task has exited, which the restart pass must not see.
      new MoveTasksPass(newId),
      new RestartPass(newId, draw),
      new SucceedPass(),
      new EnforcePass(newId),
      new DrainPass(newId),
      new HandoverPass(newId),
      new RebalancePass(newId),
    ],
    cleanup: [new PrunePass(), new PruneJoinTokensPass(), new ReapPass()],
  };
}

export const operations: Operations = [updates, drains];
