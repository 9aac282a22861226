// Checks a request to upgrade the cluster, orders its nodes, and stores it.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import {
  Maintenance,
  type MaintenanceResponse,
  MaintenanceStep,
  MaintenanceStep_State as Step,
  type StartUpgradeRequest,
  type Upgrade,
  type UpgradeTimes,
} from "../../../../proto/gen/maintenance.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { levelOfVersion } from "../../../../proto/model/levels.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { theCluster } from "../../../persistence/store/lookups.ts";
import { compareText } from "../../../../proto/base/text.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { setMaintenance } from "../run.ts";
import { packageName, firstOrder, runsVersion } from "./orders.ts";
import { type Operations, blockedError, blockersOf, explain } from "../../../operations/blockers.ts";

/** Each node's step is stored in the cluster's object, so their number is limited. */
export const NODES_MAX = 500;
const PACKAGES_MAX = 32;
const REASONS_MAX = 20;
const HOUR_MS = 3_600_000;
const VERSION = /^\d{1,9}\.\d{1,9}\.\d{1,9}[\w.+~-]{0,64}$/;

export function startUpgrade(
  tx: WriteTx,
  request: StartUpgradeRequest,
  { id, leaderId, operations }: { readonly id: string; readonly leaderId: string; readonly operations: Operations },
): MaintenanceResponse {
  checkPackages(request);
  const { packages, plan, version } = request;
  const nodes = tx.nodes.all().toSorted((a, b) => compareText(nodeName(a), nodeName(b)));
  const heldLevel = Math.min(...nodes.map(({ description }) => levelOfVersion(description.engineVersion)));
  const upgrade = { version, packages, heldLevel, times: checkedTimes(request.times) };
  const blockers = blockersOf(operations, tx, { kind: "upgrade" });
  const [first] = blockers;
  // The nodes' problems would be effects of that upgrade or reboot.
  const restart = blockers.find(({ kind }) => kind === "upgrade" || kind === "reboot");
  if (restart !== undefined) throw blockedError(restart);
  const reasons = [
    ...blockers.map(explain),
    ...(nodes.length > NODES_MAX ? [`the cluster has more than ${NODES_MAX} nodes: upgrade them by hand`] : []),
    ...nodes.flatMap((node) => nodeRejection(node, upgrade) ?? []),
  ];
  if (reasons.length > 0) {
    const message = [`cannot upgrade to ${version}:`, ...reasons.slice(0, REASONS_MAX)].join("\n  ");
    throw first === undefined ? preconditionError(message) : blockedError(first, message);
  }
  const outdated = nodes.filter((node) => !runsVersion(node, version));
  if (outdated.length === 0) throw preconditionError(`every node already runs ${version}`);
  const managers = outdated.filter(isManager).sort((a, b) => Number(a.id === leaderId) - Number(b.id === leaderId));
  const workers = outdated.filter((node) => !isManager(node));
  const ordered = new Set([...workers.slice(0, 1), ...managers, ...workers, ...nodes]);
  const steps = [...ordered].map((node) => newStep(tx, node, version));
  const maintenance = {
    ...Maintenance.create({ id, author: tx.author, startedAtMs: tx.atMs, sinceMs: tx.atMs }),
    upgrade,
    steps,
  };
  const warnings: WarningText[] = [];
  if (managers.length > 0 && nodes.filter(isManager).length < 3)
    warnings.push(
      asWarning(
        "quorum",
        "with fewer than 3 managers, the cluster has no leader while one restarts; containers keep running",
      ),
    );
  if (theCluster(tx).needsLevel > heldLevel)
    warnings.push(
      asWarning(
        "mixed-versions",
        "the cluster already uses newer features than its oldest node has; a node that rolls back cannot run tasks that need them",
      ),
    );
  if (!plan) setMaintenance(tx, maintenance);
  return { maintenance, warnings };
}

export function newStep(tx: WriteTx, node: NormalizedNode, version: string): MaintenanceStep {
  const skipped = runsVersion(node, version) && { state: Step.SKIPPED, message: `it already runs ${version}` };
  return MaintenanceStep.create({ nodeId: node.id, nodeName: nodeName(node), sinceMs: tx.atMs, ...skipped });
}

function isManager({ role }: NormalizedNode): boolean {
  return role === NodeRole.MANAGER;
}

function nodeRejection(node: NormalizedNode, upgrade: Upgrade): string | undefined {
  if (isDown(node)) return `node ${nodeName(node)} is down: start it, or remove it with "tsswarm node rm"`;
  const order = runsVersion(node, upgrade.version) ? undefined : firstOrder(node, upgrade);
  return typeof order === "string" ? `node ${nodeName(node)} ${order}` : undefined;
}

function checkPackages({ packages, plan, version }: StartUpgradeRequest): void {
  if (!VERSION.test(version)) throw invalid('invalid package version: expected one like "1.2.3-1"');
  if (packages.length > PACKAGES_MAX) throw invalid(`an upgrade can have at most ${PACKAGES_MAX} packages`);
  const names = new Set<string>();
  for (const { imageId, info, sha256 } of packages) {
    if (
      info === undefined ||
      !VERSION.test(info.version) ||
      !/^(deb|rpm|archive) (amd64|arm64)$/.test(`${info.format} ${info.architecture}`)
    )
      throw invalid("invalid package: expected a version of a deb, rpm or archive for amd64 or arm64");
    const name = packageName(info);
    if (names.has(name)) throw invalid(`package ${name} is specified twice`);
    names.add(name);
    if (!plan && !/^sha256:[\da-f]{64} [\da-f]{64}$/.test(`${imageId} ${sha256}`))
      throw invalid(`invalid package ${name}: expected an image ID and a SHA-256 checksum`);
  }
}

function checkedTimes(times: UpgradeTimes | undefined): UpgradeTimes {
  const orDefault = (ms: number | undefined, defaultMs: number): number =>
    ms === undefined || ms === 0 ? defaultMs : ms;
  const monitorMs = orDefault(times?.monitorMs, 60_000);
  const timeoutMs = orDefault(times?.timeoutMs, Math.max(300_000, 2 * monitorMs));
  const finishAfterMs = orDefault(times?.finishAfterMs, 24 * HOUR_MS);
  if (monitorMs < 0 || timeoutMs < 2 * monitorMs || timeoutMs > HOUR_MS)
    throw invalid("invalid timeout: it must be at least twice the monitoring time, and at most an hour");
  if (finishAfterMs < 0 || finishAfterMs > 30 * 24 * HOUR_MS) throw invalid("an upgrade must finish within 30 days");
  return { monitorMs, timeoutMs, finishAfterMs };
}
