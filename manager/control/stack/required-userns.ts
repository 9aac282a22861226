// Keeps the user namespace that a deployer's requirement gave a service, when an admin deploys the same file. Otherwise
// their deploys would take turns at removing and adding it, and each would replace every task.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { USERNS_PRIVATE, usernsConflicts } from "../../../proto/model/task/userns.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { Draft } from "./draft.ts";

export function withRequiredUserns(
  { real, stack }: Pick<Draft, "real" | "stack">,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  const { container } = spec.task;
  const isOmitted = before?.task.container.usernsMode === USERNS_PRIVATE && container.usernsMode === "";
  if (!isOmitted || usernsConflicts(container).length > 0) return spec;
  if (!real.users.all().some((user) => user.spec.limits.requireUserns && ownsStack(user, stack))) return spec;
  return { ...spec, task: { ...spec.task, container: { ...container, usernsMode: USERNS_PRIVATE } } };
}
