// `volume ls --cluster`: joins the stored volume records with current information from the nodes.

import { type WarningText, asWarning, reworded } from "../../../proto/base/warning.ts";
import type { Filter, ListClusterVolumesRequest } from "../../../proto/gen/control.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import {
  ClusterVolume,
  type ListClusterVolumesResponse,
  type NodeVolume,
  type VolumesOpen,
} from "../../../proto/gen/volumes.ts";
import { byBoolean, byPattern, compileFilters, oneOf, filterValues } from "../../../proto/model/filters.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { replicaAgeMs } from "../../../proto/model/volume/replica-health.ts";
import { VOLUMES_MAX, VOLUME_DRIVER } from "../../../proto/model/volume/volume.ts";
import { paginate, yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import { isUnprotected, lostWritesNote, onePerGroup, protectionNote } from "../../../proto/model/volume/protection.ts";
import { isOnHost } from "../../../proto/model/volume/host-path.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyId, copyOn, isHome } from "../../mechanisms/volumes/copies.ts";
import { VolumeNames } from "../../mechanisms/volumes/names.ts";
import { lostHomes } from "../../mechanisms/volumes/remedies/lost-homes.ts";
import { type NodeQueryDeps, queryEach, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import { compareText } from "../../../proto/base/text.ts";
import { STATUSES, statusOf } from "./status.ts";

/** Timeout for a node to list and measure its volumes. */
const RESPONSE_TIMEOUT_MS = 10_000;

interface NodeVolumeListing {
  readonly nodeId: string;
  /** Keyed by name. */
  readonly volumes: ReadonlyMap<string, NodeVolume>;
  readonly warning?: WarningText;
}

export async function* listClusterVolumes(
  deps: NodeQueryDeps & { readonly store: Pick<Store, "view"> },
  { filters, sizes }: ListClusterVolumesRequest,
  signal: AbortSignal,
): AsyncGenerator<ListClusterVolumesResponse, void, undefined> {
  // Reject an invalid filter before querying any node.
  select([], filters);
  const open = { sizes, labels: filterValues(filters, "label") };
  const view = deps.store.view();
  const answers = await Array.fromAsync(queryEach(view.nodes.all(), (node) => query(deps, { node, open }, signal)));
  const rows = select(rowsOf(view, answers, { onlyAnswered: open.labels.length > 0, now: deps.clock.now() }), filters);
  rows.sort((a, b) => compareText(a.name, b.name) || compareText(a.hostname, b.hostname));
  const listed = rows.flatMap((row) => view.volumes.get(copyId(row)) ?? []);
  const warnings = [
    ...answers.flatMap(({ warning }) => warning ?? []).sort(),
    ...lostHomes(view, listed).map((home) => reworded(home, (text) => withBackupAges(text, deps.clock.now()))),
    ...onePerGroup(listed.filter(isUnprotected)).flatMap((copy) => protectionNote(copy) ?? []),
    ...listed.flatMap((copy) => lostWritesNote(copy) ?? []),
  ];
  const pages = paginate(rows, ClusterVolume).map((volumes, at) => ({ volumes, warnings: at === 0 ? warnings : [] }));
  yield* yieldBetweenPages(pages, { clock: deps.clock, signal });
}

function select(volumes: readonly ClusterVolume[], filters: readonly Filter[]): ClusterVolume[] {
  return volumes.filter(
    compileFilters<ClusterVolume>(filters, {
      dangling: byBoolean(({ users }) => users.length === 0),
      driver:
        (value) =>
        ({ driver }) =>
          value === (driver || VOLUME_DRIVER),
      // Only the nodes know the labels, so they apply this filter.
      label: () => () => true,
      name: byPattern(volumes, ({ name }) => [name]),
      node: (value) => (volume) => volume.hostname === value || volume.nodeId === value,
      service: (value) => (volume) => volume.users.includes(value),
      status: oneOf("status", STATUSES, ({ status }) => status),
    }),
  );
}

async function query(
  deps: NodeQueryDeps,
  { node, open }: { readonly node: NormalizedNode; readonly open: VolumesOpen },
  signal: AbortSignal,
): Promise<NodeVolumeListing> {
  const volumes = new Map<string, NodeVolume>();
  const incomplete = (why: string): NodeVolumeListing => ({
    nodeId: node.id,
    volumes,
    warning: asWarning("node-not-listed", `node ${nodeName(node)} ${why}`),
  });
  if (isDown(node)) return incomplete("is down: its volumes are shown as last reported, without sizes or labels");
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "volumes") for (const volume of frame.value.volumes) volumes.set(volume.name, volume);
    return volumes.size <= VOLUMES_MAX;
  };
  const failure = await queryNode(
    deps,
    { node, kind: { $case: "volumes", value: open }, ms: RESPONSE_TIMEOUT_MS, take },
    signal,
  );
  return failure === undefined
    ? { nodeId: node.id, volumes }
    : incomplete(withCause("sent an incomplete response", failure));
}

function rowsOf(
  view: ReadTx,
  answers: readonly NodeVolumeListing[],
  { now, onlyAnswered }: { readonly onlyAnswered: boolean; readonly now: number },
): ClusterVolume[] {
  const live = new Map(answers.map(({ nodeId, volumes }) => [nodeId, volumes]));
  // Skip the placeholders left by `volume forget`.
  const records = view.volumes.all().filter(({ hasData, reported, stale }) => hasData || reported || !stale);
  const homed = new Set(records.filter(isHome).map(({ name }) => name));
  const names = new VolumeNames(view, ({ spec }) => spec.task.container.mounts);
  const copies = new Map(onlyAnswered ? [] : records.map((copy) => [copy.id, copy]));
  // A node's response may list a copy that has no record yet.
  for (const node of view.nodes.all()) {
    for (const { name, shared } of live.get(node.id)?.values() ?? []) {
      const copy = copyOn(view, node, name);
      copies.set(copy.id, { ...copy, shared: isOnHost(copy) ? copy.shared : shared });
    }
  }
  return [...Map.groupBy(copies.values(), ({ nodeId }) => nodeId)].flatMap(([nodeId, own]) => {
    const node = view.nodes.get(nodeId);
    const usersOf = names.on(node ?? { id: nodeId });
    return own.map((copy) => ({
      name: copy.name,
      nodeId,
      hostname: node === undefined ? copy.hostname : nodeName(node),
      sizeBytes: live.get(nodeId)?.get(copy.name)?.sizeBytes,
      driver: live.get(nodeId)?.get(copy.name)?.driver ?? "",
      users: usersOf(copy.name),
      homeOf: copy.homeOf,
      status: statusOf(view, copy, homed),
      replicaAgeMs: replicaAgeMs(copy, now),
      ...(copy.protection && { protection: copy.protection }),
    }));
  });
}
