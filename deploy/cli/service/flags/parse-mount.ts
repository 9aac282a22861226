// Parses Docker's comma-separated mount syntax: `--mount source=data,target=/a,readonly`.

import { parseBytes } from "../../../../proto/base/units.ts";
import { type SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { Mount, Mount_Type, MountedImage } from "../../../../proto/gen/specs.ts";
import { parseCsvFields } from "../../../../proto/base/csv.ts";

type Draft = { -readonly [K in keyof Mount]: Mount[K] };

const TYPES: Readonly<Record<string, Mount_Type>> = {
  volume: Mount_Type.VOLUME,
  bind: Mount_Type.BIND,
  tmpfs: Mount_Type.TMPFS,
  image: Mount_Type.IMAGE,
};

type Setter = (draft: Draft, field: { readonly key: string; readonly value: string | undefined }) => void;

const source: Setter = (draft, { value }) => void (draft.source = value ?? "");
const target: Setter = (draft, { value }) => void (draft.target = value ?? "");
const readOnly: Setter = (draft, { key, value }) => void (draft.readOnly = flag(key, value));
const multiWriter: Setter = (draft, { key, value }) => void (draft.volumeShared = flag(key, value));

/** "enabled" and "readonly" are the same, because every supported kernel can make submounts read-only. */
const recursive: Setter = (draft, { value = "" }) => {
  const valid = ["enabled", "disabled", "writable", "readonly"];
  if (!valid.includes(value))
    throw invalid(`invalid value for bind-recursive: ${value}: it must be one of ${valid.join(", ")}`);
  draft.bindNonRecursive = value === "disabled";
  draft.bindReadOnlyNonRecursive = value === "writable";
};

const FIELDS: Readonly<Record<string, Setter>> = {
  type: (draft, { value }) => void (draft.type = mountType(value ?? "")),
  source,
  src: source,
  target,
  destination: target,
  dst: target,
  readonly: readOnly,
  ro: readOnly,
  // It has an effect only in Docker for macOS.
  consistency: () => undefined,
  "bind-propagation": (draft, { value }) => void (draft.bindPropagation = value ?? ""),
  "bind-recursive": recursive,
  "bind-nonrecursive": (draft, { key, value }) => void (draft.bindNonRecursive = flag(key, value)),
  "bind-create-src": (draft, { key, value }) => void (draft.bindCreateSrc = flag(key, value)),
  "volume-nocopy": (draft, { key, value }) => void (draft.volumeNoCopy = flag(key, value)),
  "volume-label": (draft, field) => void (draft.volumeLabels = { ...draft.volumeLabels, ...pair(field) }),
  "volume-driver": (draft, { value }) => void (draft.volumeDriver = value ?? ""),
  "volume-opt": (draft, field) => void (draft.volumeOptions = { ...draft.volumeOptions, ...pair(field) }),
  "volume-subpath": (draft, { value }) => void (draft.volumeSubpath = value ?? ""),
  "volume-shared": multiWriter,
  "multi-writer": multiWriter,
  "single-copy": (draft, { key, value }) => void (draft.volumeSingleCopy = flag(key, value)),
  "shared-storage": (draft, { key, value }) => void (draft.sharedStorage = flag(key, value)),
  "per-node": (draft, { key, value }) => void (draft.volumePerNode = flag(key, value)),
  "tmpfs-size": (draft, { value }) => void (draft.tmpfsSizeBytes = parseBytes(value ?? "")),
  "tmpfs-mode": (draft, { value }) => void (draft.tmpfsMode = octal(value ?? "")),
  "tmpfs-opt": (draft, { value }) => void (draft.tmpfsOptions = [...draft.tmpfsOptions, value ?? ""]),
  "image-subpath": (draft, { value }) => void (draft.image = MountedImage.create({ subpath: value ?? "" })),
};

/** The default type is volume. Throws InvalidArgument, naming the field, its value and the valid values. */
export function parseMount(text: string): Mount {
  const draft: Draft = { ...Mount.create(), type: Mount_Type.VOLUME };
  const fields = parseCsvFields(text);
  for (const field of fields) {
    const set = Object.hasOwn(FIELDS, field.key) ? FIELDS[field.key] : undefined;
    if (set === undefined)
      throw invalidMount(text, `unexpected key '${field.key}'; valid keys are ${Object.keys(FIELDS).join(", ")}`);
    set(draft, field);
  }
  if (draft.target === "") throw invalidMount(text, "target is required");
  if (draft.type === Mount_Type.BIND && draft.source === "") throw invalidMount(text, "a bind mount requires a source");
  if (draft.type === Mount_Type.IMAGE && draft.source === "")
    throw invalidMount(text, "an image mount requires a source");
  if (draft.type === Mount_Type.TMPFS && draft.source !== "")
    throw invalidMount(text, "a tmpfs mount cannot have a source");
  for (const [name, type] of Object.entries(TYPES))
    if (draft.type !== type && fields.some(({ key }) => key.startsWith(`${name}-`)))
      throw invalidMount(text, `cannot mix '${name}-*' options with mount type '${nameOf(draft.type)}'`);
  if (draft.type === Mount_Type.IMAGE) draft.image ??= MountedImage.create();
  return draft;
}

const SHARING_KEYS: readonly string[] = ["single-copy", "per-node", "multi-writer", "shared-storage"];

/** Parses `dst=PATH,OPTION...` for --mount-update. The result has only the target and the sharing options. */
export function parseMountUpdate(text: string): Mount {
  const fields = parseCsvFields(text).filter(({ key }) => FIELDS[key] !== target);
  if (fields.length === 0 || !fields.every(({ key }) => SHARING_KEYS.includes(key)))
    throw invalidMount(text, `it must be dst=PATH and any of ${SHARING_KEYS.join(", ")}`);
  return parseMount(text);
}

function mountType(value: string): Mount_Type {
  const name = value.toLowerCase();
  const type = Object.hasOwn(TYPES, name) ? TYPES[name] : undefined;
  if (type !== undefined) return type;
  throw invalid(`invalid mount type "${value}": it must be volume, bind, tmpfs or image`);
}

function nameOf(type: Mount_Type): string {
  return Object.keys(TYPES).find((name) => TYPES[name] === type) ?? "";
}

/** Parses the KEY=VALUE after `volume-opt=` or `volume-label=`. VALUE may contain "=". */
function pair({ key, value = "" }: Parameters<Setter>[1]): Readonly<Record<string, string>> {
  const at = value.indexOf("=");
  const name = at < 0 ? value : value.slice(0, at);
  if (name === "") throw invalid(`invalid value for ${key}: ${value}: it must be KEY=VALUE`);
  return { [name]: at < 0 ? "" : value.slice(at + 1) };
}

function flag(key: string, value: string | undefined): boolean {
  if (value === undefined || value === "true" || value === "1") return true;
  if (value === "false" || value === "0") return false;
  throw invalid(`invalid value for ${key}: ${value}: it must be true or false`);
}

function octal(value: string): number {
  if (!/^[0-7]{1,4}$/.test(value))
    throw invalid(`invalid value for tmpfs-mode: ${value}: it must be octal, such as 1777`);
  return Number.parseInt(value, 8);
}

function invalidMount(text: string, reason: string): SwarmError {
  return invalid(`invalid mount "${text}": ${reason}`);
}
