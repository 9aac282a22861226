// Reads the top-level networks, volumes, secrets and configs, including their common `external` and `name` keys. File
// contents are not read here.

import { mapNamed } from "../location.ts";
import { absolutePath } from "../read-context.ts";
import type { FileObject, Network, Resource, Volume } from "../types.ts";
import { otherVolumeExtension, volumeExtension } from "./backups.ts";
import {
  type Field,
  type Reader,
  composeOnly,
  extension,
  fields,
  list,
  member,
  located,
  fieldError,
  orNull,
} from "./field.ts";
import { anything, flag, labels, options, ignoredKey, size, text } from "./values.ts";
import { noteInput } from "../usage.ts";

const oldExternal = fields({ name: text });
const extensions = extension(anything);

function external(field: Field): boolean {
  return field.node.kind === "mapping" || flag(field);
}

/** Resolves the name of an external resource. */
function resource<T extends Resource>(read: Reader<T>): Reader<T> {
  return (field) => {
    const found = read(field);
    return found.external === true ? Object.assign({ name: "" }, found, { name: externalName(field, found) }) : found;
  };
}

function externalName(field: Field, { name = "" }: Resource): string {
  const written = member(field, "external");
  const old = written?.node.kind === "mapping" ? (oldExternal(written).name ?? "") : "";
  if (old === "") return name;
  if (name !== "" && name !== old) throw fieldError(field, "external.name and name conflict; only use name");
  return old;
}

/** The definition may be empty. `docker stack` keeps its x- keys only if it is external. */
function networkOrVolume(read: Reader<Network>): Reader<Network> {
  return (field) => {
    const found: Network = field.node.kind === "null" ? located(field, {}) : resource(read)(field);
    if (found.external === true || field.reading.dialect === "compose") return found;
    return mapNamed<unknown, unknown>(found, (value, key) =>
      /^x-(?!(cluster-spec|tsswarm)$)/.test(key) ? undefined : value,
    );
  };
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

export const network: Reader<Network> = networkOrVolume(fields(NETWORK, extensions));

const topologies = list(fields({ segments: labels }, ignoredKey));
const CLUSTER_VOLUME = {
  group: text,
  access_mode: anything,
  accessibility_requirements: fields({ requisite: topologies, preferred: topologies }, ignoredKey),
  capacity_range: fields({ required_bytes: size(text), limit_bytes: size(text) }, ignoredKey),
  secrets: anything,
  availability: text,
};
const VOLUME = {
  name: text,
  driver: text,
  driver_opts: options,
  external,
  labels,
  "x-cluster-spec": fields(CLUSTER_VOLUME, ignoredKey),
  "x-tsswarm": orNull(volumeExtension),
};
const anyVolume = networkOrVolume(fields(VOLUME, extension(otherVolumeExtension)));

export function volume(field: Field): Volume {
  const found = anyVolume(field);
  const other = (["driver", "driver_opts", "labels"] as const).find((key) => Object.keys(found[key] ?? {}).length > 0);
  if (found.external === true && other !== undefined)
    throw fieldError(field, `has conflicting parameters "external" and "${other}"`);
  const { device = "", o = "" } = found.driver_opts ?? {};
  if (!field.reading.isUp || device === "" || !o.includes("bind")) return found;
  if (!device.startsWith("/")) {
    if (field.reading.files.isPasted === true)
      throw fieldError(field, `a pasted file has no directory for "${device}": use an absolute path`);
    noteInput(field.reading, "file", "a volume's device");
  }
  return { ...found, driver_opts: { ...found.driver_opts, device: absolutePath(device, field.reading) } };
}

const FILE = { name: text, file: text, environment: composeOnly(text), external, labels, template_driver: text };

function withFile(read: Reader<FileObject>): Reader<FileObject> {
  return (field) => {
    const found = resource(read)(field);
    const { file, driver = "" } = found;
    if (found.external === true) return found;
    if (driver !== "" && file !== undefined) throw fieldError(field, "driver and file conflict; only use one");
    if (file !== undefined) return { ...found, file: absolutePath(file, field.reading) };
    const lacksSource = driver === "" && (found.content ?? found.environment) === undefined;
    return lacksSource && field.reading.dialect === "stack" ? { ...found, file: field.reading.directory } : found;
  };
}

export const secret: Reader<FileObject> = withFile(fields({ ...FILE, driver: text, driver_opts: options }, extensions));
export const config: Reader<FileObject> = withFile(fields({ ...FILE, content: composeOnly(text) }, extensions));
