// Changes to the records of volume copies. Invariant: a service has at most one home for each volume name, and a home is never stale.

import { VolumeCopy } from "../../proto/gen/volumes.ts";
import type { WholeNode, WholeVolumeCopy } from "../../proto/model/objects.ts";
import { withMeta } from "../../proto/model/stack.ts";
import { nodeTitle } from "../placement/refusals.ts";
import type { ReadTx, WriteTx } from "../store/tx.ts";

/** Beyond this many names on one copy, those of services that no longer exist are dropped. */
const HOME_OF_MAX = 32;

export function copyId({ name, nodeId }: { readonly name: string; readonly nodeId: string }): string {
  return `${nodeId}.${name}`;
}

/** The stored record of the volume on this node, or a new one that is not stored yet. */
export function copyOn(tx: ReadTx, node: WholeNode, name: string): WholeVolumeCopy {
  const id = copyId({ name, nodeId: node.id });
  return tx.volumes.get(id) ?? withMeta(VolumeCopy.create({ id, name, nodeId: node.id, hostname: nodeTitle(node) }));
}

export function isHome({ homeOf }: WholeVolumeCopy): boolean {
  return homeOf.length > 0;
}

/** Whether a service of this name exists and is not being removed. */
export function isPresent(tx: ReadTx, serviceName: string): boolean {
  return tx.services.byName(serviceName).some(({ pendingDelete }) => !pendingDelete);
}

/**
 * The records to write so that `copy` is the home of these services. A copy that is left as nobody's home becomes stale if it has data.
 */
export function withHome(tx: ReadTx, copy: WholeVolumeCopy, services: readonly string[]): readonly WholeVolumeCopy[] {
  const left = tx.volumes
    .byName(copy.name)
    .filter((other) => other.id !== copy.id && other.homeOf.some((name) => services.includes(name)))
    .map((other) => {
      const homeOf = other.homeOf.filter((name) => !services.includes(name));
      return { ...other, homeOf, stale: homeOf.length === 0 && other.hasData };
    });
  const kept = copy.homeOf.length < HOME_OF_MAX ? copy.homeOf : copy.homeOf.filter((name) => isPresent(tx, name));
  return [...left, { ...copy, homeOf: [...new Set([...kept, ...services])].sort(), stale: false }];
}

/**
 * The records to write so that `copy` is nobody's home. It becomes stale, and so does every other copy of its name that has data and is no
 * home: a database that is reset starts empty, not on an older copy.
 */
export function withoutHome(tx: ReadTx, copy: WholeVolumeCopy): readonly WholeVolumeCopy[] {
  const others = tx.volumes
    .byName(copy.name)
    .filter((other) => other.id !== copy.id && other.hasData && !other.stale && !other.shared && !isHome(other));
  return [...others, copy].map((each) => ({ ...each, homeOf: [], stale: true }));
}

export function putCopies(tx: WriteTx, copies: readonly WholeVolumeCopy[]): void {
  for (const copy of copies) {
    if (tx.volumes.get(copy.id) === undefined) tx.volumes.create(copy);
    else tx.volumes.update(copy);
  }
}
