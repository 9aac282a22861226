// Rejects the settings that cannot work in a container's user namespace.

import { isDeepStrictEqual } from "node:util";
import type { IdMap } from "../../../native/index.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { NamespaceMode } from "../../../proto/gen/specs.ts";
import { usernsConflictText, usernsConflicts } from "../../../proto/model/task/userns.ts";
import type { ContainerRequest } from "../request.ts";

interface Checked extends Pick<ContainerRequest, "idMap" | "options" | "spec"> {
  readonly joins?: Readonly<Record<string, { readonly idMap?: IdMap | undefined } | undefined>>;
}

/** Throws InvalidArgument. */
export function checkUserNamespace(
  { idMap, joins = {}, options, spec }: Checked,
  { onHostNetwork }: { readonly onHostNetwork: boolean },
): void {
  if (idMap === undefined) return;
  const modeOf = (text: string): NamespaceMode => (text === "host" ? NamespaceMode.HOST : NamespaceMode.PRIVATE);
  const { privileged } = options;
  const flags = [
    ...usernsConflicts({ ...spec, privileged, pidMode: modeOf(options.pid), ipcMode: modeOf(options.ipc) }),
    ...(onHostNetwork ? ["--network host"] : []),
    ...(options.uts === "host" ? ["--uts host"] : []),
    ...(options.writableCgroups === true ? ["--security-opt writable-cgroups"] : []),
  ];
  if (flags.length > 0) throw invalid(usernsConflictText(flags));
  for (const [kind, other] of Object.entries(joins))
    if (other !== undefined && !isDeepStrictEqual(other.idMap, idMap))
      throw invalid(
        `cannot join the ${kind} namespace of a container that has ${other.idMap === undefined ? "no user namespace" : "another range of IDs"}: ` +
          "create both with --userns private, or use --userns host",
      );
}
