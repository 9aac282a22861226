// Divides a directory's volume into the parts that are sent, kept or replaced independently of each other. A file belongs
// to the innermost one. Parts have names as in a FileList.

import { REPOSITORY, companionsOf, innermost } from "../../../../../proto/model/volume/file-list.ts";
import type { LocalSource } from "../../../../docker/compose/up/binds.ts";
import { byteString } from "../../../pack.ts";
import type { Choices } from "../choices.ts";

export interface Zone {
  readonly name: string;
  /**
   * - "merge": its edits are sent.
   * - "follow": its edits are sent together with others, unless they conflict.
   * - "absent": the checkout has no files there, as a fresh clone has none where a service stores its data.
   */
  readonly rule: "absent" | "follow" | "keep" | "merge" | "replace";
}

export type Zones = ReadonlyMap<string, Zone>;

export function nameOf(subpath: string): string {
  return `/${byteString(subpath)}`;
}

export function textOf(name: string): string {
  return Buffer.from(name.slice(1), "latin1").toString();
}

export function pathOf({ path }: LocalSource, name: string): string {
  return name === "/" ? path : `${path}/${textOf(name)}`;
}

export function zonesOf(source: LocalSource, { keep, replace }: Choices, hasFiles: (name: string) => boolean): Zones {
  const zones = new Map<string, Zone>();
  const add = (name: string, rule: Zone["rule"]): void => void zones.set(name, { name, rule });
  for (const name of source.written.map(nameOf)) add(name, hasFiles(name) ? "merge" : "absent");
  for (const [rule, subpaths] of [
    ["keep", keep],
    ["replace", replace],
  ] as const) {
    const names = subpaths.map(nameOf);
    // The journal of a database goes with it, unless it is a bind of its own.
    const journals = names
      .flatMap((name) => (name === "/" ? [] : companionsOf(name)))
      .filter((name) => !zones.has(name));
    for (const name of [...names, ...journals]) add(name, rule);
  }
  if (!zones.has(REPOSITORY) && zones.get("/")?.rule === "merge")
    add(REPOSITORY, hasFiles(REPOSITORY) ? "follow" : "absent");
  return zones;
}

export function zoneOf(name: string, zones: Zones): Zone {
  return innermost(name, zones) ?? { name: "/", rule: "absent" };
}
