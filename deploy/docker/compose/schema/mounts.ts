// Reads a service's `volumes`, converting the short form "[SOURCE:]TARGET[:OPTIONS]" to the long form. Bind sources are
// made absolute here, where the file's directory is known.

import { absolutePath } from "../read-context.ts";
import { RELATIVE, SHORT, type ServiceMount } from "../types.ts";
import { type Field, fields, located, fieldError } from "./field.ts";
import { fileMode, flag, labels, oneOf, ignoredKey, size, text, word } from "./values.ts";

const longMount = fields({
  type: text,
  source: text,
  target: text,
  read_only: flag,
  consistency: text,
  bind: fields(
    {
      propagation: text,
      create_host_path: flag,
      recursive: oneOf("enabled", "disabled", "writable", "readonly"),
      selinux: text,
    },
    ignoredKey,
  ),
  volume: fields({ nocopy: flag, subpath: text, labels }, ignoredKey),
  tmpfs: fields({ size: (field) => Number(size(word)(field)), mode: fileMode }, ignoredKey),
  image: fields({ subpath: text }, ignoredKey),
});

const WINDOWS_PATH = /^([a-z]:[\\/]|\\\\[^.\\])/i;
/** A letter followed by a colon starts a Windows path. */
const SECTION = /((?:\p{L}:)?[^:]*)(?::|$)/guy;

export function mount(field: Field): ServiceMount {
  const read: ServiceMount = field.node.kind === "mapping" ? longMount(required(field)) : shortMount(field);
  const { bind, type, source = "" } = read;
  if (type !== "bind" || WINDOWS_PATH.test(source)) return read;
  if (source === "") throw fieldError(field, 'invalid mount config for type "bind": field Source must not be empty');
  if (field.reading.files.isPasted === true && !source.startsWith("/"))
    throw fieldError(field, `a pasted file has no directory for "${source}": use an absolute path or a named volume`);
  // Compose creates a missing source for every mount that has `bind`, which the short form always has.
  const isImplied = field.reading.dialect === "compose" && bind !== undefined && bind.create_host_path === undefined;
  return {
    ...read,
    source: absolutePath(source, field.reading),
    ...(isImplied && { bind: { ...bind, create_host_path: true } }),
    [RELATIVE]: !/^[/~\\]/.test(source),
    [SHORT]: isImplied,
  };
}

function required(field: Field): Field {
  if (field.node.kind === "mapping" && field.node.entries.has("type")) return field;
  throw fieldError(field, "type is required; the short form is SOURCE:TARGET, without a space after the colon");
}

function shortMount(field: Field): ServiceMount {
  const written = text(field);
  const sections = sectionsOf(written);
  if (sections.length === 0 || sections.includes("") || written.endsWith(":"))
    throw fieldError(field, `invalid spec: ${written}: empty section between colons`);
  if (sections.length > 3) throw fieldError(field, `invalid spec: ${written}: too many colons`);
  const [source = "", target, flags = ""] = sections;
  const isCompose = field.reading.dialect === "compose";
  const plainVolume = isCompose ? located(field, {}) : undefined;
  if (target === undefined) return located(field, { type: "volume", target: source, volume: plainVolume });
  const isBind = /^([./~]|\\\\|\p{L}:)/u.test(source);
  const last = (pattern: RegExp): string | undefined => flags.split(",").findLast((each) => pattern.test(each));
  const propagation = last(/^r?(private|shared|slave)$/);
  const ofCompose = isBind && isCompose;
  const bind = ofCompose ? { propagation, selinux: last(/^z$/i) } : { propagation };
  return located(field, {
    type: isBind ? "bind" : "volume",
    source,
    target,
    read_only: last(/^r[ow]$/) === "ro",
    bind: ofCompose || propagation !== undefined ? located(field, bind) : undefined,
    volume: last(/^nocopy$/) !== undefined ? located(field, { nocopy: true }) : isBind ? undefined : plainVolume,
  });
}

function sectionsOf(written: string): readonly string[] {
  // In "d:/data" and "d:/data:ro", d is a volume name, because reading it as a drive letter would leave no target.
  if (/^[a-z]:\/[^:]*(:[a-z,]+)?$/i.test(written)) return written.split(":");
  return [...written.matchAll(SECTION)].slice(0, -1).map(([, section = ""]) => section);
}
