// A database with scheduled backups, and the ways in which its volume gets other data.

import { confirmingLosses } from "../../../../../../../deploy/client/operations/confirm-losses.ts";
import type { TestContext } from "node:test";
import { createControl } from "../../../../../../../manager/control/create-control.ts";
import { storeReports } from "../../../../../../../manager/mechanisms/volumes/reports.ts";
import { BackupRetention, BackupSchedule } from "../../../../../../../proto/gen/backup-specs.ts";
import { UpdateServiceRequest } from "../../../../../../../proto/gen/control.ts";
import { type Mount, VolumePolicy } from "../../../../../../../proto/gen/specs.ts";
import { VolumeReport } from "../../../../../../../proto/gen/volumes.ts";
import { BackupCluster } from "../../../../../../support/clusters/backup-cluster.ts";
import { LOCAL } from "../../../../../../support/clusters/network-control.ts";
import { local } from "../../../../../../support/clusters/volume-cluster.ts";

export const HOUR_MS = 3_600_000;

export function schedule(cron: string, keep: Partial<BackupRetention>, timeZone?: string): BackupSchedule {
  return BackupSchedule.create({
    volume: "data",
    destination: "disk",
    cron,
    keep: BackupRetention.create(keep),
    timeZone,
  });
}

/** Service db runs on node a with volume data. It is midnight in UTC. */
export async function database(
  t: TestContext,
  schedules: readonly BackupSchedule[],
  mount: Mount = local("data"),
): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  await cluster.pass(24 * HOUR_MS - (cluster.nowMs % (24 * HOUR_MS)));
  cluster.start("db", [mount], { backups: { schedules }, onVolumeUnavailable: VolumePolicy.EMPTY });
  return cluster;
}

export async function passHours(cluster: BackupCluster, hours: number): Promise<void> {
  for (let hour = 0; hour < hours; hour += 1) await cluster.pass(HOUR_MS - (cluster.nowMs % HOUR_MS));
}

/** The hour of each backup outside the trash, in UTC, oldest first. */
export function hoursOf({ listed }: BackupCluster): readonly number[] {
  return listed.map(({ createdAtMs }) => new Date(createdAtMs).getUTCHours());
}

/** Returns the warnings. */
export async function reschedule(cluster: BackupCluster, schedules: readonly BackupSchedule[]): Promise<string> {
  const { meta, spec } = cluster.service("db");
  const request = {
    ...UpdateServiceRequest.create({ id: "db", version: meta.version }),
    spec: { ...spec, backups: { schedules } },
  };
  const { warnings } = await confirmingLosses({ confirm: () => Promise.resolve() }, (confirmedLosses) =>
    createControl(cluster.deps).updateService({ ...request, confirmedLosses }, LOCAL),
  );
  await cluster.pass();
  return warnings.join("\n");
}

export async function whileStopped(cluster: BackupCluster, action: (home: string) => unknown): Promise<void> {
  const { nodeId } = cluster.first("db");
  cluster.scale("db", 0);
  await cluster.pass(1_000);
  await action(nodeId);
  await cluster.pass(1_000);
  cluster.scale("db", 1);
  await cluster.pass();
}

export function reportData(cluster: BackupCluster, nodeId: string, values: Partial<VolumeReport>): void {
  const report = { ...VolumeReport.create({ name: "data", present: true, hasData: true }), ...values };
  cluster.commit((tx) => storeReports(tx, nodeId, [report]));
}

function replace(cluster: BackupCluster, ...reports: readonly Partial<VolumeReport>[]): Promise<void> {
  return whileStopped(cluster, (home) => {
    cluster.disks.delete(`${home}.data`);
    if (reports.at(-1)?.present !== false) cluster.setDisk(`${home}.data`, {});
    for (const report of reports) reportData(cluster, home, report);
  });
}

function addNode(cluster: BackupCluster): string {
  const id = `n${cluster.view.version}`;
  cluster.addNode(id);
  cluster.setBtrfs(id, true);
  cluster.setRestic(id, true);
  return id;
}

export const EMPTY_STARTS: readonly (readonly [string, (cluster: BackupCluster) => Promise<void>])[] = [
  [
    "volume forget",
    (cluster) =>
      whileStopped(cluster, () => {
        addNode(cluster);
        return cluster.ok("forget data --force");
      }),
  ],
  [
    "a lost node under the policy empty",
    (cluster) =>
      whileStopped(cluster, (home) => {
        addNode(cluster);
        cluster.lose(home);
      }),
  ],
  ["volume rm", (cluster) => replace(cluster, { removed: true, present: false })],
  ["volume rm and create in one report", (cluster) => replace(cluster, { removed: true, createdAtMs: 1 })],
  ["a missing directory", (cluster) => replace(cluster, { present: false }, {}, { createdAtMs: 1 })],
  [
    "a directory that is lost between two reports",
    (cluster) => replace(cluster, { createdAtMs: 1 }, { createdAtMs: 2 }),
  ],
  [
    "volume use of other data",
    (cluster) =>
      whileStopped(cluster, async () => {
        const id = addNode(cluster);
        cluster.setDisk(`${id}.data`, {});
        await cluster.pass();
        cluster.use("data", id);
      }),
  ],
];
