// Warns of users who wait for an admin's confirmation after a restore or a forced new cluster.

import { asWarning } from "../../../proto/base/warning.ts";
import type { RestoreStatus } from "../../../proto/gen/restore.ts";
import { type Context, inform, warn } from "../context.ts";

export function warnOfUnconfirmedUsers(context: Context, { unconfirmedUsers }: RestoreStatus): void {
  if (unconfirmedUsers.length === 0) return;
  warn(
    context,
    asWarning(
      "user-suspended",
      `WARNING: these users are suspended, because the recovered state may include access that was later revoked: ${unconfirmedUsers.join(", ")}.`,
    ),
  );
  inform(
    context,
    "Review each with 'tsswarm user inspect NAME', and confirm it with 'tsswarm user update --resume NAME'.",
  );
}

export async function warnAfterForcedInit(context: Context): Promise<void> {
  const { signal } = context;
  warnOfUnconfirmedUsers(context, await (await context.control()).getRestore({}, { signal }));
}
