// The context for reading Compose files: file access, variables and the dialect. All code under compose/ reaches the
// disk and the process environment only through it.

import { join, resolve } from "node:path";
import { VALUES_MAX } from "../../../proto/base/value-limit.ts";
import type { LocalInput, StoredSource } from "../../../proto/gen/stack-versions.ts";
import type { VariableValues } from "../../../proto/model/service/stack-variables.ts";
import { type Notes, type Obstacles, mapAll } from "./notes.ts";
import { type SourceLocation, own } from "./location.ts";
import type { Loss, Losses } from "./losses.ts";

export type Variables = Readonly<Record<string, string | undefined>>;

/** `text` and `bytes` throw SwarmError, with NotFound for a missing file. */
export interface Files {
  /** Lines are separated by "\n". The path "-" is stdin. */
  text(path: string): string;
  bytes(path: string): Uint8Array;
  /** False if the path is missing, or is something like a pipe that could block a read. */
  isRegular?(path: string): boolean;
  isExecutable?(path: string): boolean;
  /** Undefined unless it is a regular file on a system with Unix permissions. */
  permissions?(path: string): Readonly<Record<"mode" | "uid" | "gid", number>> | undefined;
  /** Stdin was pasted into a page. It has no directory or shell, so whatever would depend on one is an error. */
  readonly isPasted?: boolean;
  /** The stored source that the pasted files are an edit of. */
  readonly basedOn?: StoredSource | undefined;
}

/** What the project has taken from its host so far. */
interface Usage {
  /** The Compose files that the user named: absolute, or "-". */
  readonly paths: readonly string[];
  readonly profiles: string[];
  readonly variables: Map<string, { readonly isSet: boolean; readonly at: SourceLocation | undefined }>;
  readonly inputs: Map<string, LocalInput>;
  /** The variables that env files refer to. */
  readonly inEnvFiles: Set<string>;
  /** What services got from the project's .env. Unset if none names it. */
  dotEnv?: VariableValues;
  /** The files that were read as text, by path. */
  readonly texts: Map<string, string>;
}

/** A pasted file is parsed by a server that others share, so it gets less time. */
export function valuesMaxOf({ isPasted = false }: Files): number {
  return isPasted ? VALUES_MAX / 10 : VALUES_MAX;
}

export interface Setting {
  /** Such as "services.web.ports". */
  readonly path: string;
  readonly at: SourceLocation | undefined;
}

/** "stack" has the rules of `docker stack`, and "compose" those of current Compose. */
export type Dialect = "stack" | "compose";

export interface ReadContext {
  readonly dialect: Dialect;
  /** `tsswarm up`, which adapts a file for one host to a cluster. The dialect is then "compose". */
  readonly isUp: boolean;
  /** The first setting that `docker stack` would reject. */
  readonly composeOnly: { first?: Setting };
  /** The services are to be deployed, so the cluster's limits apply. */
  readonly isDeploy: boolean;
  readonly files: Files;
  readonly env: Variables;
  /** The variables of the shell and of --env-file, which the stored ones override in `env`. */
  readonly givenEnv: Variables;
  /** Whether the env file is the project's .env, which stored variables replace. */
  isDotEnv(path: string): boolean;
  /** Replaces the content of that file. */
  readonly dotEnv: VariableValues | undefined;
  readonly used: Usage;
  /** The variables of each Compose file, by its name in locations. An included file also has those of its own .env. */
  readonly envByFile: Map<string, Variables>;
  /** Explains an unset variable that Docker Compose would set. */
  lossOfUnset(name: string): Loss | undefined;
  readonly interpolates: boolean;
  /** The base directory for relative paths. */
  readonly directory: string;
  /** Warnings about input that is certainly not read as intended. */
  readonly warnings: Notes;
  /** Warnings about input that may not be read as intended. */
  readonly hints: Notes;
  /** The settings that a deploy needs `--ignore` for. */
  readonly losses: Losses;
  /** Takes the errors that leave the rest of the project usable, and the caller checks it. Otherwise they are thrown. */
  readonly obstacles?: Obstacles | undefined;
  /** Counts produced values, and throws if aliases, ranges or includes expand to too many. */
  spend(at: SourceLocation | undefined, values: number): void;
}

/** A string counts as one value per this many characters. */
export const CHARACTERS_PER_VALUE = 64;

/** Stops at the first error, as Docker does. `tsswarm up` reports them all. */
export function readEach<T>({ isUp }: ReadContext, items: Iterable<T>, read: (item: T) => void): void {
  if (isUp) mapAll(items, read);
  else for (const item of items) read(item);
}

/** Returns undefined if `work` has failed with what is now one of the `obstacles`. */
export function attempt<T>({ obstacles }: ReadContext, work: () => T): T | undefined {
  return obstacles === undefined ? work() : obstacles.attempt(work);
}

/** Looks up a variable that the file uses at `at`. */
export function variableAt(at: SourceLocation | undefined, name: string, reading: ReadContext): string | undefined {
  const value = usedVariable(at, name, reading);
  const loss = value === undefined ? reading.lossOfUnset(name) : undefined;
  if (loss !== undefined) reading.losses.add(at, loss);
  return value;
}

/** Like `variableAt`, but it is no loss if the variable is unset. */
export function usedVariable(
  at: SourceLocation | undefined,
  name: string,
  { env, used }: ReadContext,
): string | undefined {
  const value = own(env, name);
  if (!used.variables.has(name)) used.variables.set(name, { at, isSet: value !== undefined });
  return value;
}

/** The error message for a variable that a pasted file needs. */
export function notGiven(name: string): string {
  return `variable ${name} is not set: add it to the variables, or write its value in the file`;
}

/** Absolute paths are unchanged, and "~" is the user's home directory. */
export function absolutePath(path: string, { directory, env }: ReadContext): string {
  const home = env["HOME"] ?? env["USERPROFILE"];
  if (path.startsWith("~") && home !== undefined) return join(home, path.slice(1));
  return path.startsWith("/") ? path : resolve(directory, path);
}
