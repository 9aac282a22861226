// Finds the volumes that `down --volumes` deletes: no more than Docker Compose would.

import { anonymousKey, directoryOfKey } from "../../../../proto/model/volume/project-volumes.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { Transports } from "../../transport/transports.ts";
import { type StackSource, readProject } from "../stack/load.ts";
import { keptVolumePrefix } from "../../../../proto/model/volume/anonymous.ts";

const SLOT = /\{\{\s*\.Task\.Slot\s*\}\}/g;

/**
 * Divides the volumes with the stack's label. Only the enabled services' named and anonymous volumes are deleted. A
 * bound directory's volume has the only copy of what was written there, and Compose never deletes a bind's source.
 */
export async function projectVolumes(
  client: Pick<Transports, "control" | "signal">,
  project: StackSource & { readonly name: string },
): Promise<Partial<Record<"deleted" | "kept", readonly string[]>>> {
  const { name: stack } = project;
  const { services = {}, volumes: declared = {} } = readProject(project).model;
  const sources = Object.entries(declared)
    .filter(([key, { external }]) => external !== true && directoryOfKey(key) === undefined)
    .map(([key, { name }]) => name || `${stack}_${key}`);
  const prefixes = Object.keys(services).flatMap((service) => [
    `${stack}_${anonymousKey({ service, target: "" })}`.replace(SLOT, ""),
    keptVolumePrefix(`${stack}_${service}`),
  ]);
  const isDeleted = (name: string): boolean =>
    sources.some((source) => isNameOf({ name, source })) || prefixes.some((prefix) => name.startsWith(prefix));
  const pages = (await client.control()).listStackVolumes({ stack, name: "" }, { signal: client.signal });
  const names = (await collectPages(pages)).volumes.map(({ name }) => name);
  return Object.groupBy(names, (name) => (isDeleted(name) ? "deleted" : "kept"));
}

function isNameOf({ name, source }: Readonly<Record<"name" | "source", string>>): boolean {
  const [slot = ""] = /^\d+/.exec(name.slice(source.search(SLOT))) ?? [];
  return name === source || (slot !== "" && name === source.replace(SLOT, slot));
}
