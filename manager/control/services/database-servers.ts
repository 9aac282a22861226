// Recognizes the common database servers, of which no two can share a data directory, whatever their other settings.

import { equalValues } from "../../../proto/base/equal.ts";
import { cleanPath, isWithin } from "../../../proto/base/path.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import type { Overlap, Write } from "../../volumes/shared-data.ts";

const REPOSITORY = /\/(postgres|postgis|pgvector|timescaledb|mysql|mariadb|percona|percona-server|mongo)$/;
/** These images start their server if the first argument is absent or a flag. */
const SERVER_ARGUMENT = /^(|-.*|postgres|mysqld|mariadbd|mongod)$/;
/** Flags that set the data directory, or name a file that may. */
const DIRECTORY_FLAG = /^(-D|-f|--datadir|--dbpath|--defaults-|--config)|(data_directory|config_file)=/;
const DIRECTORIES: readonly string[] = ["/var/lib/postgresql/data", "/var/lib/mysql", "/data/db"];

export function isSameDatabase({ ours, theirs }: Overlap): boolean {
  if (ours.mount.volumeSubpath !== theirs.mount.volumeSubpath) return false;
  const directory = databaseDirectoryOf(ours);
  if (directory === undefined || directory !== databaseDirectoryOf(theirs)) return false;
  return equalValues(optionFilesOf(ours), optionFilesOf(theirs));
}

/** Returns the server's data directory if it is known to be in the mount. A backup tool in the same image has none. */
function databaseDirectoryOf({ mount, spec }: Write): string | undefined {
  const { args, command, env, image, mounts } = spec.task.container;
  const line = [...command, ...args];
  if (!REPOSITORY.test(repositoryOfImage(image) ?? "")) return undefined;
  if (!SERVER_ARGUMENT.test(line[0] ?? "") || line.some((each) => DIRECTORY_FLAG.test(each))) return undefined;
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
