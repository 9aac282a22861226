// Sends a stack to the leader in several small messages, because as few as five configs can exceed the message limit.

import { unavailable } from "../base/errors.ts";
import { NetworkSpec } from "../gen/specs.ts";
import { DeployOptions, DeployStackRequest, StackFile, StackService, StackSpec } from "../gen/stacks.ts";
import { checkStackSize } from "../model/service/stack-size.ts";
import { batchesOf } from "./pages.ts";

// eslint-disable-next-line @typescript-eslint/require-await -- all of it is at hand
export async function* stackMessages(
  stack: StackSpec,
  options: Partial<DeployOptions>,
): AsyncGenerator<DeployStackRequest> {
  const message = (part: Partial<StackSpec>): DeployStackRequest => ({
    options: undefined,
    part: { ...StackSpec.create(), ...part },
  });
  yield { options: DeployOptions.create({ ...options, stack: stack.name }), part: undefined };
  if (stack.isProtected === true) yield message({ isProtected: true });
  for (const networks of batchesOf(stack.networks, NetworkSpec)) yield message({ networks });
  for (const secrets of batchesOf(stack.secrets, StackFile)) yield message({ secrets });
  for (const configs of batchesOf(stack.configs, StackFile)) yield message({ configs });
  for (const services of batchesOf(stack.services, StackService)) yield message({ services });
}

/** Throws InvalidArgument if the stack exceeds the limits. */
export async function receiveStack(
  requests: AsyncIterable<DeployStackRequest>,
): Promise<{ readonly options: DeployOptions; readonly stack: StackSpec }> {
  const parts: StackSpec[] = [];
  let options: DeployOptions | undefined;
  let [objects, bytes] = [0, 0];
  for await (const request of requests) {
    options ??= request.options;
    const { part = StackSpec.create() } = request;
    objects += part.networks.length + part.secrets.length + part.configs.length + part.services.length;
    bytes +=
      DeployStackRequest.encode(request).finish().length - (parts.length === 0 ? (options?.source?.length ?? 0) : 0);
    checkStackSize({ objects: Math.max(objects, parts.length - 1), bytes });
    parts.push(part);
  }
  // The first message went to a manager that has since lost leadership.
  if (options === undefined) throw unavailable("the stack upload was incomplete; try again");
  const stack = {
    name: options.stack,
    networks: parts.flatMap(({ networks }) => networks),
    secrets: parts.flatMap(({ secrets }) => secrets),
    configs: parts.flatMap(({ configs }) => configs),
    services: parts.flatMap(({ services }) => services),
    ...(parts.some(({ isProtected }) => isProtected === true) && { isProtected: true }),
  };
  return { options, stack };
}
