// Looks up the calls of each action in the managers' permission table.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { reasonFields } from "../../../../proto/base/reason.ts";
import { requirePermission } from "../../../../proto/model/users/calls.ts";
import { CONTROL_PERMISSIONS } from "../../../../proto/model/users/control-permissions.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { PermissionViews, Permissions } from "../../api/permissions.ts";
import type { Rpc } from "../actions/handler.ts";
import { HANDLERS } from "../actions/handlers.ts";
import { currentUser } from "../cluster/identity.ts";
import type { ViewHandlers } from "../handlers.ts";

const NEEDS = [
  ...Object.entries(HANDLERS).map(([kind, { writes }]) => [kind, writes] as const),
  ...(["exec", "logs", "networkDoctor", "whatIf"] as const).map((call) => [call, [call]] as const),
];

export const PERMISSION_VIEWS: ViewHandlers<PermissionViews> = {
  permissions: {
    // A change of permissions reloads every view.
    dependsOn: () => [],
    load: async ({ control, signal }) => permissionsOf(await currentUser(control, signal)),
  },
};

function permissionsOf(user: NormalizedUser | undefined): Permissions {
  if (user === undefined || ownsStack(user, undefined)) return { denied: {} };
  const reasons = NEEDS.map(([need, calls]) => [need, denialOf(user, calls)] as const);
  return { denied: Object.fromEntries(reasons.filter(([, reason]) => reason !== undefined)), stacks: user.spec.stacks };
}

function denialOf(user: NormalizedUser, calls: readonly Rpc[]): string | undefined {
  try {
    for (const call of calls) requirePermission(user, CONTROL_PERMISSIONS[call]);
    return undefined;
  } catch (error) {
    const fields = isSwarmError(error) ? reasonFields(error.reason, "role-required") : undefined;
    if (fields === undefined) throw error;
    return `This requires the ${fields.required} role, and you are a ${fields.role}.`;
  }
}
