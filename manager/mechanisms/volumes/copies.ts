// Updates the records of volume copies.
// Invariant: a service has at most one home for each volume name, and a home is never stale.

import { HostStorage, VolumeCopy } from "../../../proto/gen/volumes.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { isTemplate } from "../../../proto/model/task/template.ts";
import { HOST_PATH_HOMES } from "../../../proto/model/features.ts";
import { lineageOf } from "../../../proto/model/volume/epoch.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import { dataSourceOf } from "../../../proto/model/volume/storage.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

/** Beyond this many names on one copy, those of services that no longer exist are dropped. */
const HOME_OF_MAX = 32;

export function copyId({ name, nodeId }: { readonly name: string; readonly nodeId: string }): string {
  return `${nodeId}.${name}`;
}

/** Returns the stored record of the volume on this node, or a new unsaved one. */
export function copyOn(tx: ReadTx, node: NormalizedNode, name: string): NormalizedVolumeCopy {
  const id = copyId({ name, nodeId: node.id });
  const hostStorage = isHostPath(name) ? HostStorage.LOCAL : undefined;
  return (
    tx.volumes.get(id) ??
    withMeta(VolumeCopy.create({ id, name, nodeId: node.id, hostname: nodeName(node), hostStorage }))
  );
}

export function hostOf(tx: ReadTx, { hostname, nodeId }: Pick<NormalizedVolumeCopy, "hostname" | "nodeId">): string {
  const node = tx.nodes.get(nodeId);
  return node === undefined ? hostname : nodeName(node);
}

export function isHome({ homeOf }: NormalizedVolumeCopy): boolean {
  return homeOf.length > 0;
}

/** Whether the copy has data that is not known to be gone. Its node may be down. */
export function mayHaveData(tx: ReadTx, { hasData, missing, nodeId }: NormalizedVolumeCopy): boolean {
  return hasData && !missing && tx.nodes.get(nodeId) !== undefined;
}

/** Whether a service that has its home on this copy still exists and may mount it. */
export function isHomeInUse(tx: ReadTx, { homeOf, name }: NormalizedVolumeCopy): boolean {
  const mayBe = (source: string): boolean =>
    source === name || (isTemplate(source) && isHostPath(source) === isHostPath(name));
  return homeOf
    .flatMap((serviceName) => liveServiceNamed(tx, serviceName) ?? [])
    .some(({ spec }) => spec.task.container.mounts.map(dataSourceOf).some(mayBe));
}

/**
 * Returns the records to write to make `copy` the home of these services. When no existing service uses the previous
 * home any more, the remaining names in its `homeOf` move to `copy` too. A copy that is no longer a home becomes stale
 * if it has data.
 */
export function withHome(
  tx: ReadTx,
  copy: NormalizedVolumeCopy,
  services: readonly string[],
): readonly NormalizedVolumeCopy[] {
  const left = tx.volumes
    .byName(copy.name)
    .filter((other) => other.id !== copy.id && other.homeOf.some((name) => services.includes(name)))
    .map((other) => ({ ...other, homeOf: other.homeOf.filter((name) => !services.includes(name)) }));
  const abandoned = left.filter((other) => !isHomeInUse(tx, other));
  const names = [copy, ...abandoned].flatMap(({ homeOf }) => homeOf);
  const kept = names.length < HOME_OF_MAX ? names : names.filter((name) => liveServiceNamed(tx, name) !== undefined);
  const { needs } = abandoned[0] ?? copy;
  return [
    ...left.map((other) => (abandoned.includes(other) ? { ...other, homeOf: [], stale: other.hasData } : other)),
    { ...copy, homeOf: [...new Set([...kept, ...services])].sort(), stale: false, inConflict: false, needs },
  ];
}

/**
 * Returns the records to write so that `copy` is no longer a home. It becomes stale, as does every other copy with data
 * that is not a home, so that a reset database starts empty rather than on an older copy.
 */
export function withoutHome(tx: ReadTx, copy: NormalizedVolumeCopy): readonly NormalizedVolumeCopy[] {
  const others = tx.volumes
    .byName(copy.name)
    .filter((other) => other.id !== copy.id && other.hasData && !other.stale && !other.shared && !isHome(other));
  return [...others, copy].map((each) => ({ ...each, homeOf: [], stale: true }));
}

export function putCopies(tx: WriteTx, copies: readonly NormalizedVolumeCopy[]): void {
  for (const copy of copies) {
    if (isHostPath(copy.name) && !tx.allows(HOST_PATH_HOMES)) continue;
    if (tx.volumes.get(copy.id) === undefined) tx.volumes.create(copy);
    else tx.volumes.update(copy);
  }
}

/** Whether the copy is `home` or holds an earlier state of its data, unlike a volume that merely has the same name. */
export function isSameData(copy: NormalizedVolumeCopy, { as: home }: { readonly as: NormalizedVolumeCopy }): boolean {
  const lineage = lineageOf(copy) || copy.retirement?.lineage;
  return copy.id === home.id || (lineage !== "" && lineage === lineageOf(home) && copy.stack === home.stack);
}
