// Runs one step of a volume's copy on its node.

import { preconditionError } from "../../proto/base/errors.ts";
import { CopyDockerVolumeRequest, type CopyDockerVolumeResponse } from "../../proto/gen/migrate.ts";
import { LONG_TIMEOUT_MS } from "../../proto/rpc/limits.ts";
import type { OperationClient } from "../client/operation.ts";
import { type Host, onHost } from "./hosts.ts";
import type { VolumeCopy } from "./record.ts";

export function copyStep(
  client: OperationClient,
  hosts: readonly Host[],
  request: VolumeCopy & Partial<CopyDockerVolumeRequest>,
): Promise<CopyDockerVolumeResponse> {
  const options = { signal: client.signal, timeoutMs: LONG_TIMEOUT_MS };
  const message = { ...CopyDockerVolumeRequest.create(), ...request };
  return onHost(client, hostOf(hosts, request.nodeId), (local) => local.copyDockerVolume(message, options));
}

export function hostOf(hosts: readonly Host[], nodeId: string): Host {
  const host = hosts.find(({ node }) => node.id === nodeId);
  if (host === undefined) throw preconditionError(`node ${nodeId} has data of the stack, and has left the cluster`);
  return host;
}
