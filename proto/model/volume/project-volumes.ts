// The names of the volumes that `tsswarm up` creates for a project's directories, files and anonymous volumes. A name can
// be decoded, so that it identifies its directory even when no file, service or reachable node does.

const DIRECTORY = "dir.";
const FILE = "file.";
const ANONYMOUS = "anon.";

/** Takes a path relative to the project: "./data/db" gives "dir.data.db", and "./conf.d" gives "dir.conf_x2e_d". */
export function directoryKey(path: string): string {
  return DIRECTORY + encode(path.replace(/^\.\//, ""));
}

/** Like `directoryKey`: "./app.db" gives "file.app_x2e_db". */
export function fileKey(path: string): string {
  return FILE + directoryKey(path).slice(DIRECTORY.length);
}

export function fileOfVolume({ name, stack }: Readonly<Record<"name" | "stack", string>>): string | undefined {
  const prefix = `${stack}_${FILE}`;
  return name.startsWith(prefix) ? directoryOfKey(DIRECTORY + name.slice(prefix.length)) : undefined;
}

/** Returns undefined for any key that `directoryKey` does not produce. */
export function directoryOfKey(key: string): string | undefined {
  const decoded = key
    .slice(DIRECTORY.length)
    .replaceAll(".", "/")
    .replace(/_x([\da-f]{1,4})_/g, (_escape, code: string) => String.fromCharCode(parseInt(code, 16)));
  const isNormalized = decoded === "." || /^(\.\.\/)*((?!\.\.?\/)[^/]+\/)*$/.test(`${decoded}/`);
  return isNormalized && directoryKey(decoded) === key ? projectPath(decoded) : undefined;
}

export function directoryOfVolume({ name, stack }: Readonly<Record<"name" | "stack", string>>): string | undefined {
  return name.startsWith(`${stack}_`) ? directoryOfKey(name.slice(stack.length + 1)) : undefined;
}

/** Spells a normalized relative path as Compose files do: ".", "./data" or "../data". */
export function projectPath(relative: string): string {
  return /^\.{0,2}(\/|$)/.test(relative) ? relative || "." : `./${relative}`;
}

/** Each slot has its own volume, so that scaling the service does not add a second writer. */
export function anonymousKey({ service, target }: Readonly<Record<"service" | "target", string>>): string {
  return `${ANONYMOUS}${encode(service + target)}.{{.Task.Slot}}`;
}

export function anonymousKeyPrefix(service: string): string {
  return `${ANONYMOUS}${encode(service)}.`;
}

/** The name that a single replica's volume is listed under. */
export function inFirstSlot(source: string): string {
  return source.replace("{{.Task.Slot}}", "1");
}

export function isKeptAnonymous({ name, stack }: Readonly<Record<"name" | "stack", string>>): boolean {
  return name.startsWith(`${stack}_${ANONYMOUS}`);
}

function encode(path: string): string {
  const escape = (character: string): string => `_x${character.charCodeAt(0).toString(16)}_`;
  return path.replace(/[^\w/-]|_(?=x[\da-f])/g, escape).replaceAll("/", ".");
}
