// A PostgreSQL image that needs no registry, made of the Debian packages that `node deploy/setup.mjs stateful` unpacks.
// Like the official image, it initializes an empty data directory, so a task on the wrong volume starts without an error.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { type TarMember, writeTar } from "../../../deploy/demo-image/tar-writer.ts";
import { ROOT } from "../../support/source-tree.ts";

const UNPACKED = join(ROOT, "node_modules/.cache/tsswarm/postgresql");
const HOME = "usr/lib/postgresql/15";
const SHARE = "usr/share/postgresql/15";
const PROGRAMS = ["postgres", "initdb", "pg_isready"].map((name) => `${HOME}/bin/${name}`);
const MODULES = ["plpgsql", "dict_snowball", "amcheck"].map((name) => `${HOME}/lib/${name}.so`);
const APPLETS = ["sh", "chmod", "chown", "sleep", "su"];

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

/** The Dockerfile instructions for `tsswarm import`. SIGINT asks PostgreSQL for a fast shutdown. */
export const IMAGE_CHANGES: readonly string[] = [
  `ENV PATH=/${HOME}/bin:/bin PGDATA=${DATA_DIR}`,
  'ENTRYPOINT ["/bin/entrypoint"]',
  `VOLUME ${DATA_DIR}`,
  "STOPSIGNAL SIGINT",
];

/** The path of a client program on this machine. */
export function clientProgram(name: "psql" | "pg_amcheck"): string {
  return join(UNPACKED, HOME, "bin", name);
}

/** The image's files as a tar archive. */
export function postgresArchive(): Buffer {
  assert.ok(existsSync(UNPACKED), 'PostgreSQL is not unpacked: run "node deploy/setup.mjs stateful"');
  const binaries = [...PROGRAMS, ...MODULES];
  const linked = execFileSync("ldd", binaries, { cwd: UNPACKED, encoding: "utf8" });
  assert.doesNotMatch(linked, /not found/);
  const libraries = new Set(linked.match(/\/\S+(?= \(0x)/g));
  const shared = readdirSync(join(UNPACKED, SHARE), { recursive: true, encoding: "utf8" })
    .map((name) => join(SHARE, name))
    .filter((path) => !path.includes("/man/") && statSync(join(UNPACKED, path)).isFile());
  return writeTar([
    ...["tmp", "var/run/postgresql"].map((path) => ({ path, type: "5", mode: 0o1777 })),
    { path: DATA_DIR.slice(1), type: "5" },
    file("etc/passwd", "root:x:0:0::/:/bin/sh\npostgres:x:999:999::/:/bin/sh\n"),
    file("etc/group", "root:x:0:\npostgres:x:999:\n"),
    file("bin/entrypoint", ENTRYPOINT),
    ...[...binaries, ...shared].map((path) => file(path, readFileSync(join(UNPACKED, path)))),
    ...[...libraries, "/bin/busybox"].map((path) => file(path.slice(1), readFileSync(path))),
    ...APPLETS.map((name) => ({ path: `bin/${name}`, type: "2", linkPath: "busybox" })),
  ]);
}

function file(path: string, content: string | Buffer): TarMember {
  return { path, data: Buffer.from(content), mode: 0o755 };
}
