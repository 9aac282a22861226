// Validates agents' task status reports. Every string and list is bounded, and a task's state only moves forward.

import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import { parseIpRange } from "../../../proto/base/ip.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { codeOnly } from "../../../proto/base/reason.ts";
import type { TaskStatusUpdate } from "../../../proto/gen/dispatcher.ts";
import { TaskStatus } from "../../../proto/gen/objects.ts";
import { encoded } from "../../../proto/model/encoded.ts";
import { PORTS_MAX } from "../../../proto/model/network/port.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { LISTED_PORTS_MAX } from "../../../proto/model/routes/closed-ports.ts";
import { IMAGE_VOLUMES_MAX } from "../../../proto/model/image/volumes.ts";
import { cleanPath } from "../../../proto/base/path.ts";
import { isKeepablePath } from "../../../proto/model/volume/anonymous.ts";

const UPDATES_MAX = 10_000;
const TUNNEL_ERROR_LENGTH_MAX = 500;
const TEXT_LENGTH_MAX = 4_096;
const PORT_MAX = 65_535;
const ADDRESSES_MAX = 32;

export interface CheckedUpdate {
  readonly taskId: string;
  readonly status: TaskStatus;
}

/**
 * Drops updates for unknown tasks. Throws PermissionDenied for another node's task and InvalidArgument for an invalid
 * status.
 */
export function checkUpdates(
  updates: readonly TaskStatusUpdate[],
  from: { readonly nodeId: string; readonly find: (id: string) => NormalizedTask | undefined },
): CheckedUpdate[] {
  if (updates.length > UPDATES_MAX)
    throw invalid(`a report has ${updates.length} statuses; the limit is ${UPDATES_MAX}`);
  return updates.flatMap(({ taskId, status }) => {
    if (status === undefined) throw invalid("a report has no status");
    const task = from.find(taskId);
    if (task === undefined) return [];
    if (task.nodeId !== from.nodeId)
      throw new SwarmError("PermissionDenied", `task ${taskId} is not assigned to node ${from.nodeId}`);
    // An agent that first received the task as orphaned reports that state back.
    if (task.status.state === TaskState.ORPHANED) return [];
    const checked = checkStatus(status);
    return supersedes(checked, task.status) ? [{ taskId, status: checked }] : [];
  });
}

/** Whether `status` should replace `before`. An earlier state never does. */
export function supersedes(status: TaskStatus, before: TaskStatus): boolean {
  if (status.state !== before.state) return status.state > before.state;
  return Buffer.compare(encoded(TaskStatus, status), encoded(TaskStatus, before)) !== 0;
}

export function checkStatus(status: TaskStatus): TaskStatus {
  const known = Object.values(TaskState).includes(status.state);
  if (!known || status.state < TaskState.ASSIGNED || status.state > TaskState.REJECTED)
    throw invalid(`an agent cannot report state ${status.state}`);
  if (status.ports.length > PORTS_MAX || (status.container?.addresses.length ?? 0) > ADDRESSES_MAX)
    throw invalid("a status has too many ports or addresses");
  const texts = [status.container?.containerId ?? "", ...(status.container?.addresses ?? [])];
  if (texts.some((text) => text.length > 128) || status.ports.some((port) => port.name.length > 64))
    throw invalid("a status has an id, address or port name that is too long");
  const bad = status.container?.addresses.find((address) => parseIpRange(address) === undefined);
  if (bad !== undefined) throw invalid(`a status has an invalid address ${JSON.stringify(bad)}`);
  const port = status.ports.find(({ publishedPort, targetPort }) => publishedPort > PORT_MAX || targetPort > PORT_MAX);
  if (port !== undefined) throw invalid(`a status has a port greater than ${PORT_MAX}`);
  const { listeners = [], ports = [] } = status.closedPorts ?? {};
  const isTooLong = Math.max(listeners.length, ports.length) > LISTED_PORTS_MAX;
  if (isTooLong || listeners.some(({ address }) => !/^[\da-f.:]{2,45}$/.test(address)))
    throw invalid("a status has too many closed ports or listeners, or an invalid listener");
  if (!isValidVolumeReport(status.container?.anonymousVolumes?.paths ?? []))
    throw invalid("a status has too many anonymous volumes, or an invalid path for one");
  const digest = status.container?.pulledDigest;
  if (digest !== undefined && !/^sha256:[0-9a-f]{64}$/.test(digest))
    throw invalid("a status has an invalid image digest");
  return {
    ...status,
    why: codeOnly(status.why),
    message: sanitizeLine(status.message.slice(0, TEXT_LENGTH_MAX)),
    error: sanitizeLine(status.error.slice(0, TEXT_LENGTH_MAX)),
  };
}

/** The paths become mounts of the task's service. */
function isValidVolumeReport(paths: readonly string[]): boolean {
  return paths.length <= IMAGE_VOLUMES_MAX && paths.every((path) => path === cleanPath(path) && isKeepablePath(path));
}

/** Far more than a cluster publishes. */
const PROGRAM_PORTS_MAX = 1_000;

/** Keeps only well-formed ports, such as "22/tcp", so that a bad report affects no other node. */
export function checkProgramPorts(ports: readonly string[]): readonly string[] {
  return ports.slice(0, PROGRAM_PORTS_MAX).filter((port) => /^\d{1,5}\/(tcp|udp|sctp)$/.test(port));
}

export function checkTunnelError(text: string): string {
  return sanitizeLine(text.slice(0, TUNNEL_ERROR_LENGTH_MAX));
}
