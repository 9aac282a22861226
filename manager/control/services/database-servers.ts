// Recognizes the common database servers, of which no two can share a data directory, whatever their other settings.

import { cleanPath } from "../../../proto/base/path.ts";
import type { Write } from "../../volumes/shared-data.ts";

const IMAGE = /(^|\/)(postgres|postgis|pgvector|timescaledb|mysql|mariadb|percona|percona-server|mongo)([:@][^/]*)?$/;
/** These images start their server if the first argument is absent or a flag. */
const SERVER_ARGUMENT = /^(|-.*|postgres|mysqld|mariadbd|mongod)$/;
const DIRECTORY_FLAG = /^(-D|--datadir|--dbpath)|data_directory=/;
const DIRECTORIES: readonly string[] = ["/var/lib/postgresql/data", "/var/lib/mysql", "/data/db"];

/** Returns the server's data directory if it is known to be in the mount. A backup tool in the same image has none. */
export function databaseDirectoryOf({ mount, spec }: Write): string | undefined {
  const { args, command, env, image } = spec.task.container;
  const line = [...command, ...args];
  if (!IMAGE.test(image) || !SERVER_ARGUMENT.test(line[0] ?? "") || line.some((each) => DIRECTORY_FLAG.test(each)))
    return undefined;
  const target = cleanPath(mount.target);
  const custom = env.findLast((each) => each.startsWith("PGDATA="))?.slice("PGDATA=".length);
  if (custom !== undefined) return `${custom}/`.startsWith(`${target}/`) ? cleanPath(custom) : undefined;
  // It holds one directory for each major version.
  if (target === "/var/lib/postgresql")
    return `${target}/${/:(?:pg)?(\d+)[^/]*$/.exec(image.split("@")[0] ?? "")?.[1] ?? ""}`;
  return DIRECTORIES.includes(target) ? target : undefined;
}
