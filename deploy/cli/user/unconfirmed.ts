// Warns of users who wait for an admin's confirmation after a restore or a forced new cluster.

import type { RestoreStatus } from "../../../proto/gen/restore.ts";
import { USERS } from "../../../proto/model/features.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { type Context, warn } from "../context.ts";

export function warnOfUnconfirmedUsers(context: Context, { unconfirmedUsers }: RestoreStatus): void {
  if (unconfirmedUsers.length === 0) return;
  warn(
    context,
    `WARNING: these users are suspended, because the recovered state may include access that was later revoked: ${unconfirmedUsers.join(", ")}.`,
  );
  warn(
    context,
    "Review each with 'tsswarm user inspect NAME', and confirm it with 'tsswarm user update --resume NAME'.",
  );
}

/** An older daemon has no users. */
export async function warnAfterForcedInit(context: Context): Promise<void> {
  const { signal } = context;
  const { version } = await (await context.local()).version({}, { signal });
  if (levelOfVersion(version) < USERS.level) return;
  warnOfUnconfirmedUsers(context, await (await context.control()).getRestore({}, { signal }));
}
