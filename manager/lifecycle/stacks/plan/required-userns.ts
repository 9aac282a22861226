// Keeps the user namespace that a deployer's requirement gave a service, when an admin deploys the same file. Otherwise
// their deploys would take turns at removing and adding it, and each would replace every task. Any other deploy that
// omits a service's user namespace asks first.

import { type WarningText, asWarning, labeled } from "../../../../proto/base/warning.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { USERNS_PRIVATE, usernsConflicts } from "../../../../proto/model/task/userns.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { resolveReferences } from "../../services/references.ts";
import type { Draft } from "./draft.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";

export function withRequiredUserns(
  { real, stack }: Pick<Draft, "real" | "stack">,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  const { container } = spec.task;
  if (!isOmitted({ before, spec }) || usernsConflicts(container).length > 0) return spec;
  if (!real.users.all().some((user) => user.spec.limits.requireUserns && ownsStack(user, stack))) return spec;
  return withPrivateUserns(spec);
}

/**
 * Adds the user namespace that the deployer must use to a service that the deploy changes. This happens here because
 * only the plan knows which services change. An unchanged one, such as a database, keeps running without it.
 */
export function withAddedUserns(
  draft: Draft,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec,
): NormalizedServiceSpec {
  if (spec.task.container.usernsMode !== "") return spec;
  if (draft.needsUserns?.({ before, after: resolveReferences(draft.view, spec) }) !== true) return spec;
  draft.warnings.push(labeled(USERNS_ADDED, `service ${spec.name}`));
  return withPrivateUserns(spec);
}

export const USERNS_ADDED: WarningText = asWarning(
  "deployer-confined",
  "the user's tasks must run in user namespaces, so its tasks are replaced with --userns private",
);

function withPrivateUserns(spec: NormalizedServiceSpec): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, usernsMode: USERNS_PRIVATE } } };
}

/**
 * Returns one line for each service that would lose its user namespace. The user may not expect that, because the mode
 * can come from a flag or a former deployer, and need never have been in the file.
 */
export function usernsLossesOfDeploy(
  { planned, view }: Readonly<Record<"planned" | "view", ReadTx>>,
  stack: string,
): readonly string[] {
  return deployedServices(planned)
    .filter(({ id, spec }) => belongsTo(spec, stack) && isOmitted({ before: view.services.get(id)?.spec, spec }))
    .map(({ spec }) => `service ${spec.name} loses its user namespace, unless the file has userns_mode: private`)
    .sort();
}

function isOmitted({
  before,
  spec,
}: {
  readonly before: NormalizedServiceSpec | undefined;
  readonly spec: NormalizedServiceSpec;
}): boolean {
  return before?.task.container.usernsMode === USERNS_PRIVATE && spec.task.container.usernsMode === "";
}
