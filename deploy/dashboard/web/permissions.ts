// The user's permissions, shared by all components. While they are unknown, nothing is disabled.

import { useLayoutEffect } from "preact/hooks";
import { matchesStack } from "../../../proto/model/users/stacks.ts";
import type { Need, Permissions } from "../api/permissions.ts";
import { useView } from "./connection/calls.ts";
import { useStore, userStore } from "./store.ts";

const permissions = userStore<Permissions>({ denied: {} });

/** Called once, by the frame around all pages. */
export function useFollowPermissions(): void {
  const { value } = useView("permissions", {}, { isLive: true });
  useLayoutEffect(() => value && permissions.set(value), [value]);
}

/** Returns undefined unless the user manages only some stacks. */
export function useOwnsStack(): ((stack: string) => boolean) | undefined {
  const { stacks = [] } = useStore(permissions);
  return stacks.length === 0 ? undefined : (stack) => matchesStack(stacks, stack);
}

/** Returns why the user may not do this. `stack` is empty for an object outside any stack. */
export function useDenial(need: Need, stack?: string): string | undefined {
  const { denied, stacks } = useStore(permissions);
  if (need in denied || stacks === undefined || stack === undefined) return denied[need];
  if (stack === "") return "This is not part of a stack, so it requires the admin role.";
  return matchesStack(stacks, stack) ? undefined : `You have no access to stack ${stack}. An admin can grant it.`;
}
