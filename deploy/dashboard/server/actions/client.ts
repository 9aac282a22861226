// The client of an action's operation. Its calls must apply to the specification that was planned, and they show
// whether the change was stored.

import { systemClock } from "../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { ControlService } from "../../../../proto/gen/control.ts";
import type { Node, Service } from "../../../../proto/gen/objects.ts";
import type { DaemonClient } from "../../../client/client.ts";
import type { OperationClient } from "../../../client/operation.ts";
import type { Caller, Rpc } from "./handler.ts";
import { stateOf } from "./target.ts";

/** "begun" means that something has changed, but the managers cannot finish the action without further calls. */
export type Stage = "unsent" | "sent" | "begun" | "accepted";

export function operationClient({ client, signal }: Omit<Caller, "env">): OperationClient {
  return { ...client, signal, clock: systemClock, now: () => systemClock.now() };
}

interface WriteRequest {
  readonly dryRun?: boolean;
  readonly itemIds?: readonly string[];
}

interface Watch {
  /** The planned state of a service or node. */
  readonly pinned: string | undefined;
  readonly writes: readonly Rpc[];
  readonly onStage: (stage: Stage) => void;
}

/**
 * An update names the version that its operation last read, so rejecting a read of another specification also rejects
 * a change that races with the write.
 */
export function watchedClient(client: DaemonClient, { onStage, pinned, writes }: Watch): DaemonClient {
  let isAccepted = false;
  let hasBegun = false;
  const reach = (stage: Stage): void => {
    hasBegun ||= stage === "begun";
    if (!isAccepted) onStage(hasBegun && stage === "sent" ? "begun" : stage);
    isAccepted ||= stage === "accepted";
  };
  const checked = <T extends Service | Node>(object: T): T => {
    if (isAccepted || pinned === undefined || stateOf(object) === pinned) return object;
    throw new SwarmError("OutOfSequence", "it was changed by someone else in the meantime: review the plan again");
  };
  const watched: DaemonClient["control"] = async () => {
    const control = await client.control();
    const wrapped = writes.map((name) => {
      const send = (call: unknown[]): unknown => {
        reach("sent");
        return Reflect.apply(control[name], control, call);
      };
      async function unary(...call: unknown[]): Promise<unknown> {
        if (isCheck(call[0] as WriteRequest)) return Reflect.apply(control[name], control, call);
        const response = await send(call);
        reach("accepted");
        return response;
      }
      async function* stream(...call: unknown[]): AsyncGenerator {
        yield* send(call) as AsyncIterable<unknown>;
        reach("accepted");
      }
      return [name, ControlService[name].responseStream ? stream : unary] as const;
    });
    return {
      ...control,
      // The volumes of a stack are restored before its deploy is sent.
      async restoreTrash(request, options) {
        if (request.beginsStack === true) reach("sent");
        const response = await control.restoreTrash(request, options);
        if (request.beginsStack === true && response.restores.length > 0) reach("begun");
        return response;
      },
      ...Object.fromEntries(wrapped),
      // A deploy may start with dry runs, which change nothing.
      async *deployStack(requests, options) {
        const messages = await Array.fromAsync(requests);
        const isWrite = messages[0]?.options?.dryRun !== true;
        if (isWrite) reach("sent");
        yield* control.deployStack(ReadableStream.from(messages), options);
        if (isWrite) reach("accepted");
      },
      getService: async (...call) => checked(await control.getService(...call)),
      getNode: async (...call) => checked(await control.getNode(...call)),
    };
  };
  return { ...client, control: watched };
}

/** A purge starts with a call without items, which only checks the user's role. */
function isCheck({ dryRun, itemIds }: WriteRequest): boolean {
  return dryRun === true || itemIds?.length === 0;
}
