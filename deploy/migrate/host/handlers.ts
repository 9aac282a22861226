// The daemon's part of a migration: the calls that reach this host's dockerd, its volumes and its ports.

import { type AgentComponents, findPortConflicts, portKey } from "../../../agent/index.ts";
import { aborted } from "../../../proto/base/abort.ts";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import { PortUser, type SharePortsRequest, type SharePortsResponse } from "../../../proto/gen/migrate.ts";
import { PORTS_MAX } from "../../../proto/model/network/port.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { callDockerd } from "./dockerd.ts";
import { inspectFirewall } from "./firewall.ts";
import { volumeHandler } from "./volumes.ts";

export type MigrateHandlers = Pick<
  Handlers<typeof LocalService>,
  "callDockerd" | "copyDockerVolume" | "inspectDockerFirewall" | "loadDockerImage" | "lockMigration" | "sharePorts"
>;

const USERS = { [PortUser.DEFAULT]: undefined, [PortUser.DOCKER]: "docker", [PortUser.TSSWARM]: "tsswarm" } as const;
const PORT = /^(\d{1,5})\/(tcp|udp|sctp)$/;

export async function openHandlers(components: AgentComponents, socket: string): Promise<MigrateHandlers> {
  const locks = new Set<{ readonly token: string }>();
  return {
    async *callDockerd(request, { signal }) {
      for await (const chunk of await callDockerd(socket, request, signal)) yield { chunk };
    },
    async *lockMigration({ token }, { signal }) {
      if (locks.values().some((other) => other.token !== token))
        throw new SwarmError("AlreadyExists", "another migrate command is running: wait for it, or interrupt it");
      const lock = { token };
      locks.add(lock);
      void aborted(signal).then(() => locks.delete(lock));
      yield {};
      await aborted(signal);
    },
    async loadDockerImage({ id }, { signal }) {
      const archive = await callDockerd(socket, { route: "GET /images/{ref}/get", ref: id }, signal);
      const progress = await Array.fromAsync(components.images.load(archive, signal));
      return { id: progress.at(-1)?.imageId ?? "" };
    },
    copyDockerVolume: volumeHandler({ components, socket, copies: await components.openDockerCopies() }),
    inspectDockerFirewall: (_request, { signal }) => inspectFirewall(signal),
    sharePorts: (request, { signal }) => sharePorts(components, request, signal),
  };
}

async function sharePorts(
  { bridge, clusterNetworks }: AgentComponents,
  { ports }: SharePortsRequest,
  signal: AbortSignal,
): Promise<SharePortsResponse> {
  const names = Object.keys(ports);
  if (names.length > PORTS_MAX) throw invalid(`at most ${PORTS_MAX} ports can be shared at once`);
  const parsed = names.map((name) => {
    const [, port, protocol] = PORT.exec(name) ?? [];
    if (port === undefined) throw invalid(`invalid port ${JSON.stringify(name.slice(0, 20))}: write it as 8080/tcp`);
    return { name, port: Number(port), protocol: protocol as "tcp" | "udp" | "sctp", backends: [] };
  });
  await clusterNetworks.sharePorts(new Map(Object.entries(ports).map(([name, user]) => [name, USERS[user]])), signal);
  const bound = await findPortConflicts(bridge.worker, parsed);
  return { boundPorts: parsed.filter((port) => bound.has(portKey(port))).map(({ name }) => name) };
}
