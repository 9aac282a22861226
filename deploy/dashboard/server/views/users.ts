// Serves the views of users. They make no call that the role lacks, because each denial goes to the audit log.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { capitalize } from "../../../../proto/base/text.ts";
import { UserRole } from "../../../../proto/gen/users.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { requirePermission } from "../../../../proto/model/users/calls.ts";
import { CONTROL_PERMISSIONS } from "../../../../proto/model/users/control-permissions.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import { type NormalizedUser, SELF, normalizeUser, userStatus } from "../../../../proto/model/users/user.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { UserRow, UserViews } from "../../api/users.ts";
import { currentUser } from "../cluster/identity.ts";
import type { ViewContext, ViewHandlers } from "../handlers.ts";
import { quotaRows, settingsOf } from "./users/settings.ts";

/** Users are not in the snapshot. */
const POLLED = { everyMs: 2_000, dependsOn: () => [] };

interface Found {
  readonly user: NormalizedUser;
  readonly isSelf: boolean;
}

export const USER_VIEWS: ViewHandlers<UserViews> = {
  users: {
    ...POLLED,
    load: async ({ control, nowMs, signal }) => {
      const self = await currentUser(control, signal);
      const isComplete = self === undefined || self.spec.role === UserRole.ADMIN;
      const users = isComplete ? (await collectPages(control.listUsers({}, { signal }))).users : [self];
      const rows = users.map(normalizeUser).map((user) => userRow({ user, isSelf: user.id === self?.id }, nowMs));
      return { rows, isComplete };
    },
  },
  user: {
    ...POLLED,
    load: async (context, { name = "" }) => {
      const found = await findUser(context, name);
      const { meta, spec, suspended, unconfirmed } = found.user;
      const stacks = [...context.snapshot.services.values()].flatMap((each) => each.spec.labels[STACK_LABEL] ?? []);
      return {
        ...userRow(found, context.nowMs),
        settings: settingsOf(spec),
        version: String(meta.version),
        isSuspended: suspended,
        isUnconfirmed: unconfirmed,
        createdAtMs: meta.createdAtMs,
        deployed: [...new Set(stacks)].filter((stack) => ownsStack(found.user, stack)).sort(),
      };
    },
  },
  quotas: {
    // A load may read the backup destinations.
    throttleMs: 30_000,
    everyMs: 60_000,
    load: async (context, { name = "" }) => {
      const { control, signal } = context;
      const { isSelf, user } = await findUser(context, name);
      const use = await control.getQuotaUse({ ref: isSelf ? SELF : user.id }, { signal }).catch((error: unknown) => {
        // With a suspended user or a destination that hangs, the limits are shown alone.
        if (isSwarmError(error, "FailedPrecondition", "DeadlineExceeded")) return undefined;
        throw error;
      });
      return quotaRows(user.spec.limits, use);
    },
  },
};

async function findUser({ control, signal }: ViewContext, ref: string): Promise<Found> {
  const self = await currentUser(control, signal);
  if (self !== undefined && [SELF, self.id, self.spec.name].includes(ref)) return { user: self, isSelf: true };
  if (self !== undefined) requirePermission(self, CONTROL_PERMISSIONS.getUser);
  return { user: normalizeUser(await control.getUser({ ref }, { signal })), isSelf: false };
}

function userRow({ isSelf, user }: Found, nowMs: number): UserRow {
  const status = userStatus(user, nowMs);
  const label = status === "expired" && user.credentials.length === 0 ? "No context file" : capitalize(status);
  return {
    name: user.spec.name,
    isSelf,
    status: { tone: status === "active" ? "ok" : "warning", label },
    expiresAtMs: user.credentials[0]?.expiresAtMs ?? 0,
    settings: settingsOf({ ...user.spec, allow: [] }),
  };
}
