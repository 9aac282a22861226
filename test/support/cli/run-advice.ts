// Runs whole command lines, such as those that messages suggest, against a fake cluster whose time passes meanwhile.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { createControl } from "../../../manager/control/create-control.ts";
import { deployerControl } from "../../../manager/control/deployer/control.ts";
import { VersionResponse } from "../../../proto/gen/local.ts";
import { User, UserRole } from "../../../proto/gen/users.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import { normalizeUser } from "../../../proto/model/users/user.ts";
import type { BackupCluster } from "../clusters/backup-cluster.ts";
import { clientOf } from "../clusters/network-control.ts";
import { type CommandOutcome, runCommand } from "./run-command.ts";

const ROUNDS_MAX = 2_000;

export function commandsIn(message: string): readonly string[] {
  return message.match(/(?<=")tsswarm [^"]+/g) ?? [];
}

/** Runs as an admin, or as the deployer of `stack`. Confirms any prompt. */
export async function runLine(cluster: BackupCluster, line: string, stack?: string): Promise<CommandOutcome> {
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: [stack ?? ""] as readonly string[] };
  const user = normalizeUser(User.fromPartial({ id: "u1", spec }));
  const admin = createControl(cluster.deps);
  const { listVolumeOperations } = admin;
  const control = clientOf(
    stack === undefined ? admin : { ...deployerControl(cluster.deps, user), listVolumeOperations },
  );
  const local = { version: () => Promise.resolve(VersionResponse.create({ version: VERSION })) };
  const running = runCommand(line.split(" ").slice(1), { control, local, input: "y\n", now: () => cluster.nowMs });
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const outcome = await Promise.race([running, sleep(10)]);
    await cluster.pass(250);
    if (outcome !== undefined) return outcome;
  }
  return assert.fail(`${line} does not end`);
}

/** Returns all output. */
export async function runOk(cluster: BackupCluster, line: string, stack?: string): Promise<string> {
  const { code, err, out } = await runLine(cluster, line, stack);
  assert.equal(code, 0, `${line}: ${err}`);
  return out + err;
}
