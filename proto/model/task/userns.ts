// The values of `--userns`, and the settings that cannot work in a user namespace. Managers check them for services that
// ask for one, and nodes for containers that get one by default.

import { plural } from "../../base/text.ts";
import { type ContainerSpec, NamespaceMode } from "../../gen/specs.ts";

export const USERNS_PRIVATE = "private";
export const USERNS_HOST = "host";

/** The empty mode is the node's default. */
export const USERNS_MODES: readonly string[] = ["", USERNS_PRIVATE, USERNS_HOST];

/** The flags of the spec that need the host's user namespace. */
export function usernsConflicts({ ipcMode, pidMode, privileged }: ContainerSpec): readonly string[] {
  return [
    ...(privileged ? ["--privileged"] : []),
    ...(pidMode === NamespaceMode.HOST ? ["--pid host"] : []),
    ...(ipcMode === NamespaceMode.HOST ? ["--ipc host"] : []),
  ];
}

export function usernsConflictText(flags: readonly string[]): string {
  return `${flags.join(" and ")} cannot be used in a user namespace: remove ${plural(flags.length, "it", "them")}, or use --userns host`;
}
