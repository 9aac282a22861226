// Reads the service keys that have several forms into their long form. Ports and mounts have their own files.

import { resolve } from "node:path";
import { asWarning } from "../../../../proto/base/warning.ts";
import { splitWords } from "../../../../proto/parse/words.ts";
import { type Named, sortedBy, withErrorContext } from "../location.ts";
import { absolutePath } from "../read-context.ts";
import type { Attachment, Dependency, EnvFile, FileUse, Ulimit } from "../types.ts";
import {
  type Field,
  type Reader,
  composeOnly,
  fields,
  list,
  named,
  noteComposeOnly,
  objects,
  oneOrList,
  pathOf,
  located,
  fieldError,
} from "./field.ts";
import { fileMode, flag, integer, listed, number, oneOf, options, ignoredKey, text, texts } from "./values.ts";

/** Reads a mapping, or a string that is short for `{ key: string }`. */
export function shortFor<T>(key: string, read: Reader<T>): Reader<T> {
  return (field) => {
    const { node } = field;
    if (node.kind === "mapping") return read(field);
    if (node.kind !== "string") throw fieldError(field, "must be a string or a mapping");
    return read({ ...field, node: { kind: "mapping", at: node.at, entries: new Map([[key, node]]) } });
  };
}

export function command(field: Field): readonly string[] | null {
  if (field.node.kind === "list") return list(text)(field);
  if (field.node.kind === "null") return composeOnly(() => null)(field);
  const line = text(field);
  if (line.includes("\u00A0"))
    field.reading.warnings.add(
      field.node.at,
      asWarning("read-as-written", "the command contains a no-break space, which does not separate arguments"),
    );
  return withErrorContext(field.node.at, pathOf(field), () => splitWords(line, field.reading.dialect));
}

export function healthTest(field: Field): readonly string[] {
  return field.node.kind === "list" ? list(text)(field) : ["CMD-SHELL", text(field)];
}

/** Each item is "NAME:ADDRESS". */
export function hosts(field: Field): readonly string[] {
  const entry = (written: string): readonly string[] => {
    const at = written.indexOf(written.includes("=") ? "=" : ":");
    if (at >= 0) return [`${written.slice(0, at)}:${written.slice(at + 1).replace(/^\[(.+)\]$/, "$1")}`];
    field.reading.losses.add(field.node.at, {
      setting: "extra_hosts",
      message: `extra host "${written}" is ignored: use NAME:ADDRESS`,
    });
    return [];
  };
  if (field.node.kind === "list") return texts(field).flatMap(entry);
  const byName = Object.entries(named(oneOrList(text))(field));
  const all = byName.flatMap(([name, addresses]) => addresses.flatMap((address) => entry(`${name}=${address}`)));
  return sortedBy(all, String);
}

export const fileReference: Reader<FileUse> = shortFor(
  "source",
  fields({ source: text, target: text, uid: text, gid: text, mode: fileMode }, ignoredKey),
);

const longEnvFile = shortFor("path", fields({ path: text, required: flag, format: oneOf("raw") }));

export function envFile(field: Field): EnvFile {
  const { node, reading } = field;
  if (node.kind === "mapping") noteComposeOnly(field);
  const entry = longEnvFile(field);
  const { path } = entry;
  if (path === undefined) throw fieldError(field, "path is required");
  return {
    ...entry,
    absolute: reading.dialect === "stack" ? resolve(reading.directory, path) : absolutePath(path, reading),
  };
}

const dependency = fields({
  condition: oneOf("service_started", "service_healthy", "service_completed_successfully"),
  restart: flag,
  required: flag,
});

export function dependsOn(field: Field): readonly string[] | Named<Dependency> {
  if (field.reading.dialect === "stack" && field.node.kind === "list") return texts(field);
  noteComposeOnly(field);
  const usual = located(field, { condition: "service_started", required: true } as const);
  if (field.node.kind === "list") return listed(field, (name) => [name, usual]);
  return objects((entry) => ({ ...usual, ...dependency(entry) }))(field);
}

const attachment = fields({
  aliases: texts,
  driver_opts: options,
  ipv4_address: text,
  ipv6_address: text,
  interface_name: composeOnly(text),
  link_local_ips: composeOnly(texts),
  mac_address: composeOnly(text),
  priority: composeOnly(number),
  gw_priority: composeOnly(number),
});

export function attachments(field: Field): Named<Attachment | null> {
  if (field.node.kind === "list") return listed(field, (name) => [name, null]);
  return objects((entry) => (entry.node.kind === "null" ? null : attachment(entry)))(field);
}

const softAndHard = fields({ soft: integer, hard: integer });

export function ulimit(field: Field): Ulimit {
  if (field.node.kind !== "mapping") return integer(field);
  const limit = softAndHard(field);
  for (const key of ["soft", "hard"] as const)
    if (limit[key] === undefined) throw fieldError(field, `${key} is required`);
  return limit;
}
