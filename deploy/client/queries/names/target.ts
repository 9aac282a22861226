// Decides what the name given to `exec`, `cp` or `logs` stands for: a container on the daemon's node, a service or a task.
// Invariant: a name that fits two of them is rejected.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { hasReason, isSwarmError, notFound, preconditionError, rewrap } from "../../../../proto/base/errors.ts";
import { type NormalizedService, type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { TaskState, isServing, wantsToRun } from "../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { ContainerClient } from "../../api/containers.ts";
import { SHORT_ID } from "../../describe/table.ts";
import type { OperationClient } from "../../operation.ts";
import { type NameRequest, ambiguous, matchServices, onlyMatch, serviceChoice } from "./service.ts";

type Container = Awaited<ReturnType<ContainerClient["inspect"]>>;

export type ClusterTarget =
  | { readonly kind: "service"; readonly service: NormalizedService }
  | { readonly kind: "task"; readonly id: string };
export type Target = ClusterTarget | { readonly kind: "container"; readonly container: Container };

export interface TargetRequest extends NameRequest {
  /** A container of this name is meant, whatever else has it. */
  readonly prefersContainer?: boolean | undefined;
}

/** A container must stay usable without a leader, so the cluster gets this long to claim its name. */
const RIVAL_MS = 2_000;
const SERVICE_ID_LABEL = "com.docker.swarm.service.id";

export async function findTarget(client: OperationClient, request: TargetRequest): Promise<Target> {
  const { ref, stack } = request;
  if (stack !== undefined || (await client.isLimitedUser())) return findInCluster(client, request);
  let container: Container;
  try {
    container = await (await client.containers()).inspect(ref);
  } catch (error) {
    if (!isSwarmError(error, "NotFound", "InvalidArgument")) throw error;
    return findInCluster(client, request).catch((failure: unknown) => {
      if (isSwarmError(failure, "NotFound")) throw rewrap(error, `${error.message}\n${failure.message}`);
      if (!isSwarmError(failure, "FailedPrecondition") || hasReason(failure, "other-project")) throw failure;
      throw rewrap(error, `${error.message}\nLooking up services and tasks requires a manager: ${failure.message}`);
    });
  }
  const found = { kind: "container", container } as const;
  const isNamed = container.Name === `/${ref}`;
  if (isNamed ? request.prefersContainer === true : ref.length >= SHORT_ID) return found;
  const choice = ["the container", container.Id.slice(0, SHORT_ID)] as const;
  const matches = await askSoon(client, (soon) => matchServices(soon, request)).catch(async (error: unknown) => {
    client.signal.throwIfAborted();
    if (isNamed || request.prefersContainer === true || !isSwarmError(error, "Unavailable", "DeadlineExceeded"))
      return undefined;
    if ((await request.project?.()) === undefined) return undefined;
    const advice = `try again, or for the container whose ID starts with it, use ${choice[1]}`;
    throw rewrap(error, `"${ref}" may be a service of this project; ${advice}: ${error.message}`);
  });
  if (matches?.[0] !== undefined) {
    // A name such as "db" is the prefix of a container's ID only by chance.
    if (!isNamed) return findInCluster(client, request);
    // With Compose's container_name, a task's container often has the short name of its service.
    if (matches.length === 1 && container.Config.Labels?.[SERVICE_ID_LABEL] === matches[0].service.id) return found;
    throw ambiguous(ref, [choice, ...matches.map((each) => serviceChoice(ref, each))]);
  }
  const task =
    isNamed || matches === undefined ? undefined : await unlessUnanswered(client, (soon) => taskOf(soon, ref));
  if (task !== undefined) throw ambiguous(ref, [choice, ["the task", task.id]]);
  return found;
}

export async function findInCluster(client: OperationClient, request: NameRequest): Promise<ClusterTarget> {
  const match = await onlyMatch(client, request, await matchServices(client, request));
  if (match?.suffix === "") return { kind: "service", service: match.service };
  if (match !== undefined) return taskOf(client, match.service.spec.name + match.suffix);
  return taskOf(client, request.ref).catch((error: unknown) => {
    if (!isSwarmError(error, "NotFound")) throw error;
    throw notFound(`no such service or task: ${request.ref} (a short name needs the project's directory, or -p STACK)`);
  });
}

/** The service's running tasks. The first is the one that stands for it: the lowest slot that serves, if one does. */
export async function runningTasks(
  client: Pick<OperationClient, "control" | "signal">,
  { id, spec: { name } }: NormalizedService,
): Promise<readonly [NormalizedTask, ...NormalizedTask[]]> {
  const filters = [{ key: "service", values: [id] }];
  const { tasks } = await collectPages((await client.control()).listTasks({ filters }, { signal: client.signal }));
  // The managers sort tasks by slot.
  const [first, ...others] = tasks
    .map(normalizeTask)
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && status.state === TaskState.RUNNING)
    .sort((a, b) => Number(isServing(b)) - Number(isServing(a)));
  if (first !== undefined) return [first, ...others];
  throw preconditionError(
    `service ${name} has no running task: see "tsswarm why ${name}", or start a temporary one with "tsswarm service run ${name} COMMAND"`,
  );
}

async function taskOf(client: OperationClient, ref: string): Promise<ClusterTarget & { readonly kind: "task" }> {
  return { kind: "task", id: (await (await client.control()).getTask({ ref }, { signal: client.signal })).id };
}

/** Undefined if the node is no manager, has no leader, or finds nothing. */
function unlessUnanswered<T>(
  client: OperationClient,
  query: (client: OperationClient) => Promise<T>,
): Promise<T | undefined> {
  return askSoon(client, query).catch(() => {
    client.signal.throwIfAborted();
    return undefined;
  });
}

function askSoon<T>(client: OperationClient, query: (client: OperationClient) => Promise<T>): Promise<T> {
  const limit = { clock: client.clock, ms: RIVAL_MS, what: "the managers", parent: client.signal };
  return withDeadline(limit, (signal) => query({ ...client, signal }));
}
