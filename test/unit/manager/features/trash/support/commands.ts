// The commands of the property test. One that is rejected throws a SwarmError, and one that has nothing to act on returns
// false.

import assert from "node:assert/strict";
import { defined } from "../../../../../../proto/base/assert.ts";
import type { Random } from "../../../../../../proto/base/random.ts";
import { RestoreVolumeRequest } from "../../../../../../proto/gen/backup-control.ts";
import { UpdateClusterRequest } from "../../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { FileSpec } from "../../../../../../proto/gen/specs.ts";
import { RestoreVolumeAtRequest } from "../../../../../../proto/gen/volume-history.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { BACKUP_EVERY_MS, type Calls } from "./calls.ts";
import { DAY_MS, type Ledger } from "./ledger.ts";
import { NODES, stackOf } from "./undo-cluster.ts";

export interface Turn {
  readonly calls: Calls;
  readonly ledger: Ledger;
  readonly random: Random;
}

type Command = (turn: Turn) => Promise<unknown>;

export function pick<T>(random: Random, from: readonly T[]): T | undefined {
  return from.length === 0 ? undefined : from[random.int(0, from.length)];
}

/** Each must have destroyed something, for an admin and for a deployer, by the end of the test. */
export const DESTRUCTIVE: Readonly<Record<string, Command>> = {
  "stack rm": ({ calls }) => calls.removeStack(),
  "down -v": down,
  "service rm": async ({ calls }) => {
    for (const { name } of calls.services) await calls.removeService(name);
  },
  "volume rm": async ({ calls, random }) => {
    const [service, volume] = defined(
      pick(random, [
        ["db", "data"],
        ["web", "site"],
      ]),
      "a pair",
    );
    if (calls.services.length > 1) await calls.removeService(`${calls.stack}_${service}`);
    await calls.removeVolume(`${calls.stack}_${volume}`);
  },
  "restore --overwrite": ({ calls, random }) => {
    const volume = `${calls.stack}_data`;
    const backupRef = pick(random, backupsOf(calls)) ?? "";
    const request = RestoreVolumeRequest.create({ volume, backupRef, overwrite: true, stop: true });
    return calls.restored(calls.cluster.api.restoreVolume(request, calls.as).then(({ restore }) => [restore]));
  },
  "restore --trash --overwrite": restoreOver,
  "restore --at": restoreEarlier,
  "up --replace": replaceFiles,
  "rollback --with-data": async ({ calls }) => {
    const { as, cluster, stack } = calls;
    const data = await cluster.complete(cluster.api.planDataRollback({ stack, to: 0, before: 0 }, as));
    const [spec, { redeploy }] = await calls.export({ rollbackTo: data.to });
    await calls.deploy(spec, { redeploy: { ...defined(redeploy, "the rollback"), data } });
  },
  "up --data-from": ({ calls }) => calls.up({}, { dataFrom: { stack: "shop", refreshes: true } }),
  "rm-backup": ({ calls, random }) => {
    const { as, cluster } = calls;
    // A deployer may remove only the backups that a deployer has made.
    const refs = backupsOf(calls).slice(as === LOCAL ? -random.int(1, 4) : -1);
    const request = { destination: "disk", action: { $case: "remove", value: { refs, force: true } } } as const;
    return cluster.complete(Array.fromAsync(cluster.api.maintainBackupDestination(request, as)));
  },
  "lower keep": async ({ calls }) => {
    await calls.up({ keep: 1 });
    await untilBackup(calls);
    await calls.up();
  },
  "secret rm": ({ calls }) => calls.removeSecret(`${calls.stack}_key`),
  "env unset": ({ calls, random }) =>
    calls.changeVariables((values) => Reflect.deleteProperty(values, pick(random, Object.keys(values)) ?? "")),
  "forced expiry": async ({ calls: { cluster } }) => {
    for (let round = 0; cluster.view.expirations.count() > 0; round += 1) {
      assert.ok(round < 200, "the stack does not expire");
      await cluster.pass(20_000);
    }
  },
  "forced expiry of a reused name": ({ calls }) => calls.removeStack(true),
  "expiry of a preview with a reused name": ({ calls }) => calls.removeStack(true),
};

/** By command, the ones that give it something to do. */
export const PREPARATIONS: Readonly<Record<string, readonly Command[]>> = {
  "restore --trash --overwrite": [(turn) => (turn.random.float() < 0.5 ? restoreEarlier(turn) : replaceFiles(turn))],
  "rollback --with-data": [({ calls }) => calls.up()],
  "rm-backup": [({ calls }) => backUp(calls, `${calls.stack}_data`)],
  // A plain volume is copied from its backup.
  "up --data-from": [({ calls }) => backUp(calls, "shop_site")],
  // A deployer's retention covers only the backups of a deployer's schedule.
  "lower keep": [({ calls }) => calls.up(), ({ calls }) => untilBackup(calls)],
  "forced expiry": [({ calls }) => calls.up({}, { expiresMs: 60_000, forceExpiry: true })],
  "forced expiry of a reused name": [
    ({ calls }) => calls.removeStack(),
    ({ calls }) => calls.up({}, { expiresMs: DAY_MS, forceExpiry: true }),
  ],
  // A preview skips the trash, but what it finds under its name or gets from the trash must not.
  "expiry of a preview with a reused name": [
    ({ calls }) => calls.removeSecret(`${calls.stack}_key`),
    ({ calls }) => calls.changeVariables((values) => Reflect.deleteProperty(values, "KEY")),
    down,
    ({ calls, ledger }) => {
      ledger.previews.add(calls.stack);
      return calls.up({}, { expiresMs: DAY_MS });
    },
    restoreOver,
    ({ calls }) => calls.restoreTrash({ ref: `${calls.stack}_key` }),
    ({ calls }) => calls.restoreTrash({ ref: `${calls.stack}/variables` }),
  ],
  "trash purge": [replaceFiles],
};

/** Each must be rejected for a deployer. */
export const ADMIN_ONLY: Readonly<Record<string, Command>> = {
  "trash purge": async ({ calls, ledger }) => {
    const name = `${calls.stack}_site`;
    const itemIds = (await calls.trashRows()).flatMap((row) => (row.name === name ? row.itemIds : []));
    await calls.cluster.complete(calls.cluster.api.purgeTrash({ itemIds }, calls.as));
    ledger.release((loss) => loss.name === name);
    const left = NODES.flatMap((id) => calls.cluster.past(id).entries()).filter((entry) => entry.name === name);
    assert.deepEqual(left, []);
    return itemIds.length > 0;
  },
  "shorten the period": async ({ calls, ledger }) => {
    const { as, cluster } = calls;
    const { meta, spec } = defined(cluster.view.clusters.all()[0], "the cluster");
    const trashPeriodMs = (ledger.periodMs * 2) / 3;
    const request = { ...UpdateClusterRequest.create({ version: meta.version }), spec: { ...spec, trashPeriodMs } };
    await calls.confirmed((confirmedLosses) => cluster.api.updateCluster({ ...request, confirmedLosses }, as));
    ledger.setPeriod(Math.floor(trashPeriodMs));
  },
};

/** None may destroy anything. */
export const HARMLESS: Readonly<Record<string, Command>> = {
  deploy: ({ calls }) => calls.up(),
  move: async ({ calls: { cluster, stack }, random }) => {
    const name = `${stack}_${pick(random, ["data", "site"])}`;
    const homeId = cluster.activeCopies().find(({ copy }) => copy.name === name)?.nodeId;
    const nodeRef =
      pick(
        random,
        NODES.filter((id) => id !== homeId),
      ) ?? "";
    await cluster.complete(cluster.api.moveVolume({ name, nodeRef, fromRef: "", dryRun: false }, LOCAL));
    return cluster.activeCopies().some(({ copy, nodeId }) => copy.name === name && nodeId === nodeRef);
  },
  failover: async ({ calls: { cluster, stack } }) => {
    const name = `${stack}_data`;
    const homeId = cluster.activeCopies().find(({ copy }) => copy.name === name)?.nodeId ?? "";
    cluster.lose(homeId);
    try {
      await cluster.complete(cluster.api.failoverVolume({ name, nodeRef: "", force: true, dryRun: false }, LOCAL));
    } finally {
      cluster.bringBack(homeId);
      await cluster.pass(60_000);
    }
  },
  "leader outage": ({ calls: { cluster }, random }) => {
    cluster.loseLeader(0, random.float() < 0.5 ? "witness" : "restarted");
    return cluster.pass(random.int(1_000, 3_600_000));
  },
};

/** Gives a stack what the commands can destroy, under the names that it had before. */
export async function replenish({ calls }: Turn): Promise<void> {
  const { as, cluster, stack } = calls;
  if (calls.services.length < 2) for (const _ of [1, 2]) await calls.up();
  const spec = FileSpec.create({ name: `${stack}_key`, labels: { [STACK_LABEL]: stack } });
  if (cluster.view.secrets.byName(spec.name).length === 0)
    await cluster.api.createFile({ kind: FileKind.SECRET, spec, data: Buffer.from(calls.unique) }, as);
  await calls.changeVariables((values) => (values["KEY"] ??= calls.unique));
  if (backupsOf(calls).length === 0) await untilBackup(calls);
}

/** Takes a minute's snapshots, after which every running task writes, except in a preview. */
export async function write({ calls: { cluster, unique }, ledger }: Turn): Promise<void> {
  for (const { copy, nodeId } of cluster.activeCopies()) {
    if (cluster.disks.usersOf(nodeId, copy.name).length === 0 || ledger.previews.has(stackOf(copy.name))) continue;
    if ((copy.details.capacityBytes ?? 0) > 0) cluster.past(nodeId).snapshot(copy.name);
    cluster.disks.on(nodeId).use({ ...copy, content: `${copy.name} ${unique}` });
  }
  await cluster.pass(5_000);
}

async function down({ calls }: Turn): Promise<void> {
  await calls.removeStack();
  for (const name of calls.volumes) await calls.removeVolume(name);
}

async function restoreOver({ calls, random }: Turn): Promise<void> {
  const rows = (await calls.trashRows()).filter(({ kind, name }) => kind !== "backups" && /_(data|site)$/.test(name));
  const { id: ref } = defined(pick(random, rows), "a volume in the trash");
  await calls.restoreTrash({ ref, overwrite: true, stop: true });
}

function restoreEarlier({ calls, random }: Turn): Promise<void> {
  const at = { time: { $case: "agoMs", value: random.int(1_000, 6_000) } } as const;
  const request = RestoreVolumeAtRequest.create({ at, volume: `${calls.stack}_data` });
  return calls.restored(calls.cluster.api.restoreVolumeAt(request, calls.as).then(({ restore }) => [restore]));
}

async function replaceFiles({ calls }: Turn): Promise<void> {
  const { nextChangeMs: atMs } = await calls.cluster.api.listDirectoryVolumes({ ref: calls.stack }, calls.as);
  await calls.up({ filesChange: { atMs, untouched: [], replaces: true } });
}

function backUp({ as, cluster }: Calls, volume: string): Promise<unknown> {
  return cluster.complete(cluster.api.startBackup({ volume, destination: "disk", nodeRef: "" }, as));
}

function untilBackup({ cluster }: Calls): Promise<void> {
  return cluster.wait(BACKUP_EVERY_MS - (cluster.nowMs % BACKUP_EVERY_MS) + 600_000);
}

function backupsOf({ cluster, stack }: Calls): readonly string[] {
  return cluster.listed.filter(({ volume }) => volume === `${stack}_data`).map(({ id }) => id);
}
