// Carries out the orders of an upgrade. Every call starts from what is on disk, so it can be interrupted and repeated.

import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import {
  HostOrder,
  HostOrder_Action as Action,
  HostReport_Progress as Progress,
  type PackageInfo,
} from "../../../proto/gen/maintenance.ts";
import { holdStateLevel, releaseStateLevel } from "../host/state-level.ts";
import type { HostDeps, OrderResult } from "./deps.ts";
import { requireSystemd } from "./systemd.ts";

/** The node's latest upgrade. Both of its releases read and write this. */
interface UpgradeRecord {
  readonly id: string;
  /** Set once both packages are stored. */
  readonly prepared?: { readonly next: PackageInfo; readonly previous: PackageInfo };
  /** Once set, it answers every order of this upgrade. */
  readonly outcome?: OrderResult;
  readonly isCleanedUp?: true;
}

const RECORD_FILE = "upgrade.json";
const RESTARTING: OrderResult = { progress: Progress.RESTARTING };

/**
 * Ends any upgrade but this one, whose order is gone, as after a restore. Only a confirmed node keeps the new package.
 * Returns false while that takes.
 */
export async function endOtherUpgrade(deps: HostDeps, id: string | undefined, signal: AbortSignal): Promise<boolean> {
  const record = await read(deps);
  if (record === undefined || record.id === id || record.isCleanedUp) return true;
  const phase = (await deps.installer.status())?.phase;
  const action = phase === "confirmed" || phase === "rolled-back" ? Action.FINISH : Action.ROLL_BACK;
  const { progress } = await advanceUpgrade(deps, HostOrder.create({ maintenanceId: record.id, action }), signal);
  return progress !== Progress.RESTARTING;
}

/** Call it again for as long as the result is RESTARTING. */
export async function advanceUpgrade(deps: HostDeps, order: HostOrder, signal: AbortSignal): Promise<OrderResult> {
  const { installer } = deps;
  const { action, maintenanceId: id } = order;
  const found = await read(deps);
  const record = found?.id === id ? found : await write(deps, { id });
  const end = (outcome: OrderResult): Promise<OrderResult> => cleanUp(deps, { ...record, outcome }, signal);
  if (record.outcome !== undefined) return end(record.outcome);
  const status = await installer.status();
  if (status?.id !== id) {
    if (action === Action.PREPARE) return prepare(deps, { order, record }, signal);
    if (action === Action.INSTALL) return install(deps, { order, record }, signal);
    if (action === Action.ROLL_BACK) return end({ progress: Progress.ROLLED_BACK });
    if (action === Action.FINISH) return end({ progress: Progress.FINISHED });
    throw preconditionError("this node has not installed the package; start the upgrade again");
  }
  const { error, phase } = status;
  if (phase === "rolled-back") {
    // Finishing accepts a package that was installed by hand since.
    if (action !== Action.FINISH) requireRunning(deps, record.prepared?.previous);
    return end({ progress: Progress.ROLLED_BACK, error });
  }
  if (phase === "rolling-back") return { ...RESTARTING, error };
  if (action === Action.ROLL_BACK) {
    await installer.rollBack("the upgrade was rolled back");
    return RESTARTING;
  }
  if (phase === "installing") return RESTARTING;
  if (phase === "confirmed")
    return action === Action.FINISH ? end({ progress: Progress.FINISHED }) : { progress: Progress.CONFIRMED };
  requireRunning(deps, record.prepared?.next);
  if (action === Action.CONFIRM) return (await installer.confirm()) ? { progress: Progress.CONFIRMED } : RESTARTING;
  await deps.verify(signal);
  await deps.checkPulls(signal);
  return { progress: Progress.VERIFIED };
}

interface Step {
  readonly order: HostOrder;
  readonly record: UpgradeRecord;
}

async function prepare(deps: HostDeps, { order, record }: Step, signal: AbortSignal): Promise<OrderResult> {
  const { installed, packages } = deps;
  if (record.prepared !== undefined) return { progress: Progress.PREPARED };
  await requireSystemd(deps.systemd);
  const { next, previous } = order;
  if (
    next?.info === undefined ||
    next.info.format !== installed?.format ||
    next.info.architecture !== installed.architecture
  )
    throw preconditionError("the package has another format or architecture than this node's installation");
  if (previous === undefined) await packages.removeIfDamaged(installed, signal);
  else await packages.fetch(previous, signal);
  if (!packages.has(installed))
    throw preconditionError(`this node has no package of ${installed.version} to return to; pass it with --previous`);
  await packages.fetch(next, signal);
  await write(deps, { ...record, prepared: { next: next.info, previous: installed } });
  return { progress: Progress.PREPARED };
}

async function install(deps: HostDeps, { order, record }: Step, signal: AbortSignal): Promise<OrderResult> {
  const { installer, packages } = deps;
  if (record.prepared === undefined) throw preconditionError("this node lacks the package; start the upgrade again");
  const { next, previous } = record.prepared;
  requireRunning(deps, previous);
  await requireSystemd(deps.systemd);
  await holdStateLevel(deps.stateDir);
  signal.throwIfAborted();
  const files = { next: packages.path(next), previous: packages.path(previous) };
  await installer.start({ ...files, id: record.id, format: next.format, timeoutMs: order.timeoutMs });
  return RESTARTING;
}

async function cleanUp(
  deps: HostDeps,
  record: UpgradeRecord & { readonly outcome: OrderResult },
  signal: AbortSignal,
): Promise<OrderResult> {
  if (record.isCleanedUp) return record.outcome;
  // First, because without the installer's files a repeated order would install the package again.
  await write(deps, record);
  await deps.installer.finish();
  await releaseStateLevel(deps.stateDir, { isFinished: record.outcome.progress === Progress.FINISHED });
  await deps.packages.keepOnly(deps.installed, signal);
  await write(deps, { ...record, isCleanedUp: true });
  return record.outcome;
}

function requireRunning({ installed }: HostDeps, expected: PackageInfo | undefined): void {
  if (installed?.version === expected?.version) return;
  throw preconditionError(
    `the daemon runs ${installed?.version} instead of ${expected?.version}; see "journalctl -u tsswarm-upgrade" on the node`,
  );
}

function read({ stateDir }: HostDeps): Promise<UpgradeRecord | undefined> {
  return readJsonFile<UpgradeRecord>(join(stateDir, RECORD_FILE));
}

async function write({ stateDir }: HostDeps, record: UpgradeRecord): Promise<UpgradeRecord> {
  await writeAtomic(join(stateDir, RECORD_FILE), JSON.stringify(record), { sync: true });
  return record;
}
