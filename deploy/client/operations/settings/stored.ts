// Reads the settings that a stack remembers, and describes those of a deploy for the managers to store.

import { realpath } from "node:fs/promises";
import { dirname, relative, resolve, sep } from "node:path";
import { hasReason, isSwarmError } from "../../../../proto/base/errors.ts";
import type { StackSettings } from "../../../../proto/gen/stack-projects.ts";
import { StoredSource } from "../../../../proto/gen/stack-versions.ts";
import { IGNORE_UNAVAILABLE } from "../../../../proto/model/service/cluster-losses.ts";
import { STREAM_FILE, settingsOfSource } from "../../../../proto/model/service/stack-settings.ts";
import { retry } from "../../follow.ts";
import { findWorkTree } from "../../git.ts";
import type { OperationClient } from "../../operation.ts";
import { deployedServices } from "../stack/deployed.ts";
import { type StackSource, diskFiles } from "../stack/load.ts";
import { isStream } from "../stack/project-paths.ts";

export async function readSettings(client: OperationClient, stack: string): Promise<StackSettings | undefined> {
  const control = await client.control();
  const read = () => control.getStackVersions({ stack, number: 0 }, { signal: client.signal });
  const response = await retry(client, read, { isFirstCall: true }).catch((error: unknown) => {
    // The deploy is then denied in its own words. A manager without this call stores no files either.
    if (isSwarmError(error, "PermissionDenied") || hasReason(error, "unimplemented")) return undefined;
    throw error;
  });
  if (response?.settings !== undefined || !response?.source.length) return response?.settings;
  const source = StoredSource.decode(response.source);
  const services = source.allow.length === 0 ? [] : await deployedServices(client, stack);
  return settingsOfSource(
    source,
    services.map(({ spec }) => spec),
  );
}

/** Undefined for a source without files on this host. */
export async function settingsOf(source: StackSource): Promise<StackSettings | undefined> {
  const { files: [first] = [], files = [], ignore = [], localProject: local, recalled } = source;
  if (first === undefined) return undefined;
  const disk = diskFiles();
  const isFile = (path: string): boolean => !isStream(path) && disk.isRegular?.(path) === true;
  // Like a file that is pasted into the dashboard, it may be an edit of the stored one.
  if (source.up !== true && !files.some(isFile)) return undefined;
  const directory = isFile(first) ? dirname(resolve(first)) : resolve();
  const nameOf = (path: string): string => (isFile(path) ? portable(relative(directory, path)) : STREAM_FILE);
  const workTree = await findWorkTree(directory);
  return {
    files: files.map(nameOf),
    envFiles: (local?.envFiles ?? source.envFiles ?? []).map(nameOf),
    directory: workTree && portable(relative(workTree, await realpath(directory))),
    profiles: profilesOf(source),
    hasNamedFiles: recalled?.hasNamedFiles ?? true,
    hasNamedProfiles: recalled?.hasNamedProfiles ?? true,
    ignore: ignore.filter((name) => name !== IGNORE_UNAVAILABLE).toSorted(),
    privileges: [],
  };
}

export function profilesOf({ profiles = [], variables = {} }: StackSource): readonly string[] {
  const names = profiles.length > 0 ? profiles : (variables["COMPOSE_PROFILES"]?.split(",") ?? []);
  return [...new Set(names.map((name) => name.trim()).filter((name) => name !== ""))].sort();
}

export function portable(path: string): string {
  return path.replaceAll(sep, "/").normalize();
}
