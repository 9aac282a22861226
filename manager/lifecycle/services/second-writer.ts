// Describes a service that would write to another one's data, and recognizes one that is probably the other, renamed.

import { equalValues } from "../../../proto/base/equal.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { cleanPath, isWithin } from "../../../proto/base/path.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { Mount_Type } from "../../../proto/gen/specs.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { templateFieldsOf } from "../../../proto/model/task/template.ts";
import { dataTitle } from "../../../proto/model/volume/host-path.ts";
import { declaredMounts } from "../../../proto/model/volume/anonymous.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type Overlap, type Write, overlapsOf, without, writesOf } from "../../mechanisms/volumes/shared-data.ts";
import { deployedServices } from "../../persistence/store/lookups.ts";

interface Change {
  readonly before?: NormalizedServiceSpec;
  readonly spec: NormalizedServiceSpec;
}

const REPOSITORY = /\/(postgres|postgis|pgvector|timescaledb|mysql|mariadb|percona|percona-server|mongo)$/;
/** These images start their server if the first argument is absent or a flag. */
const SERVER_ARGUMENT = /^(|-.*|postgres|mysqld|mariadbd|mongod)$/;
/** Flags that set the data directory, or name a file that may. */
const DIRECTORY_FLAG = /^(-D|-f|--datadir|--dbpath|--defaults-|--config)|(data_directory|config_file)=/;
const DIRECTORIES: readonly string[] = ["/var/lib/postgresql/data", "/var/lib/mysql", "/data/db"];

/**
 * Whether one service is probably the other, renamed: it has the same image repository, or mounts the data at the same
 * target. Unrelated programs often mount a host directory at the same target, so for a bind mount that counts only
 * between database servers.
 */
export function looksRenamed({ ours, theirs }: Overlap): boolean {
  if (repositoryOf(ours) === repositoryOf(theirs)) return true;
  if (ours.mount.target !== theirs.mount.target) return false;
  return ours.mount.type !== Mount_Type.BIND || isSameDatabase({ ours, theirs });
}

/** Whether both run one program on the same files, as far as their specs show. */
export function isSameProgram({ ours, theirs }: Overlap): boolean {
  const { env, mounts } = ours.spec.task.container;
  // A template that names the service or task gives each its own directory, although the specs are equal.
  const paths = env.filter((each) => each.includes(ours.mount.target));
  const inside = mounts.filter(({ target }) => isWithin(target, ours.mount.target));
  const fields = [...paths, ...inside.map(({ source }) => source)].flatMap((text) => templateFieldsOf(text));
  if (fields.some((field) => /^(Service|Task\.(ID|Name))/.test(field))) return false;
  return equalValues(programOf(ours), programOf(theirs));
}

function programOf(write: Write): unknown {
  const { args, command, env } = write.spec.task.container;
  const { target, volumeSubpath } = write.mount;
  const paths = env.filter((each) => each.includes(target)).sort();
  return [repositoryOf(write), command, args, cleanPath(target), volumeSubpath, paths];
}

function isTwin(overlap: Overlap): boolean {
  return isSameProgram(overlap) && equalValues(settingsOf(overlap.ours), settingsOf(overlap.theirs));
}

function repositoryOf({ spec }: Write): string | undefined {
  return repositoryOfImage(spec.task.container.image);
}

export function secondWriterText({ ours, theirs }: Overlap): string {
  return `service ${theirs.spec.name} also writes to ${dataTitle(ours.key)}, and two writers can corrupt the data`;
}

/**
 * Docker's CLI creates a stack's services one by one and hides the warnings. Without the file, only a second database
 * server or the same program with the same settings can be told from deliberate sharing. Throws FailedPrecondition.
 */
export function checkNotRenamed(view: ReadTx, spec: NormalizedServiceSpec): void {
  const twin = overlapsInStack(view, { spec }).find((overlap) => isTwin(overlap) || isSameDatabase(overlap));
  if (twin !== undefined)
    throw preconditionError(
      `${secondWriterText(twin)}: if ${spec.name} replaces it, deploy with --prune or remove it first; to run both, deploy them together with "tsswarm stack deploy"`,
    );
}

function settingsOf(write: Write): unknown {
  const { endpoint, task } = write.spec;
  const { configs, env, hostname, mounts, secrets } = task.container;
  const lists = [configs, env, declaredMounts(mounts), secrets].map((list) =>
    list.map((each) => JSON.stringify(each)).sort(),
  );
  return [hostname, lists, endpoint.ports, task.placement.constraints];
}

export function renameWarnings(view: ReadTx, change: Change): readonly WarningText[] {
  const overlap = overlapsInStack(view, change).find(looksRenamed);
  return overlap === undefined
    ? []
    : [asWarning("second-writer", `${secondWriterText(overlap)}: remove it if ${change.spec.name} replaces it`)];
}

function overlapsInStack(view: ReadTx, { before, spec }: Change): readonly Overlap[] {
  const stack = spec.labels[STACK_LABEL];
  const ours = stack === undefined ? [] : without(writesOf(spec), writesOf(before));
  if (ours.length === 0) return [];
  const theirs = deployedServices(view)
    .filter((other) => other.spec.name !== spec.name)
    .flatMap((other) => (other.spec.labels[STACK_LABEL] === stack ? writesOf(other.spec) : []));
  return overlapsOf(view, { ours, theirs });
}

/**
 * Recognizes the common database servers, of which no two can share a data directory, whatever their other settings.
 */
export function isSameDatabase({ ours, theirs }: Overlap): boolean {
  if (ours.mount.volumeSubpath !== theirs.mount.volumeSubpath) return false;
  const directory = databaseDirectoryOf(ours);
  if (directory === undefined || directory !== databaseDirectoryOf(theirs)) return false;
  return equalValues(optionFilesOf(ours), optionFilesOf(theirs));
}

/** A backup tool in the same image is none. */
export function isDatabaseServer({ task }: NormalizedServiceSpec): boolean {
  const { args, command, image } = task.container;
  return REPOSITORY.test(repositoryOfImage(image) ?? "") && SERVER_ARGUMENT.test(command[0] ?? args[0] ?? "");
}

/** Returns the server's data directory if it is known to be in the mount. */
function databaseDirectoryOf({ mount, spec }: Write): string | undefined {
  const { args, command, env, image, mounts } = spec.task.container;
  if (!isDatabaseServer(spec) || [...command, ...args].some((each) => DIRECTORY_FLAG.test(each))) return undefined;
  const target = cleanPath(mount.target);
  const custom = env.findLast((each) => each.startsWith("PGDATA="))?.slice("PGDATA=".length);
  const nested = mounts.map((each) => cleanPath(each.target)).filter((each) => each.startsWith(`${target}/`));
  if (custom !== undefined) {
    const isIn = (parent: string): boolean => isWithin(custom, parent);
    return isIn(target) && !nested.some(isIn) && !custom.includes("{{") ? cleanPath(custom) : undefined;
  }
  // It holds one directory for each major version.
  if (target === "/var/lib/postgresql" && nested.length === 0)
    return `${target}/${/:(?:pg)?(\d+)[^/]*$/.exec(image.split("@")[0] ?? "")?.[1] ?? ""}`;
  return DIRECTORIES.includes(target) ? target : undefined;
}

/** MySQL reads these without a flag, and they may set its data directory. */
function optionFilesOf({ spec }: Write): readonly string[] {
  const { configs, mounts, secrets } = spec.task.container;
  return [...configs, ...mounts, ...secrets]
    .filter(({ target }) => /^\/etc\/my|\.cnf$/.test(target))
    .map((each) => JSON.stringify(each))
    .sort();
}
