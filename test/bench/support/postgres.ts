// Gives a benchmark's lab an image of PostgreSQL.

import { writeFile } from "node:fs/promises";
import { labDir } from "../../../deploy/lab/lab.ts";
import { IMAGE_CHANGES, postgresArchive } from "../../stateful/support/postgres-image.ts";
import type { BenchLab } from "./bench-lab.ts";

const IMAGE = "tsswarm/postgres:1";

/** Returns the last arguments of `service create`, which publish the database and wait for it. */
export async function importPostgres(bench: BenchLab, signal: AbortSignal): Promise<readonly string[]> {
  const archive = `${labDir(bench.lab.name)}/postgres.tar`;
  await writeFile(archive, postgresArchive());
  await bench.tsswarm(["import", ...IMAGE_CHANGES.flatMap((change) => ["--change", change]), archive, IMAGE], signal);
  return [
    ...["--publish", "5432:5432", "--health-cmd", "pg_isready -h 127.0.0.1 -U postgres"],
    ...["--health-start-period", "1m", "--health-start-interval", "100ms", IMAGE],
  ];
}
