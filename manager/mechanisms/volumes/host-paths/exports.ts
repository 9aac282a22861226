// Nodes can mount different exports at one path, or under one volume name. Only those with the export that a service
// has written to have its data. Read-only.

import type { FileExport } from "../../../../proto/gen/volumes.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { HOST_PATH_LENGTH_MAX } from "../../../../proto/model/volume/host-path.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hasStarted, writtenBy } from "../uses.ts";

type Copies = readonly NormalizedVolumeCopy[];

const SERVERS_MAX = 2;
const SERVER_LENGTH_MAX = 255;

/** Limits what a node has reported. */
export function limitedExport(reported: FileExport | undefined): FileExport | undefined {
  return (
    reported && {
      path: reported.path.slice(0, HOST_PATH_LENGTH_MAX),
      servers: reported.servers.slice(0, SERVERS_MAX).map((name) => name.slice(0, SERVER_LENGTH_MAX)),
    }
  );
}

/** One common name or address identifies a server. What a node has not reported matches anything. */
export function isSameExport(a: FileExport | undefined, b: FileExport | undefined): boolean {
  if (a === undefined || b === undefined) return true;
  const isUnnamed = a.servers.length === 0 || b.servers.length === 0;
  return a.path === b.path && (isUnnamed || a.servers.some((name) => b.servers.includes(name)));
}

/**
 * Of all the shared copies of one name, those with the service's files. Before anything is written, that is each one.
 */
export function onOwnExport(tx: ReadTx, service: NormalizedService, copies: Copies): Copies {
  const [first] = copies;
  if (first === undefined || copies.every(({ fileExport }) => fileExport === undefined)) return copies;
  const tasks = tx.tasks
    .byService(service.id)
    .filter((task) => hasStarted(task) && writtenBy(task).includes(first.name));
  const running = tasks.filter(({ status }) => !isTerminal(status.state));
  const latest = running.length > 0 ? running : tasks.sort((a, b) => a.endedAtMs - b.endedAtMs).slice(-1);
  const filled = copies.filter(({ hasData }) => hasData);
  const isAllowed = ({ nodeId }: NormalizedVolumeCopy): boolean => {
    const node = tx.nodes.get(nodeId);
    return node === undefined || meetsPlacement(node, service.spec.task.placement);
  };
  // Constraints may keep services apart, each on its own export.
  const isAlone = tx.services.byVolume(first.name).every(({ id }) => id === service.id);
  const own = [
    copies.filter((copy) => latest.some(({ nodeId }) => nodeId === copy.nodeId)),
    filled.filter(isAllowed),
    isAlone ? filled : [],
  ].find(({ length }) => length > 0);
  return copies.filter((copy) => own?.some(({ fileExport }) => isSameExport(fileExport, copy.fileExport)) ?? true);
}

/**
 * Whether the record is the last one that shows which export has the data. Such a record outlives its node, until a
 * task has written to that export from another node.
 */
export function isLastOfExport(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  const isSuccessor = (other: NormalizedVolumeCopy): boolean =>
    other.hasData &&
    other.shared &&
    tx.nodes.get(other.nodeId) !== undefined &&
    isSameExport(other.fileExport, copy.fileExport);
  return copy.hasData && copy.fileExport !== undefined && !tx.volumes.byName(copy.name).some(isSuccessor);
}

/** The records of removed nodes that are kept for their exports. */
export function removedExportsOf(tx: ReadTx, name: string): Copies {
  return tx.volumes
    .byName(name)
    .filter(({ fileExport, nodeId }) => fileExport !== undefined && tx.nodes.get(nodeId) === undefined);
}
