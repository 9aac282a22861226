// Maps an action to the client's operations, and their progress to text. They get the user's client, and no files or
// variables of this host.

import { systemClock } from "../../../../proto/base/clock.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { withBackupAges } from "../../../../proto/model/volume/backup-age.ts";
import type { OnProgress, OperationClient } from "../../../client/operation.ts";
import { type DrainProgress, drainLines, drainNodes, planDrain } from "../../../client/operations/node/drain.ts";
import { updateNode } from "../../../client/operations/node/update.ts";
import type { ServiceProgress } from "../../../client/operations/service/change.ts";
import { steerUpdate } from "../../../client/operations/service/control.ts";
import type { ImageKept } from "../../../client/operations/service/images.ts";
import { type TaskPlan, withNodeNames } from "../../../client/operations/service/plan.ts";
import { progressLines } from "../../../client/operations/service/progress/lines.ts";
import { planRollbackService, rollbackService } from "../../../client/operations/service/rollback.ts";
import { planUpdateService, updateService } from "../../../client/operations/service/update.ts";
import { deployStack, planStack } from "../../../client/operations/stack/deploy.ts";
import { progressLines as stackLines } from "../../../client/operations/stack/report.ts";
import type { StackEvent } from "../../../client/operations/stack/wait.ts";
import { moveReporter } from "../../../client/operations/volume/move-text.ts";
import type { Action, DeployAction, NodeAction, ServiceAction } from "../../api/actions.ts";
import type { StreamContext } from "../handlers.ts";
import { variablesIn } from "./parse.ts";
import { updateOf } from "./update.ts";

/** `env` locates the user's own registry credentials. */
export type Caller = Pick<StreamContext, "client" | "env" | "signal">;

export interface Output {
  readonly print: (text: string) => void;
  /** Receives the current status, which may repeat lines of the previous one. */
  readonly status?: (lines: readonly string[]) => void;
  /** The operation continues, but will not do all that was requested. */
  readonly fail?: () => void;
}

export type Planned = TaskPlan | Awaited<ReturnType<typeof planStack>>;

interface Operation {
  readonly plan?: (client: OperationClient) => Promise<Planned>;
  readonly run: (client: OperationClient) => Promise<unknown>;
}

export function operationClient({ client, signal }: Omit<Caller, "env">): OperationClient {
  return { ...client, signal, clock: systemClock, now: () => systemClock.now() };
}

export function operationOf(action: Action, env: Caller["env"], output: Output): Operation {
  if ("service" in action) return serviceOperation(action, env, output);
  return "node" in action ? nodeOperation(action, output) : stackOperation(action, env, output);
}

function serviceOperation(action: ServiceAction, credentialEnv: Caller["env"], output: Output): Operation {
  const { kind, service: ref } = action;
  const show: OnProgress<ServiceProgress> = (event) => {
    if (event.kind === "warning") output.print(event.message);
    else if (event.kind === "image-kept") output.fail?.();
    else if (event.kind === "accepted") output.print(ref);
    else output.status?.(progressLines(event));
  };
  if (kind === "promote" || kind === "pause" || kind === "resume")
    return { run: (client) => steerUpdate(client, { ref, action: kind }, show) };
  if (kind === "rollback") {
    const request = { ref, revision: action.revision };
    return {
      plan: (client) => planRollbackService(client, request),
      run: (client) => rollbackService(client, request, show),
    };
  }
  const request = { ...updateOf(action, output.print), ref, credentialEnv };
  return {
    plan: (client) => planUpdateService(client, request, show),
    run: (client) => updateService(client, request, show),
  };
}

function nodeOperation({ kind, node: ref }: NodeAction, output: Output): Operation {
  const showMoves = moveReporter((lines) => output.status?.(lines));
  const show: OnProgress<DrainProgress> = (event) => {
    if (event.kind === "warning") output.print(event.message);
    else if (event.kind === "accepted") output.print(ref);
    else if (event.kind === "moves") showMoves(event.moves, systemClock.now());
    else output.status?.(drainLines(event));
  };
  if (kind === "activate") {
    const request = { ref, availability: NodeSpec_Availability.ACTIVE };
    return { run: (client) => updateNode(client, request, show).then(() => output.print(ref)) };
  }
  return {
    plan: async (client) => withNodeNames(client, await planDrain(client, { refs: [ref] })),
    run: (client) => drainNodes(client, { refs: [ref], wait: true }, show),
  };
}

function stackOperation(action: DeployAction, credentialEnv: Caller["env"], output: Output): Operation {
  const variables = Object.fromEntries(variablesIn(action.variables));
  const request = { name: action.stack, text: action.file, prune: action.prune, variables, credentialEnv };
  const show: OnProgress<StackEvent | ImageKept> = (event) => {
    if (event.kind === "warning") output.print(event.message);
    else if (event.kind === "image-kept") output.fail?.();
    else for (const line of stackLines(event)) output.print(withBackupAges(line, systemClock.now()));
  };
  return { plan: (client) => planStack(client, request, show), run: (client) => deployStack(client, request, show) };
}
