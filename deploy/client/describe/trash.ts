// Describes the rows of the trash.

import type { TrashRow } from "../../../proto/gen/trash-control.ts";

export function trashNodes({ nodes, unreachableNodes }: TrashRow): readonly string[] {
  return nodes.map((node) => (unreachableNodes.includes(node) ? `${node} (down)` : node));
}

export function trashSubject({ kind, name }: Pick<TrashRow, "kind" | "name">): string {
  if (kind === "variables") return `the variables of stack ${name.slice(0, name.lastIndexOf("/"))}`;
  if (kind === "backups") return `the backups of ${name === "" ? "the cluster's state" : `volume ${name}`}`;
  return kind === "replaced" ? `the replaced data of volume ${name}` : `${kind} ${name}`;
}
