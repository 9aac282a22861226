// What the signed-in user may do, so that the page can disable the rest. The daemon still checks every call.

import type { Action } from "./actions.ts";
import type { NoParams, View } from "./common.ts";

export type Need = Action["kind"] | "exec" | "logs" | "networkDoctor" | "whatIf";

export interface Permissions {
  /** The reason for each need that the role lacks. */
  readonly denied: Readonly<Partial<Record<Need, string>>>;
  /** The names and patterns of the user's stacks. Absent for a user who may manage everything. */
  readonly stacks?: readonly string[];
}

export interface PermissionViews {
  readonly permissions: View<NoParams, Permissions>;
}
