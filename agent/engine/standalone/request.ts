// Builds the ContainerRequest for a standalone container. Joined containers are resolved here, because their PIDs are
// known only at start time.

import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { ContainerRequest, JoinedContainer } from "../../container/request.ts";
import type { NetworkRequest } from "../../network/request.ts";
import { peerOf } from "../config.ts";
import type { EngineDeps } from "../deps.ts";
import { type Stored, isPersistent } from "./records.ts";
import { metadataAccessOf } from "../../../proto/model/network/metadata.ts";
import { managesNetwork } from "../../container/guard/exceptions.ts";

export function requestOf(deps: EngineDeps, stored: Stored): ContainerRequest {
  const { id, idMap, isOfBuild } = stored;
  const { container, limits, networkMode, options } = stored.config;
  // The config is already merged, so an empty entrypoint means none, not the image's.
  const command = container.command.length === 0 ? [""] : container.command;
  return {
    id,
    title: id,
    logged: { name: stored.name, labels: container.labels },
    spec: { ...container, command },
    limits,
    options,
    variables: {},
    annotations: {},
    network: networkRequestOf(stored),
    idMap,
    isOfBuild,
    isLasting: isPersistent(stored),
    joins: { network: peer(deps, networkMode), pid: peer(deps, options.pid), ipc: peer(deps, options.ipc) },
  };
}

export function networkRequestOf({ config, name }: Stored): NetworkRequest {
  const { container, networkMode: mode, places: attachments, ports } = config;
  const standalone = { mode, places: attachments, ports, name, hostname: container.hostname };
  return {
    taskId: "",
    networks: [],
    ports: [],
    dnsServers: container.dnsServers,
    standalone,
    // Only a container of 0.4.0 lacks the setting.
    metadata: metadataAccessOf(container.allowMetadata, false),
    managesNetwork: managesNetwork(container, config.options.privileged),
  };
}

/** Throws InvalidArgument if the container joins a private IPC namespace. A task's is shared, because it has no choice. */
export function checkSharedIpc({ directory }: EngineDeps, { config }: Stored): void {
  const ref = peerOf(config.options.ipc);
  const other = ref === undefined ? undefined : directory.find(ref).view();
  if (other === undefined) return;
  const mode = other.config.options.ipc || (other.owner === "person" ? "private" : "shareable");
  if (mode !== "private" && mode !== "none") return;
  throw invalid(
    `failed to join IPC namespace: container ${other.name}: non-shareable IPC (hint: use IpcMode:shareable for the donor container)`,
  );
}

function peer({ directory }: EngineDeps, mode: string): JoinedContainer | undefined {
  const ref = peerOf(mode);
  if (ref === undefined) return undefined;
  const { dir, idMap, name, state } = directory.find(ref).view();
  if (state.pid !== 0) return { pid: state.pid, dir, idMap };
  throw preconditionError(`cannot join a namespace of a non running container: container ${name} is ${state.status}`);
}
