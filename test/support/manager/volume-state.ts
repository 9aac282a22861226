// A store with nodes, services that mount volumes, and records of volume copies.

import { copyOn, putCopies } from "../../../manager/mechanisms/volumes/copies.ts";
import { findNode } from "../../../manager/lifecycle/nodes/nodes.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import { NodeDescription } from "../../../proto/gen/objects.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { addCluster, addNode, memoryStore, webSpec } from "./cluster-state.ts";
import { ManualClock } from "../time/manual-clock.ts";

/** Has the nodes n1 and n2. Each hostname is host-<id>. */
export async function volumeStore(): Promise<Store> {
  const store = memoryStore(new ManualClock());
  await addCluster(store);
  for (const id of ["n1", "n2"])
    await addNode(store, id, {
      description: { ...NodeDescription.create(), hostname: `host-${id}`, engineVersion: VERSION },
    });
  return store;
}

export function mounting(
  name: string,
  source: string,
  { readOnly = false, replicas = 1 }: { readonly readOnly?: boolean; readonly replicas?: number } = {},
): NormalizedServiceSpec {
  const mounts = [{ ...Mount.create(), type: Mount_Type.VOLUME, source, target: "/data", readOnly }];
  return { ...webSpec({ mounts }), name, mode: { $case: "replicated", value: { replicas } } };
}

/** `id` is "<node>.<volume>". The copy is reported and has data unless `change` says otherwise. */
export async function putCopy(store: Store, id: string, change: Partial<NormalizedVolumeCopy> = {}): Promise<void> {
  const [nodeId = "", name = ""] = id.split(".");
  await store.update((tx) =>
    putCopies(tx, [{ ...copyOn(tx, findNode(tx, nodeId), name), reported: true, hasData: true, ...change }]),
  );
}

/** Describes each copy by id: the services that use it as their home, then its flags. */
export function copiesOf(store: Store): Record<string, string> {
  const flags = ["hasData", "stale", "shared", "missing"] as const;
  const words = (copy: NormalizedVolumeCopy): string =>
    [...copy.homeOf, ...flags.filter((flag) => copy[flag])].join(" ");
  return Object.fromEntries(
    store
      .view()
      .volumes.all()
      .map((copy) => [copy.id, words(copy)]),
  );
}
