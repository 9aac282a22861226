// What a scratch run knows about PostgreSQL, whose official image has no health check and runs commands as root.

/** The exit code of pg_isready for a server that listens but still replays its log. */
const REJECTING = 1;
const PORTS_MAX = 4;

/** Runs a command in the container, and returns its exit code, which is negative if it cannot run. */
export type Probe = (args: readonly string[]) => Promise<number>;

/** False for an image without pg_isready. */
export async function isPostgresStarting(probe: Probe, tcpPorts: readonly number[]): Promise<boolean> {
  const targets = tcpPorts.slice(0, PORTS_MAX).map((port) => ["--host=127.0.0.1", `--port=${port}`]);
  for (const target of [[], ...targets]) if ((await probe(["pg_isready", ...target])) === REJECTING) return true;
  return false;
}

/** The variables with which psql and pg_dump connect to the image's own database, unless the container sets them. */
export function postgresDefaults(env: readonly string[]): readonly string[] {
  const valueOf = (name: string): string | undefined =>
    env.findLast((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
  if (valueOf("PGDATA") === undefined) return [];
  const defaults = { PGUSER: valueOf("POSTGRES_USER") || "postgres", PGDATABASE: valueOf("POSTGRES_DB") };
  return Object.entries(defaults).flatMap(([name, value]) =>
    value && valueOf(name) === undefined ? `${name}=${value}` : [],
  );
}
