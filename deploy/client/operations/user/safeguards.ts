// The safe defaults of a change to a user: a new deployer gets user namespaces, and grants that amount to root need consent.

import { shortList } from "../../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { UserRole } from "../../../../proto/gen/users.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { normalizeNode } from "../../../../proto/model/objects.ts";
import { normalizeGrant } from "../../../../proto/model/users/normalize-grant.ts";
import { rootGrants } from "../../../../proto/model/users/root-grants.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../operation.ts";
import { type UserChange, changedSpec } from "./spec.ts";

type Spec = NormalizedUser["spec"];

export interface Consent {
  /** Rejects unless the admin agrees. */
  readonly confirm: (question: string) => Promise<void>;
}

export interface UserPlan {
  readonly spec: Spec;
  readonly warnings: readonly WarningText[];
  /** Set if the change makes a deployer root on the nodes. */
  readonly question: string | undefined;
}

/** For a new user, `before` is `emptySpec`. */
export async function planUser(client: OperationClient, before: Spec, change: UserChange): Promise<UserPlan> {
  const spec = changedSpec(before, change);
  const question = rootQuestion(before, spec);
  const isNewDeployer = spec.role === UserRole.DEPLOYER && before.role !== UserRole.DEPLOYER;
  if (!isNewDeployer || change.requireUserns !== undefined) return { spec, warnings: [], question };
  const { nodes } = await collectPages((await client.control()).listNodes({ filters: [] }, { signal: client.signal }));
  // The requirement would keep the deployer's tasks off such a node, even if it has their data.
  const lacking = nodes.map(normalizeNode).filter(({ description }) => description.userNamespaces === false);
  if (lacking.length === 0)
    return { spec: { ...spec, limits: { ...spec.limits, requireUserns: true } }, warnings: [], question };
  const text = `The tasks of ${spec.name} run without user namespaces, which ${shortList(lacking.map(nodeName), 5)} cannot provide. \`tsswarm doctor\` there says why. To use only the other nodes, run \`tsswarm user update --require-userns ${spec.name}\`.`;
  return { spec, warnings: [asWarning("userns-unsupported", text)], question };
}

function rootQuestion(before: Spec, { allow, name }: Spec): string | undefined {
  const had = rootGrants(before.allow);
  const added = [...rootGrants(allow.map(normalizeGrant))].filter(([grant]) => !had.has(grant));
  if (added.length === 0) return undefined;
  const lines = added.map(([grant, reason]) => `  ${grant}: ${reason}`);
  return [`These grants amount to root on the nodes, and so give ${name} the whole cluster:`, ...lines].join("\n");
}
