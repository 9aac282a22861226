// Finds the caller's role, so that a command can skip lookups that it does not permit. The daemon enforces the role.

import { UserRole } from "../../../../proto/gen/users.ts";
import { isFromDaemon } from "../../errors.ts";
import type { Transports } from "../transports.ts";

export async function isLimitedUser({ control, signal }: Transports): Promise<boolean> {
  try {
    return (await (await control()).getCurrentUser({}, { signal })).spec?.role !== UserRole.ADMIN;
  } catch (error) {
    // The --tlsverify port has no users, and needs neither a manager nor a leader.
    if (isFromDaemon(error)) return false;
    throw error;
  }
}
