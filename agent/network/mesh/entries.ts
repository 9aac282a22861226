// The ingress namespace's entries for other nodes and their tasks: an FDB entry per node, a neighbour entry per node
// and family, and a route per task and family. Each has a text key, so that actual and desired entries can be compared
// as sets. Pure.

import type { MeshPlan } from "./plan.ts";

export type MeshEntry =
  | { readonly kind: "forward"; readonly mac: string; readonly underlay: string }
  | { readonly kind: "neighbour"; readonly address: string; readonly mac: string }
  | { readonly kind: "route"; readonly to: string; readonly via: string };

export interface EntryChanges {
  readonly gone: readonly MeshEntry[];
  readonly added: readonly MeshEntry[];
}

/** Returns the desired entries, keyed by their text. */
export function entriesOf(plan: MeshPlan): ReadonlyMap<string, MeshEntry> {
  const hasV6 = plan.subnets.v6 !== undefined;
  const entries: MeshEntry[] = [];
  for (const { address, linkLocal, mac, tunnelAddress, underlay: clear } of plan.peers) {
    // Without an FDB entry, packets for a node that has no tunnel are dropped.
    const underlay = plan.encrypted === true ? tunnelAddress : clear;
    if (underlay !== undefined) entries.push({ kind: "forward", mac, underlay });
    entries.push({ kind: "neighbour", address, mac });
    if (hasV6) entries.push({ kind: "neighbour", address: linkLocal, mac });
  }
  for (const { address, peer } of plan.remotes) {
    entries.push({ kind: "route", to: address.v4, via: peer.address });
    if (hasV6 && address.v6 !== undefined) entries.push({ kind: "route", to: address.v6, via: peer.linkLocal });
  }
  return new Map(entries.map((entry) => [entryText(entry), entry]));
}

export function entryText(entry: MeshEntry): string {
  switch (entry.kind) {
    case "forward":
      return `forward ${entry.mac} to ${entry.underlay}`;
    case "neighbour":
      return `neighbour ${entry.address} is ${entry.mac}`;
    case "route":
      return `route ${entry.to} via ${entry.via}`;
  }
}

/** Diffs two sets of entries. Apply removals first, because a moved task's new route replaces its old one. */
export function entryChanges(from: ReadonlyMap<string, MeshEntry>, to: ReadonlyMap<string, MeshEntry>): EntryChanges {
  return {
    gone: [...from].filter(([text]) => !to.has(text)).map(([, entry]) => entry),
    added: [...to].filter(([text]) => !from.has(text)).map(([, entry]) => entry),
  };
}
