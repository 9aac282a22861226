// Reads /etc/tsswarm/daemon.json, and names the key for each daemon flag.

import { closeSync, constants, fstatSync, openSync, readFileSync } from "node:fs";
import { errorText, hasErrno, invalid } from "../proto/base/errors.ts";
import { decodeText } from "../proto/base/text-file.ts";
import { type Json, asObject, parseConfig } from "./docker/credentials/config-file.ts";

export const DEFAULT_STATE_DIR = "/var/lib/tsswarm";
export const DEFAULT_CONFIG_FILE = "/etc/tsswarm/daemon.json";
/** Replaces the default file. An empty value means no file. */
export const CONFIG_FILE_VARIABLE = "TSSWARM_CONFIG_FILE";
/** Sets --haproxy. */
export const HAPROXY_VARIABLE = "TSSWARMD_HAPROXY";
export const DOCKERD_SOCKET_VARIABLE = "TSSWARMD_DOCKERD_SOCKET";
const BYTES_MAX = 1_048_576;

/** Docker's keys, by flag name, where the two differ. */
const DOCKER_KEYS: Readonly<Record<string, string>> = {
  "advertise-addr": "swarm-default-advertise-addr",
  "cdi-spec-dir": "cdi-spec-dirs",
  "default-address-pool": "default-address-pools",
  "default-ulimit": "default-ulimits",
  "docker-group": "group",
  host: "hosts",
  "insecure-registry": "insecure-registries",
  label: "labels",
  "node-generic-resource": "node-generic-resources",
  "registry-mirror": "registry-mirrors",
  "run-dir": "exec-root",
  "state-dir": "data-root",
  "storage-opt": "storage-opts",
};

export interface ConfigFile {
  readonly path: string;
  readonly settings: Json;
}

/** The keys that set a flag, with the preferred one first. */
export function keysOfFlag(name: string): readonly [string, ...string[]] {
  const dockerKey = DOCKER_KEYS[name];
  return dockerKey === undefined ? [name] : [dockerKey, name];
}

/** Only the default file may be missing. Throws InvalidArgument, naming the file. */
export function readConfigFile(path: string): ConfigFile {
  try {
    const text = path === "" ? "" : readText(path);
    return { path, settings: text.trim() === "" ? {} : asObject(parseConfig(text), "the content") };
  } catch (error) {
    if (path === DEFAULT_CONFIG_FILE && hasErrno(error, "ENOENT")) return { path, settings: {} };
    throw invalid(`cannot read ${path}: ${errorText(error)}`);
  }
}

/** The state directory of a daemon that is started without flags. */
export function configuredStateDir(env: Readonly<Record<string, string | undefined>>): string {
  const { settings } = readConfigFile(env[CONFIG_FILE_VARIABLE] ?? DEFAULT_CONFIG_FILE);
  const values = keysOfFlag("state-dir").map((key) => settings[key]);
  return values.find((value): value is string => typeof value === "string" && value !== "") ?? DEFAULT_STATE_DIR;
}

/** The HAProxy that is selected for a daemon that is started without flags. */
export function configuredHaproxy(env: Readonly<Record<string, string | undefined>>): string | undefined {
  const { settings } = readConfigFile(env[CONFIG_FILE_VARIABLE] ?? DEFAULT_CONFIG_FILE);
  const values = [settings["haproxy"], env[HAPROXY_VARIABLE]];
  return values.find((value): value is string => typeof value === "string" && value !== "");
}

/** The storage driver that is requested for a daemon that is started without flags. Empty if there is none. */
export function configuredStorageDriver(env: Readonly<Record<string, string | undefined>>): string {
  const value = readConfigFile(env[CONFIG_FILE_VARIABLE] ?? DEFAULT_CONFIG_FILE).settings["storage-driver"];
  return typeof value === "string" ? value : "";
}

function readText(path: string): string {
  // Without O_NONBLOCK, opening a FIFO would hang.
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stats = fstatSync(fd);
    if (!stats.isFile()) throw new Error("it is not a regular file");
    if (stats.size > BYTES_MAX) throw new Error(`it is larger than ${BYTES_MAX} bytes`);
    return decodeText(readFileSync(fd));
  } finally {
    closeSync(fd);
  }
}
