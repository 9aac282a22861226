// Reads the object of an action, so that a run can tell whether it changed after the plan.

import { createHash } from "node:crypto";
import { unlessCode } from "../../../../proto/base/errors.ts";
import type { Node, Service } from "../../../../proto/gen/objects.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { normalizeNode } from "../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../../client/operation.ts";
import type { Target } from "./handler.ts";

/** For an action without a specification to compare. Its plan names what it depends on. */
export function withoutState<A>(_client: OperationClient, action: A): Promise<Target<A>> {
  return Promise.resolve({ action, state: "" });
}

export async function readService<A extends { readonly service: string }>(
  client: OperationClient,
  action: A,
): Promise<Target<A>> {
  const [control, { signal }] = [await client.control(), client];
  const service = await control.getService({ ref: action.service }, { signal });
  return { action: { ...action, service: service.spec?.name ?? service.id }, state: stateOf(service), isPinned: true };
}

export async function readNode<A extends { readonly node: string }>(
  client: OperationClient,
  action: A,
): Promise<Target<A>> {
  const [control, { signal }] = [await client.control(), client];
  const node = await control.getNode({ ref: action.node }, { signal });
  const name = nodeName(normalizeNode(node));
  const named = await control.getNode({ ref: name }, { signal }).catch(unlessCode());
  const isUsable = named?.id === node.id && name !== "self";
  return { action: { ...action, node: isUsable ? name : node.id }, state: stateOf(node), isPinned: true };
}

export async function readStack<A extends { readonly stack: string }>(
  client: OperationClient,
  action: A,
): Promise<Target<A>> {
  const [control, { signal }] = [await client.control(), client];
  const filters = [{ key: "label", values: [`${STACK_LABEL}=${action.stack}`] }];
  const { services } = await collectPages(control.listServices({ filters }, { signal }));
  return { action, state: digestOf(services.flatMap(({ service }) => (service ? [stateOf(service)] : [])).sort()) };
}

export function stateOf({ id, spec }: Service | Node): string {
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
