// A deployer's access to running and finished tasks: exec, cp, port-forward, logs and capsules.

import type { CapsulesMessage, CapsulesRequest } from "../../../proto/gen/control.ts";
import { Mount_Type, NodeRole } from "../../../proto/gen/specs.ts";
import { CopyOpen_Action, type StreamOpen } from "../../../proto/gen/streams.ts";
import { type NormalizedServiceSpec, type NormalizedTask, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { USERNS_PRIVATE } from "../../../proto/model/task/userns.ts";
import { ownsStack, requireStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { type CapsulesDeps, capsules } from "../../features/streams/capsules.ts";
import type { LogAccess } from "../../features/streams/log-selection.ts";
import { liveServiceNamed, serviceLabelsOf } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { checkTaskAccess } from "./changes.ts";
import { type Review, currentUser, stackOf } from "./review.ts";

/** A command gets everything that the task has, so the task must be one that the user could have started. */
export function checkExec(review: Review, task: NormalizedTask, { kind }: StreamOpen): void {
  const { user, view } = review;
  const labels = serviceLabelsOf(view, task);
  requireStack(user, stackOf({ labels }));
  checkTaskAccess(review, { ...normalizeServiceSpec(undefined), name: task.serviceName, labels, task: task.spec });
  if (kind?.$case === "exec" && kind.value.privileged) review.adminOnly("--privileged");
  if (kind?.$case === "copy" && kind.value.action === CopyOpen_Action.WRITE) checkTmpfs(review, task);
  const node = view.nodes.get(task.nodeId);
  if (user.spec.limits.excludeManagers && node?.spec.role === NodeRole.MANAGER)
    review.reject("it runs on a manager, and the user is excluded from managers");
  review.finish(`enter task ${taskName(task)}`);
}

/** The job of a `service run --at` names no volume, so its own review would not cover the data that it gets. */
export function checkEarlierData(review: Review, spec: NormalizedServiceSpec): void {
  const { container } = spec.task;
  // The job gets a user namespace if the user needs one.
  const usernsMode = container.usernsMode || USERNS_PRIVATE;
  checkTaskAccess(review, { ...spec, task: { ...spec.task, container: { ...container, usernsMode } } });
  review.finish(`read the earlier data of service ${spec.name}`);
}

/**
 * The kernel charges a file in a tmpfs to its writer, which for `cp` is the daemon and not the task. So `cp` could get
 * around the memory limit, unless all the task's tmpfs mounts fit within it.
 */
function checkTmpfs(review: Review, { spec: { container, limits } }: NormalizedTask): void {
  if (review.user.spec.limits.memoryBytes === undefined) return;
  let bytes = container.shmBytes;
  for (const { tmpfsOptions, tmpfsSizeBytes, type } of container.mounts) {
    const isSized = tmpfsSizeBytes > 0 && !tmpfsOptions.some((option) => /^(size|nr_blocks)=/.test(option));
    if (type === Mount_Type.TMPFS) bytes += isSized ? tmpfsSizeBytes : Infinity;
  }
  if (bytes > limits.memoryBytes)
    review.reject(
      'its tmpfs mounts can hold more than its memory limit: give them a smaller size, or copy with "exec -i"',
    );
}

export function logAccess(view: ReadTx, user: NormalizedUser): LogAccess {
  const owns = (stack: string | undefined): boolean => ownsStack(currentUser(view, user), stack);
  const allows = (task: NormalizedTask): boolean => owns(stackOf({ labels: serviceLabelsOf(view, task) }));
  return {
    require: (labels) => requireStack(user, stackOf({ labels })),
    allows,
    // Redis lists tasks by service name, which another stack may have had before.
    allowsListed: ({ id, stack }) => {
      const task = view.tasks.get(id);
      return task === undefined ? owns(stack) : allows(task);
    },
  };
}

/** `deps.store` has only what the user sees, and `view` the whole state. */
export async function* ownCapsules(
  { deps, user, view }: { readonly deps: CapsulesDeps; readonly view: ReadTx; readonly user: NormalizedUser },
  request: CapsulesRequest,
  context: CallContext,
): AsyncGenerator<CapsulesMessage> {
  const seen = deps.store.view();
  const named = seen.services.get(request.service) ?? liveServiceNamed(seen, request.service);
  if (named !== undefined) requireStack(user, stackOf(named.spec));
  for await (const message of capsules(deps, request, context)) {
    const own = message.capsules.filter(({ capsule }) => {
      const service = view.services.get(capsule?.serviceId ?? "");
      return ownsStack(user, service === undefined ? capsule?.stack : stackOf(service.spec));
    });
    yield { ...message, capsules: own };
  }
}
