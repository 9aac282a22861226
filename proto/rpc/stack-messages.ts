// A stack on its way to the leader, in messages that each stay small: five configs are more than one message holds.

import { SwarmError } from "../base/errors.ts";
import { NetworkSpec } from "../gen/specs.ts";
import { DeployOptions, DeployStackRequest, StackFile, StackService, StackSpec } from "../gen/stacks.ts";
import { portionsOf } from "./pages.ts";

/** Of one stack: services, networks, secrets and configs together. */
const OBJECTS_MAX = 2_000;
const MIB_MAX = 64;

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
  for (const networks of portionsOf(stack.networks, NetworkSpec)) yield message({ networks });
  for (const secrets of portionsOf(stack.secrets, StackFile)) yield message({ secrets });
  for (const configs of portionsOf(stack.configs, StackFile)) yield message({ configs });
  for (const services of portionsOf(stack.services, StackService)) yield message({ services });
}

/** Throws InvalidArgument for a stack beyond the bounds. */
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
    bytes += DeployStackRequest.encode(request).finish().length;
    if (objects > OBJECTS_MAX || parts.length > OBJECTS_MAX || bytes > MIB_MAX * 1_048_576)
      throw new SwarmError(
        "InvalidArgument",
        `a stack has at most ${OBJECTS_MAX} services, networks, secrets and configs, of ${MIB_MAX} MiB in all: split it`,
      );
    parts.push(part);
  }
  // Its beginning went to a manager that has stopped leading since.
  if (options === undefined) throw new SwarmError("Unavailable", "the stack did not arrive whole; try again");
  const stack = {
    name: options.stack,
    networks: parts.flatMap(({ networks }) => networks),
    secrets: parts.flatMap(({ secrets }) => secrets),
    configs: parts.flatMap(({ configs }) => configs),
    services: parts.flatMap(({ services }) => services),
  };
  return { options, stack };
}
