// The networks, volumes, secrets and configs at the top of a file, and what they share: being external, under a name of their own.
// Contents of files are not read here.

import { resolve } from "node:path";
import { absolutePath } from "../reading.ts";
import type { FileObject, Network, Resource, Volume } from "../types.ts";
import { type Field, type Reader, composeOnly, extension, fields, list, member, placed, wrong } from "./field.ts";
import { anything, flag, labels, options, passedOver, size, text } from "./values.ts";

const oldExternal = fields({ name: text });
const extensions = extension(anything);

function external(field: Field): boolean {
  return field.node.kind === "mapping" || flag(field);
}

/** Gives what is external its name. Only that keeps its x- keys with `docker stack`. */
function resource<T extends Resource>(read: Reader<T>): Reader<T> {
  return (field) => {
    const found = read(field);
    if (found.external === true) return Object.assign({ name: "" }, found, { name: externalName(field, found) });
    if (field.reading.dialect === "compose") return found;
    const extras = Object.keys(found).filter((key) => key.startsWith("x-") && key !== "x-cluster-spec");
    return { ...found, ...Object.fromEntries(extras.map((key) => [key, undefined])) };
  };
}

function externalName(field: Field, { name = "" }: Resource): string {
  const written = member(field, "external");
  const old = written?.node.kind === "mapping" ? (oldExternal(written).name ?? "") : "";
  if (old === "") return name;
  if (name !== "" && name !== old) throw wrong(field, "external.name and name conflict; only use name");
  return old;
}

function orEmpty<T extends object>(read: Reader<T>): Reader<Partial<T>> {
  return (field) => (field.node.kind === "null" ? placed<Partial<T>>(field, {}) : read(field));
}

const ipam = fields({
  driver: text,
  config: list(
    fields({
      subnet: text,
      gateway: composeOnly(text),
      ip_range: composeOnly(text),
      aux_addresses: composeOnly(options),
    }),
  ),
  options: composeOnly(options),
});

const NETWORK = {
  name: text,
  driver: text,
  driver_opts: options,
  ipam,
  external,
  internal: flag,
  attachable: flag,
  labels,
  enable_ipv4: composeOnly(flag),
  enable_ipv6: composeOnly(flag),
};

export const network: Reader<Network> = orEmpty(resource(fields(NETWORK, extensions)));

const topologies = list(fields({ segments: labels }, passedOver));
const CLUSTER_VOLUME = {
  group: text,
  access_mode: anything,
  accessibility_requirements: fields({ requisite: topologies, preferred: topologies }, passedOver),
  capacity_range: fields({ required_bytes: size(text), limit_bytes: size(text) }, passedOver),
  secrets: anything,
  availability: text,
};
const VOLUME = {
  name: text,
  driver: text,
  driver_opts: options,
  external,
  labels,
  "x-cluster-spec": fields(CLUSTER_VOLUME, passedOver),
};
const anyVolume = orEmpty(resource(fields(VOLUME, extensions)));

export function volume(field: Field): Volume {
  const found = anyVolume(field);
  const other = (["driver", "driver_opts", "labels"] as const).find((key) => Object.keys(found[key] ?? {}).length > 0);
  if (found.external === true && other !== undefined)
    throw wrong(field, `has conflicting parameters "external" and "${other}"`);
  return found;
}

const FILE = { name: text, file: text, environment: composeOnly(text), external, labels, template_driver: text };

function withFile(read: Reader<FileObject>): Reader<FileObject> {
  return (field) => {
    const found = resource(read)(field);
    const { file, driver = "" } = found;
    if (found.external === true) return found;
    if (driver !== "" && file !== undefined) throw wrong(field, "driver and file conflict; only use one");
    if (file !== undefined) return { ...found, file: absolutePath(file, field.reading) };
    return driver === "" && field.reading.dialect === "stack"
      ? { ...found, file: resolve(field.reading.folder) }
      : found;
  };
}

export const secret: Reader<FileObject> = withFile(fields({ ...FILE, driver: text, driver_opts: options }, extensions));
export const config: Reader<FileObject> = withFile(fields({ ...FILE, content: composeOnly(text) }, extensions));
