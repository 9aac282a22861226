// Finds the CDI devices that the specification files on this host define. The files are read on each use, because
// drivers and operators regenerate them.

import { readFile, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { errorText, hasErrno, invalid } from "../../../proto/base/errors.ts";
import { isCdiName } from "../../../proto/model/task/device.ts";
import { type Fields, objectOf, objects, text } from "./edits.ts";

export interface CdiDevice {
  /** The path of the file. */
  readonly file: string;
  /** The container edits of the whole file and of this device. They are validated only if the device is used. */
  readonly commonEdits: unknown;
  readonly edits: unknown;
}

export interface CdiCatalog {
  /** By fully qualified name. */
  readonly devices: ReadonlyMap<string, CdiDevice>;
  /** Why files or devices were skipped. */
  readonly problems: readonly string[];
}

const FILE_BYTES_MAX = 1_048_576;
const FILES_MAX = 1_024;

/** A later directory overrides an earlier one. A name that one directory defines twice is skipped. */
export async function readCdiCatalog(dirs: readonly string[]): Promise<CdiCatalog> {
  const devices = new Map<string, CdiDevice>();
  const problems: string[] = [];
  const skip = (path: string, error: unknown): readonly never[] => {
    if (!hasErrno(error, "ENOENT")) problems.push(`${path}: ${errorText(error)}`);
    return [];
  };
  for (const dir of dirs) {
    const found: (readonly [string, CdiDevice])[] = [];
    for (const file of await filesIn(dir).catch((error: unknown) => skip(dir, error)))
      found.push(...(await devicesIn(file).catch((error: unknown) => skip(file, error))));
    for (const [name, definitions] of Map.groupBy(found, ([name]) => name)) {
      const [first, second] = definitions.map(([, device]) => device);
      if (first !== undefined) devices.set(name, first);
      if (second === undefined) continue;
      devices.delete(name);
      problems.push(`${name} is defined in both ${first?.file} and ${second.file}`);
    }
  }
  return { devices, problems };
}

async function filesIn(dir: string): Promise<readonly string[]> {
  const names = (await readdir(dir)).filter((name) => /\.(json|yaml)$/.test(name)).sort();
  if (names.length > FILES_MAX) throw invalid(`it has more than ${FILES_MAX} specifications`);
  return names.map((name) => join(dir, name));
}

async function devicesIn(file: string): Promise<readonly (readonly [string, CdiDevice])[]> {
  const spec = await parse(file);
  if (!/^v?[01]\.\d+\.\d+$/.test(text(spec, "cdiVersion"))) throw invalid("cdiVersion must be 0.x.y or 1.x.y");
  return objects(spec, "devices").map((device) => {
    const name = `${text(spec, "kind")}=${text(device, "name")}`;
    if (!isCdiName(name)) throw invalid(`the kind and name "${name}" must have the form vendor.com/class=name`);
    return [name, { file, commonEdits: spec["containerEdits"], edits: device["containerEdits"] }];
  });
}

async function parse(file: string): Promise<Fields> {
  const stats = await stat(file);
  if (!stats.isFile() || stats.size > FILE_BYTES_MAX) throw invalid("it must be a regular file of at most 1 MiB");
  const content = await readFile(file, "utf8");
  if (file.endsWith(".json")) return objectOf(JSON.parse(content), "the file");
  const { parseYaml } = await import("./yaml.ts");
  return objectOf(parseYaml(content), "the file");
}
