// Reads registry settings from the daemon's flags and environment, and from an existing Docker daemon.json.

import { type Environment, type RegistrySettings, checkInsecure, checkMirror } from "../../../agent/index.ts";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { isObject } from "../../../proto/base/json.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { readSmallFile } from "../../../proto/base/small-file.ts";
import { parseConfig } from "../../docker/credentials/config-file.ts";

const DOCKER_FILE = "/etc/docker/daemon.json";
const ENTRIES_MAX = 1_000;

/** The settings in the file, before precedence is applied. */
interface FileSettings extends RegistrySettings {
  readonly proxies: Readonly<Record<string, string>>;
}

const NO_SETTINGS: FileSettings = { mirrors: [], insecure: [], proxies: {} };
/** Maps the keys of "proxies" to environment variables. */
const PROXIES = { "http-proxy": "HTTP_PROXY", "https-proxy": "HTTPS_PROXY", "no-proxy": "NO_PROXY" } as const;

export interface RegistryOptions {
  readonly settings: RegistrySettings;
  /** Includes the effective proxy settings. */
  readonly environment: Environment;
}

/**
 * As with dockerd, flags override the file, and the file's proxies override the environment. An invalid file is logged
 * and ignored.
 */
export async function registryOptions(
  given: {
    readonly flags: { readonly registryMirrors: readonly string[]; readonly insecureRegistries: readonly string[] };
    readonly environment: Environment;
  },
  logger: Logger,
  file: string = DOCKER_FILE,
): Promise<RegistryOptions> {
  const { flags, environment } = given;
  const { mirrors, insecure, proxies } = await fileSettings(file).catch((error: unknown) => {
    logger.warn(`ignoring the registry settings in ${file}: ${errorText(error)}`);
    return NO_SETTINGS;
  });
  return {
    settings: {
      mirrors: flags.registryMirrors.length > 0 ? flags.registryMirrors : mirrors,
      insecure: flags.insecureRegistries.length > 0 ? flags.insecureRegistries : insecure,
    },
    environment: { ...environment, ...proxies },
  };
}

async function fileSettings(file: string): Promise<FileSettings> {
  const text = (await readSmallFile(file).catch(unlessMissing)) ?? "{}";
  const keys = objectOf(parseConfig(text.trim() || "{}"), "it");
  const proxies = objectOf(keys["proxies"] ?? {}, '"proxies"');
  return {
    mirrors: stringsOf(keys, "registry-mirrors").map(checkMirror),
    insecure: stringsOf(keys, "insecure-registries").map(checkInsecure),
    proxies: Object.fromEntries(
      Object.entries(PROXIES).flatMap(([key, variable]) => {
        const value = proxies[key];
        return typeof value === "string" && value !== "" ? [[variable, value]] : [];
      }),
    ),
  };
}

function objectOf(value: unknown, what: string): Readonly<Record<string, unknown>> {
  if (!isObject(value)) throw new Error(`${what} is not a JSON object`);
  return value;
}

function stringsOf(keys: Readonly<Record<string, unknown>>, key: string): readonly string[] {
  const value = keys[key] ?? [];
  const isList = Array.isArray(value) && value.length <= ENTRIES_MAX && value.every((each) => typeof each === "string");
  if (!isList) throw new Error(`"${key}" must be a list of strings`);
  return value;
}
