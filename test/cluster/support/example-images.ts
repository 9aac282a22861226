// Stand-ins for the public images that docs/examples uses, built from Debian's programs. They have the paths, users and variables
// that the examples rely on.

import { globSync, realpathSync } from "node:fs";
import { normalize } from "node:path";
import { type TarMember, writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { accountFiles, file, programFiles, unpackedDir } from "../../stateful/support/debian-image.ts";
import { DATA_DIR, IMAGE_CHANGES, SERVER_PATHS } from "../../stateful/support/postgres-image.ts";

const CLIENTS = ["psql", "pg_dump", "pg_dumpall", "pg_ctl", "pg_amcheck", "vacuumdb"];
const PERL = ["usr/bin/perl", `usr/lib/${process.arch === "x64" ? "x86_64" : "aarch64"}-linux-gnu/perl-base`];

const POSTGRES_ENTRYPOINT = `#!/bin/sh
set -e
if [ "$(id -u)" = 0 ]; then
  mkdir -p "$PGDATA"
  chown postgres:postgres "$PGDATA"
  chmod 700 "$PGDATA"
  exec su postgres -c "PATH=$PATH exec $0"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  initdb --auth-local=trust --auth-host=scram-sha-256 --pwfile="$POSTGRES_PASSWORD_FILE" --no-locale --no-sync
  echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
fi
exec postgres -c listen_addresses=0.0.0.0
`;

/** A tar archive, and the Dockerfile instructions for `tsswarm import`. */
export interface StandIn {
  readonly archive: Buffer;
  readonly changes: readonly string[];
}

/** For postgres:15, which like every Debian image also has perl-base. TCP connections need the password. */
export function postgresStandIn(): StandIn {
  const clients = CLIENTS.map((name) => `usr/lib/postgresql/15/bin/${name}`);
  const programs = programFiles(unpackedDir("postgresql"), [...SERVER_PATHS, ...clients]);
  return { archive: postgresImage(programs, DATA_DIR), changes: IMAGE_CHANGES };
}

/** For postgres:18, whose volume is the parent of a directory for each major version. `prefix` is conda's. */
export function postgres18StandIn(prefix: string): StandIn {
  const home = "/var/lib/postgresql";
  const paths = [
    ...["postgres", "initdb", "pg_isready", ...CLIENTS].map((name) => `bin/${name}`),
    ...["plpgsql", "dict_snowball", "amcheck"].map((name) => `lib/${name}.so`),
    ...globSync("share/{*.bki,*.sql,*.txt,*.sample,extension,timezonesets,tsearch_data,zoneinfo}", { cwd: prefix }),
  ];
  // Conda's programs find their libraries in bin/../lib, and their other files under the prefix's absolute path.
  const link: TarMember = { path: realpathSync(prefix).slice(1), type: "2", linkPath: "/" };
  const programs = programFiles(prefix, paths).map((member) => ({ ...member, path: normalize(member.path) }));
  const changes = [
    `ENV PATH=/bin PGDATA=${home}/18/docker`,
    'ENTRYPOINT ["/bin/entrypoint"]',
    `VOLUME ${home}`,
    "STOPSIGNAL SIGINT",
  ];
  return { archive: postgresImage([...programs, link], home), changes };
}

function postgresImage(programs: readonly TarMember[], volume: string): Buffer {
  return tarOf([
    ...programs,
    ...programFiles("/", PERL),
    ...accountFiles({ user: "postgres", home: "/" }),
    { path: "var/run/postgresql", type: "5", mode: 0o1777 },
    { path: volume.slice(1), type: "5", uid: 999, gid: 999 },
    { path: "bin/perl", type: "2", linkPath: "/usr/bin/perl" },
    file("bin/entrypoint", POSTGRES_ENTRYPOINT),
  ]);
}

/** For prom/prometheus, which is based on BusyBox and runs as nobody. */
export function prometheusStandIn(): StandIn {
  const archive = tarOf([
    ...programFiles(unpackedDir("prometheus"), ["usr/bin/prometheus"]),
    ...accountFiles({ user: "nobody", home: "/" }),
  ]);
  const changes = [
    "USER nobody",
    'ENTRYPOINT ["/usr/bin/prometheus"]',
    'CMD ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]',
  ];
  return { archive, changes };
}

/** For node:26, which also has Git and coreutils. */
export function nodeStandIn(): StandIn {
  const archive = tarOf([
    ...programFiles("/", ["usr/bin/git", "usr/bin/env", "usr/bin/timeout", process.execPath.slice(1)]),
    ...accountFiles({ user: "node", home: "/" }),
    { path: "bin/node", type: "2", linkPath: process.execPath },
  ]);
  return { archive, changes: [] };
}

function tarOf(members: readonly TarMember[]): Buffer {
  return writeTar([...new Map(members.map((member) => [member.path, member])).values()]);
}
