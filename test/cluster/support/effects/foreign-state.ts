// Reads everything in a lab that is not the deployer's: stored objects of every kind, and each node's volumes, tags and
// containers. An object counts as foreign unless its name says otherwise, so new kinds are covered too.

import { existsSync, readdirSync } from "node:fs";
import { openHttpTransport } from "../../../../deploy/client/transport/open-http.ts";
import { labNodePaths } from "../../../../deploy/lab/lab.ts";
import { ListVolumesRequest } from "../../../../proto/gen/local.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { TestLab } from "../test-lab.ts";
import { bound } from "../timeouts.ts";
import { isOwnName } from "./owners.ts";

type Entry = readonly [kind: string, name: string, value: unknown];
type Stored = Readonly<Partial<Record<string, string>>> & { readonly spec?: { readonly name?: string } };

const NAME_FIELDS = ["serviceName", "name", "volume", "stack", "host", "objectName"];
/** The fields of shared objects that record anyone's activity. */
const ACTIVITY: Readonly<Record<string, readonly string[]>> = {
  node: ["meta", "host", "imageTags", "ingressAddresses", "usedByDeployer"],
  cluster: ["meta", "needsLevel"],
  backupDestination: ["meta", "needsPrune", "prunedAtMs"],
};

/** One line per object. */
export async function foreignState(lab: TestLab): Promise<ReadonlySet<string>> {
  const entries = await Promise.all([storedObjects(lab), ...lab.lab.nodes.map(({ name }) => nodeObjects(lab, name))]);
  const foreign = entries.flat().filter(([, name]) => !isOwnName(name));
  const backups = foreign
    .filter(([kind]) => kind === "backupState")
    .map(([, name, state]): Entry => [
      "backup",
      name,
      existsSync(`${lab.scratch}/backups/snapshots/${(state as Stored)["snapshotId"]}`),
    ]);
  return new Set([...foreign, ...backups].map(([kind, name, value]) => `${kind} ${name} ${JSON.stringify(value)}`));
}

export async function storedObjects(lab: TestLab): Promise<readonly Entry[]> {
  const objects: (readonly [string, Stored])[] = [];
  const request = { kinds: [], serviceId: "", includePresent: true };
  for await (const { changes } of lab.control.watch(request, { signal: bound() })) {
    if (changes.length === 0) break;
    for (const { object } of changes) if (object) objects.push([object.$case, object.value as unknown as Stored]);
  }
  const nameOf = (value: Stored): string => {
    const file = objects.find(([, { id }]) => id === value["fileId"]);
    return file ? nameOf(file[1]) : (value.spec?.name ?? NAME_FIELDS.map((field) => value[field]).find(Boolean) ?? "");
  };
  return objects.map(([kind, value]) => [
    kind,
    nameOf(value),
    Object.fromEntries(Object.entries(value).filter(([field]) => ACTIVITY[kind]?.includes(field) !== true)),
  ]);
}

async function nodeObjects(lab: TestLab, node: string): Promise<readonly Entry[]> {
  const options = { signal: bound() };
  const http = openHttpTransport(labNodePaths(lab.lab.name, node).socket, options.signal);
  const [{ images }, { volumes }, containers] = await Promise.all([
    lab.local(node).listImages({}, options),
    collectPages(lab.local(node).listVolumes(ListVolumesRequest.create(), options)),
    http.call("GET /containers/json", { query: { all: true } }),
  ]);
  return [
    ...images.flatMap(({ id, tags }) => tags.map((tag): Entry => [`${node} tag`, tag, id])),
    ...volumes
      .filter(({ name }) => !isOwnName(name))
      .map((volume): Entry => [`${node} volume`, volume.name, [volume, readdirSync(volume.mountpoint)]]),
    ...containers.map(({ Id, Names, State }): Entry => [`${node} container`, Names.join(), [Id, State]]),
  ];
}
