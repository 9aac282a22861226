// A readable diff of two service specs, one line per field. Paths are the same as in validation errors
// ("task.container.image"), and values are formatted as for flags.

import { isObject } from "../../base/json.ts";
import { printBytes, printCpus, printDuration } from "../../base/units.ts";
import {
  CronSchedule_Concurrency,
  DisconnectPolicy_Action,
  EndpointSpec_Mode,
  type Mount,
  Mount_Type,
  NamespaceMode,
  Placement_Strategy,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  RestartPolicy_Condition,
  type ServiceSpec,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
  VolumePolicy,
} from "../../gen/specs.ts";
import { describeFileReferences } from "../secrets/files.ts";
import { imageWithDigest, shortImageName } from "../image/service-image.ts";
import { routesOf } from "../routes/routes.ts";
import { printRoute } from "../routes/text.ts";
import { describeSeccomp } from "../task/seccomp.ts";
import { backupSchedulesOf, printBackupSchedule } from "../volume/backup-schedule.ts";
import { modeOf } from "./mode.ts";
import { normalizeServiceSpec } from "../objects.ts";
import { FILES_ENTRY, PLANNED_DIGEST } from "../image/project-files.ts";
import { declaredMounts } from "../volume/anonymous.ts";
import { isBoundFile } from "../volume/bound-file.ts";

interface Pair {
  readonly before: unknown;
  readonly after: unknown;
}

interface FieldPath {
  readonly path: string;
  /** The TypeScript name of the field that holds the value. */
  readonly key: string;
}

/** Argument lists, whose order matters. */
const ORDERED: readonly string[] = ["command", "args", "test"];
/** Fields with user-defined keys. */
const MAPS: readonly string[] = ["labels", "sysctls"];
const ENUMS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  action: DisconnectPolicy_Action,
  concurrency: CronSchedule_Concurrency,
  condition: RestartPolicy_Condition,
  failureAction: UpdateConfig_FailureAction,
  ipcMode: NamespaceMode,
  mode: EndpointSpec_Mode,
  onVolumeUnavailable: VolumePolicy,
  order: UpdateConfig_Order,
  pidMode: NamespaceMode,
  protocol: PortConfig_Protocol,
  publishMode: PortConfig_PublishMode,
  strategy: Placement_Strategy,
  type: Mount_Type,
};
const ENV = "env";
const SECCOMP = "task.container.seccomp";

/**
 * Returns lines such as "~ task.container.image: web:1 -> web:2", "+ task.container.env[A]: 1" and "- labels[tier]:
 * web". Without `before`, lists every field that is set. Pass them through `shownDifferences` before printing them.
 */
export function specDifferences(before: ServiceSpec | undefined, after: ServiceSpec): readonly string[] {
  const root = { path: "", key: "" };
  const [from, to] = [before, after].map((spec) => normalizeServiceSpec(spec).task.container);
  // Show digests only if the short names are identical.
  const nameOf =
    from !== undefined && to !== undefined && shortImageName(from) === shortImageName(to)
      ? imageWithDigest
      : shortImageName;
  if (before === undefined) return compare({ before: {}, after: withoutDefaults(comparable(after, nameOf)) }, root);
  return compare({ before: comparable(before, nameOf), after: comparable(after, nameOf) }, root);
}

/** Like `specDifferences`, for any other object. */
export function fieldDifferences(before: object | undefined, after: object): readonly string[] {
  const pair = before === undefined ? { before: {}, after: withoutDefaults({ ...after }) } : { before, after };
  return compare(pair, { path: "", key: "" });
}

/**
 * Prepares a spec for comparison: the mode becomes a name plus its fields, and the image, digest and platforms become
 * one string.
 */
function comparable(spec: ServiceSpec, nameOf: typeof imageWithDigest): Readonly<Record<string, unknown>> {
  const normalized = { ...normalizeServiceSpec(spec), dockerForm: undefined };
  const { container, placement } = normalized.task;
  const files = {
    secrets: describeFileReferences(container, "secret"),
    configs: describeFileReferences(container, "config"),
    mounts: declaredMounts(container.mounts).map(withReadableFiles),
  };
  const image = {
    ...container,
    ...files,
    image: nameOf(container),
    imageDigest: "",
    localImage: undefined,
    pinsLater: undefined,
  };
  const task = {
    ...normalized.task,
    container: image,
    limits: { ...normalized.task.limits, inheritsPids: undefined },
    placement: { ...placement, imagePlatforms: [] },
  };
  const routes = routesOf(spec).map(printRoute);
  const backups = backupSchedulesOf(spec).map(printBackupSchedule);
  return {
    ...normalized,
    task,
    routes,
    backups,
    mode: modeOf(normalized),
    [normalized.mode.$case]: normalized.mode.value,
  };
}

/** Shows project files by their path, which is the source, and a short version. */
function withReadableFiles(mount: Mount): object {
  const { digest = "", files, subpath = "" } = mount.image ?? {};
  if (files === undefined) {
    const seed = mount.volumeSeed?.files;
    const version = isBoundFile(mount) || mount.filesChange !== undefined ? seed?.content.slice(0, 12) : undefined;
    const replaced = mount.filesChange?.replaces === true ? mount.filesChange.atMs : undefined;
    // The options and labels come last, because a line is hidden from them to its end.
    const { volumeLabels, volumeOptions, ...others } = mount;
    return {
      ...others,
      volumeSeed: seed?.path,
      filesChange: undefined,
      version,
      replaced,
      volumeOptions,
      volumeLabels,
    };
  }
  const { privateCopy } = files;
  const version = digest === PLANNED_DIGEST ? "new" : digest.replace("sha256:", "").slice(0, 12);
  const below = subpath.slice(FILES_ENTRY.length + 1);
  return { ...mount, type: "files", image: undefined, subpath: below, privateCopy, version };
}

/** Drops fields that are empty, false or zero. */
function withoutDefaults(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const parts = Object.entries(fields).map(
    ([name, value]) => [name, isObject(value) ? withoutDefaults(value) : value] as const,
  );
  return Object.fromEntries(
    parts.filter(([, value]) => {
      if (value === undefined || value === "" || value === 0 || value === false) return false;
      if (Array.isArray(value)) return value.length > 0;
      return !isObject(value) || Object.keys(value).length > 0;
    }),
  );
}

function compare(pair: Pair, field: FieldPath): readonly string[] {
  const { before, after } = pair;
  if (before === after) return [];
  if (Array.isArray(before) || Array.isArray(after)) return compareLists(pair, field);
  if (isObject(before) || isObject(after)) return compareFields(pair, field);
  return [line(pair, field)];
}

function compareFields({ before, after }: Pair, field: FieldPath): readonly string[] {
  const left = isObject(before) ? before : {};
  const right = isObject(after) ? after : {};
  const names = new Set([...Object.keys(left), ...Object.keys(right)]);
  const lines = [...names].flatMap((name) =>
    compare({ before: left[name], after: right[name] }, { path: inner(field, name), key: name }),
  );
  // For a message without fields, only its presence can differ.
  if (lines.length === 0 && isObject(before) !== isObject(after) && field.path !== "")
    return [`${isObject(after) ? "+" : "-"} ${field.path}: {}`];
  return lines;
}

function compareLists({ before, after }: Pair, field: FieldPath): readonly string[] {
  const left = textsOf(before, field.key);
  const right = textsOf(after, field.key);
  if (ORDERED.includes(field.key)) {
    const pair = { before: wordsOf(left), after: wordsOf(right) };
    return pair.before === pair.after ? [] : [line(pair, field)];
  }
  if (field.key === ENV) return compareEnv({ left, right }, field);
  const gone = without(left, right);
  const come = without(right, left);
  if (gone.length === 0 && come.length === 0 && left.some((text, index) => text !== right[index]))
    return [`~ ${field.path}: ${left.join(", ")} -> ${right.join(", ")}`];
  return [...gone.map((text) => `- ${field.path}: ${text}`), ...come.map((text) => `+ ${field.path}: ${text}`)];
}

/** Compares variables by name. Duplicates and reordering are shown as for any other list. */
function compareEnv(
  lists: { readonly left: readonly string[]; readonly right: readonly string[] },
  field: FieldPath,
): readonly string[] {
  const [before, after] = [lists.left, lists.right].map((list) => new Map(list.map(splitVariable)));
  if (before?.size !== lists.left.length || after?.size !== lists.right.length)
    return compareLists({ before: lists.left, after: lists.right }, { ...field, key: "" });
  const found = compareFields(
    { before: Object.fromEntries(before), after: Object.fromEntries(after) },
    { path: field.path, key: MAPS[0] ?? "" },
  );
  if (found.length > 0 || lists.left.every((text, index) => text === lists.right[index])) return found;
  return [`~ ${field.path}: ${lists.left.join(", ")} -> ${lists.right.join(", ")}`];
}

export function splitVariable(text: string): readonly [string, string] {
  const at = text.indexOf("=");
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}

/** The items of `list` that `other` lacks, counting duplicates. */
function without(list: readonly string[], other: readonly string[]): readonly string[] {
  const rest = [...other];
  return list.filter((text) => {
    const at = rest.indexOf(text);
    if (at >= 0) rest.splice(at, 1);
    return at < 0;
  });
}

function line({ before, after }: Pair, { path, key }: FieldPath): string {
  const isMap = path.endsWith("]");
  const text = (value: unknown): string => (path === SECCOMP ? describeSeccomp(String(value)) : textOf(value, key));
  const hadNone = before === undefined || (before === "" && !isMap);
  const hasNone = after === undefined || (after === "" && !isMap);
  if (hadNone) return `+ ${path}: ${text(after)}`;
  if (hasNone) return `- ${path}: ${text(before)}`;
  return `~ ${path}: ${text(before)} -> ${text(after)}`;
}

function inner({ path, key }: FieldPath, name: string): string {
  if (MAPS.includes(key)) return `${path}[${name}]`;
  return path === "" ? toSnakeCase(name) : `${path}.${toSnakeCase(name)}`;
}

export function toSnakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

function wordsOf(texts: readonly string[]): string {
  return texts.map((text) => (/^[^\s"']+$/.test(text) ? text : JSON.stringify(text))).join(" ");
}

function textsOf(list: unknown, key: string): readonly string[] {
  return Array.isArray(list) ? list.map((item) => textOf(item, key)) : [];
}

/** Formats a value as a user would write it. For a message, lists the fields that are set. */
function textOf(value: unknown, key: string): string {
  if (Array.isArray(value)) return textsOf(value, key).join(",");
  if (isObject(value))
    return Object.entries(withoutDefaults(value))
      .map(([name, each]) => `${toSnakeCase(name)}=${textOf(each, name)}`)
      .join(",");
  if (typeof value !== "number") return String(value);
  const word = Object.entries(ENUMS[key] ?? {}).find(([, number]) => number === value)?.[0];
  if (word !== undefined) return word.toLowerCase().replaceAll("_", "-");
  if (key.endsWith("Ms")) return printDuration(value);
  if (key.endsWith("Bytes")) return value < 0 ? "-1" : printBytes(value);
  return key === "nanoCpus" ? printCpus(value) : String(value);
}
