// Decides on every node which cluster gets the connections to a group's published ports.

import { PortUser } from "../../../proto/gen/migrate.ts";
import { isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import { type Host, all, onHost } from "../hosts.ts";
import type { Migration, MovedService } from "../record.ts";
import { type Move, until } from "./side.ts";

const USERS = { docker: PortUser.DOCKER, tsswarm: PortUser.TSSWARM } as const;

/** Sends each port's connections to the side that the record names. */
export async function sharePorts(move: Move, migration: Migration): Promise<void> {
  await all(sharersOf(move, migration), (host) => shareOn(move, host, usersOf(migration)));
}

/** Lets tsswarm bind the ports again. Its mesh would stop routing one that Docker has yet to release. */
export async function endSharing(move: Move, migration: Migration): Promise<void> {
  const users = usersOf(migration);
  const meshed = migration.services.flatMap(portsOf).filter(isIngressPort).map(printPort);
  await all(sharersOf(move, migration), async (host) => {
    if (migration.target === "tsswarm")
      await until(move, async () => {
        const bound = (await shareOn(move, host, users)).filter((port) => meshed.includes(port));
        return bound.length === 0
          ? undefined
          : `port ${bound.join(", ")} is still in use on ${host.name}: restart its dockerd`;
      });
    await shareOn(move, host, Object.fromEntries(Object.keys(users).map((port) => [port, PortUser.DEFAULT])));
  });
}

/** Includes those that are down, which would otherwise keep an outdated setting. */
function sharersOf({ hosts }: Move, { nodeIds }: Migration): readonly Host[] {
  return hosts.filter(({ node }) => nodeIds.includes(node.id));
}

function usersOf({ owner, services, serving }: Migration): Readonly<Record<string, PortUser>> {
  return Object.fromEntries(
    services.flatMap((service) =>
      portsOf(service).map((port) => [printPort(port), USERS[service.stopsFirst ? owner : serving]]),
    ),
  );
}

function portsOf({ spec }: MovedService): MovedService["spec"]["endpoint"]["ports"] {
  return spec.endpoint.ports.filter(({ publishedPort }) => publishedPort !== 0);
}

async function shareOn(
  { client }: Move,
  host: Host,
  ports: Readonly<Record<string, PortUser>>,
): Promise<readonly string[]> {
  if (Object.keys(ports).length === 0) return [];
  return (await onHost(client, host, (local) => local.sharePorts({ ports }, client))).boundPorts;
}
