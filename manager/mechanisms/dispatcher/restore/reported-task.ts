// Validates a task that a node reports after a restore. The report is stored, and parts of it reach other nodes'
// network tables, but its spec is never run and grants the node no secrets or credentials.

import { SwarmError } from "../../../../proto/base/errors.ts";
import { parseIpRange } from "../../../../proto/base/ip.ts";
import { Task } from "../../../../proto/gen/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { checkStatus } from "../status-reports.ts";

const ID = /^[a-z0-9]{1,64}$/;
const NAME = /^[\w.-]{0,255}$/;
/** A spec takes at most 128 KiB. */
const BYTES_MAX = 262_144;
const PORT_MAX = 65_535;

/** Throws InvalidArgument for a task that no manager could have assigned. */
export function checkReportedTask(task: Task): Task {
  const { id, kept, networks, serviceId, serviceName, status } = task;
  if (!ID.test(id) || status === undefined) throw invalid("no valid id or no status");
  if (Task.encode(task).finish().byteLength > BYTES_MAX) throw invalid(`more than ${BYTES_MAX} bytes`);
  if ((serviceId !== "" && !ID.test(serviceId)) || !NAME.test(serviceName)) throw invalid("an invalid service");
  const { service, networks: entries = [] } = kept ?? {};
  if (service !== undefined && (service.id !== serviceId || service.name !== serviceName))
    throw invalid("the network entry of another service");
  const addresses = [
    ...networks.flatMap((network) => network.addresses),
    ...(service?.virtualAddresses ?? []).map(({ address }) => address),
    ...entries.flatMap(({ subnets }) => subnets),
  ];
  if (addresses.some((address) => parseIpRange(address) === undefined)) throw invalid("an invalid address");
  const ports = [...task.ports, ...(service?.ports ?? [])];
  if (ports.some(({ publishedPort, targetPort }) => Math.max(publishedPort, targetPort) > PORT_MAX))
    throw invalid(`a port greater than ${PORT_MAX}`);
  const { targets = [] } = task.routeTargets ?? {};
  if (targets.some(({ port }) => port === 0 || port > PORT_MAX)) throw invalid("a route with an invalid port");
  // An agent that first received a task as orphaned reports that state back.
  const state = status.state === TaskState.ORPHANED ? TaskState.SHUTDOWN : status.state;
  return { ...task, status: checkStatus({ ...status, state }) };
}

function invalid(what: string): SwarmError {
  return new SwarmError("InvalidArgument", `a reported task has ${what}`);
}
