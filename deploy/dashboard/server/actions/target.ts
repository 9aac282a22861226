// Reads the object of an action, and watches the calls of its operation: they must apply to the specification that was
// planned, and they show whether the change was stored.

import { createHash } from "node:crypto";
import { SwarmError, unlessCode } from "../../../../proto/base/errors.ts";
import type { Node, Service } from "../../../../proto/gen/objects.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { normalizeNode } from "../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { DaemonClient } from "../../../client/client.ts";
import type { Action } from "../../api/actions.ts";
import type { Caller } from "./operations.ts";

export interface Target {
  /** The action, with the object's name in place of its ID if the name is unambiguous. */
  readonly action: Action;
  /** Changes with the object's specification, but not with its status. */
  readonly state: string;
}

export type Stage = "unsent" | "sent" | "accepted";

export async function readTarget({ client, signal }: Caller, action: Action): Promise<Target> {
  const control = await client.control();
  if ("service" in action) {
    const service = await control.getService({ ref: action.service }, { signal });
    return { action: { ...action, service: service.spec?.name ?? service.id }, state: stateOf(service) };
  }
  if ("node" in action) {
    const node = await control.getNode({ ref: action.node }, { signal });
    const name = nodeName(normalizeNode(node));
    const named = await control.getNode({ ref: name }, { signal }).catch(unlessCode());
    const isUsable = named?.id === node.id && name !== "self";
    return { action: { ...action, node: isUsable ? name : node.id }, state: stateOf(node) };
  }
  const filters = [{ key: "label", values: [`${STACK_LABEL}=${action.stack}`] }];
  const { services } = await collectPages(control.listServices({ filters }, { signal }));
  return { action, state: digestOf(services.flatMap(({ service }) => (service ? [stateOf(service)] : [])).sort()) };
}

/**
 * An update names the version that its operation last read, so rejecting a read of another specification also rejects
 * a change that races with the write.
 */
export function watchedClient(client: DaemonClient, state: string, onStage: (stage: Stage) => void): DaemonClient {
  let isAccepted = false;
  const accept = (): void => {
    isAccepted = true;
    onStage("accepted");
  };
  const checked = <T extends Service | Node>(object: T): T => {
    if (isAccepted || stateOf(object) === state) return object;
    throw new SwarmError("OutOfSequence", "it was changed by someone else in the meantime: review the plan again");
  };
  const write = async <T>(call: () => Promise<T>): Promise<T> => {
    onStage("sent");
    const response = await call();
    accept();
    return response;
  };
  const watched: DaemonClient["control"] = async () => {
    const control = await client.control();
    return {
      ...control,
      getService: async (...call) => checked(await control.getService(...call)),
      getNode: async (...call) => checked(await control.getNode(...call)),
      updateService: (...call) => write(() => control.updateService(...call)),
      steerUpdate: (...call) => write(() => control.steerUpdate(...call)),
      updateNode: (...call) => write(() => control.updateNode(...call)),
      async *deployStack(...call) {
        onStage("sent");
        yield* control.deployStack(...call);
        accept();
      },
    };
  };
  return { ...client, control: watched };
}

function stateOf({ id, spec }: Service | Node): string {
  return digestOf([id, spec]);
}

/** Ignores the order of keys, which protobuf maps do not preserve. */
export function digestOf(value: unknown): string {
  const json = JSON.stringify(value, (_key, each: unknown) =>
    typeof each === "object" && each !== null && !Array.isArray(each)
      ? Object.fromEntries(Object.entries(each).sort(([a], [b]) => (a < b ? -1 : 1)))
      : each,
  );
  return createHash("sha256").update(json).digest("base64url");
}
