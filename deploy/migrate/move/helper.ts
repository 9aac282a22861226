// The containers that a migration runs in Docker. Their program is tsswarm's static init, so they need no registry.

import { unlessCode } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { OperationClient } from "../../client/operation.ts";
import { type DockerContainer, HOLD_LABEL } from "../docker-types.ts";
import { type Host, all, docker, dockerBytes, withDocker } from "../hosts.ts";
import { type Migration, recordName } from "../record.ts";
import { type Move, namesOf } from "./side.ts";

export const HELPER = "/tsswarm-init";
export const HELPER_IMAGE = "tsswarm-migrate-helper";
/** Over 60 years. */
const FOREVER_S = "2000000000";

/** Returns the image's ID, for which Docker queries no registry. */
export async function helperImage(client: OperationClient, host: Host): Promise<string> {
  const inspect = (): Promise<{ Id: string }> => docker(client, host, "GET /images/{ref}/json", { ref: HELPER_IMAGE });
  const found = await inspect().catch(unlessCode("NotFound"));
  if (found !== undefined) return found.Id;
  await dockerBytes(client, host, "POST /images/create", {
    query: { fromSrc: "-", repo: HELPER_IMAGE },
    sendsHelper: true,
  });
  return (await inspect()).Id;
}

/** `docker system prune` spares only what a running container uses, so each image and each node's volumes get one. `images` is by node ID. */
export async function hold(
  { client, hosts }: Move,
  migration: Migration,
  images: ReadonlyMap<string, ReadonlySet<string>> = new Map(),
): Promise<void> {
  const record = recordName(migration);
  await all(withDocker(hosts), async (host) => {
    const volumes = migration.copies.filter(({ nodeId }) => nodeId === host.node.id);
    const Mounts = volumes.map(({ name }, at) => ({
      Type: "volume",
      Source: name,
      Target: `/${at}`,
      ReadOnly: true,
      VolumeOptions: { NoCopy: true },
    }));
    const holds = [...(images.get(host.node.id) ?? [])].map((Image) => ({
      suffix: Image.slice(-12),
      Image,
      Mounts: [] as object[],
    }));
    if (volumes.length > 0)
      holds.push({
        suffix: sha256Hex(Buffer.from(namesOf(volumes))).slice(0, 12),
        Image: await helperImage(client, host),
        Mounts,
      });
    if (holds.length === 0) return;
    const existing = await holdsOn(client, host, migration);
    for (const { Image, Mounts: mounts, suffix } of holds) {
      const ref = `${record}-${suffix}`;
      const body = {
        Image,
        Entrypoint: [HELPER, "--sleep", FOREVER_S],
        Cmd: [],
        User: "65534:65534",
        WorkingDir: "/",
        StopSignal: "SIGKILL",
        Healthcheck: { Test: ["NONE"] },
        Labels: { [HOLD_LABEL]: record },
        HostConfig: {
          Mounts: mounts,
          NetworkMode: "none",
          CapDrop: ["ALL"],
          RestartPolicy: { Name: "always" },
          LogConfig: { Type: "none" },
        },
      };
      if (!existing.some(({ Names }) => Names.includes(`/${ref}`)))
        await dockerBytes(client, host, "POST /containers/create", { query: { name: ref }, body });
      else if (existing.some(({ Names, State }) => Names.includes(`/${ref}`) && State === "running")) continue;
      await dockerBytes(client, host, "PUT /containers/{ref}/archive", {
        ref,
        query: { path: "/" },
        sendsHelper: true,
      });
      await dockerBytes(client, host, "POST /containers/{ref}/start", { ref });
    }
  });
}

/** Docker deletes only the anonymous volumes that it has created for these containers. */
export async function releaseHolds({ client, hosts }: Move, migration: Migration): Promise<void> {
  await all(withDocker(hosts), async (host) => {
    for (const { Id } of await holdsOn(client, host, migration))
      await dockerBytes(client, host, "DELETE /containers/{ref}", { ref: Id, query: { force: "1", v: "1" } }).catch(
        unlessCode("NotFound"),
      );
  });
}

function holdsOn(client: OperationClient, host: Host, migration: Migration): Promise<readonly DockerContainer[]> {
  const filters = { label: [`${HOLD_LABEL}=${recordName(migration)}`] };
  return docker(client, host, "GET /containers/json", { query: { all: "1" }, filters });
}
