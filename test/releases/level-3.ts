// Creates the objects in fixtures from 0.3.0 on: a user, a join token, a route, and a repository with backups.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type { FixtureLab } from "./fixture-lab.ts";

export async function useLevel3(lab: FixtureLab): Promise<void> {
  await lab.onM1("user", "create", "--role", "deployer", "--stack", "shop", "ci");
  await lab.onM1("swarm", "join-token", "worker", "--uses", "3");
  await lab.onM1("service", "update", "-d", "--route-add", "shop.internal:80", "shop_idle");
  await backUp(lab);
}

/** Stores two backups of `tables` and one of the state. A third copy of `tables` is restored on w1 and moved to m1. */
async function backUp({ onM1, scratch }: FixtureLab): Promise<void> {
  const repository = join(scratch, "repository");
  await mkdir(repository);
  await onM1("volume", "destination", "add", "store", repository, "--passphrase-file", join(scratch, "passphrase"));
  await onM1("volume", "backup", "tables", "--schedule", "@yearly", "--keep-last", "2", "--keep-daily", "7");
  await onM1("volume", "backup", "--cluster-state", "--schedule", "@yearly");
  for (const subject of ["tables", "tables", "--cluster-state"]) await onM1("volume", "backup", subject);
  await onM1("volume", "restore", "tables", "--as", "restored", "--node", "w1");
  await onM1("volume", "move", "restored", "m1");
}
