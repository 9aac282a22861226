// A PostgreSQL image that needs no registry, made of the Debian packages that `node deploy/setup.mjs stateful` unpacks.
// Like the official image, it initializes an empty data directory, so a task on the wrong volume starts without an error.

import { join } from "node:path";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { accountFiles, file, programFiles, unpackedDir } from "./debian-image.ts";

const HOME = "usr/lib/postgresql/15";
const SHARE = "usr/share/postgresql/15";
const PROGRAMS = ["postgres", "initdb", "pg_isready"].map((name) => `${HOME}/bin/${name}`);
const MODULES = ["plpgsql", "dict_snowball", "amcheck"].map((name) => `${HOME}/lib/${name}.so`);

/** The server's files in the unpacked packages. */
export const SERVER_PATHS: readonly string[] = [...PROGRAMS, ...MODULES, SHARE];

export const DATA_DIR = "/var/lib/postgresql/data";

const ENTRYPOINT = `#!/bin/sh
set -e
if [ "$1" != initialized ]; then
  chown postgres:postgres "$PGDATA"
  chmod 700 "$PGDATA"
  exec su postgres -c "PATH=$PATH exec $0 initialized $*"
fi
shift
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  initdb --data-checksums --auth=trust --no-locale --no-sync
  echo "host all all all trust" >> "$PGDATA/pg_hba.conf"
  echo "CREATE TABLE ledger (id integer PRIMARY KEY, payload text NOT NULL)" | postgres --single postgres
fi
exec postgres -c listen_addresses=0.0.0.0 "$@"
`;

/** Stands in for the official image's gosu, for arguments without spaces. */
const GOSU = `#!/bin/sh
user=$1
shift
exec su "$user" -c "PATH=$PATH exec $*"
`;

/** The Dockerfile instructions for `tsswarm import`. SIGINT asks PostgreSQL for a fast shutdown. */
export const IMAGE_CHANGES: readonly string[] = [
  `ENV PATH=/${HOME}/bin:/bin PGDATA=${DATA_DIR}`,
  'ENTRYPOINT ["/bin/entrypoint"]',
  `VOLUME ${DATA_DIR}`,
  "STOPSIGNAL SIGINT",
];

export type ClientProgram = "psql" | "pg_amcheck" | "pg_dump" | "pgbench";

/** The path of a client program on this machine. */
export function clientProgram(name: ClientProgram): string {
  return join(unpackedDir("postgresql"), HOME, "bin", name);
}

/** The image's files as a tar archive. */
export function postgresArchive(morePrograms: readonly string[] = []): Buffer {
  return writeTar([
    ...programFiles(unpackedDir("postgresql"), [...SERVER_PATHS, ...morePrograms.map((name) => `${HOME}/bin/${name}`)]),
    ...accountFiles({ user: "postgres", home: "/" }),
    { path: "var/run/postgresql", type: "5", mode: 0o1777 },
    { path: DATA_DIR.slice(1), type: "5" },
    file("bin/entrypoint", ENTRYPOINT),
    file("bin/gosu", GOSU),
  ]);
}
