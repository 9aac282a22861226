// Chooses a node's packages, and changes its order. A node has an order until it has finished or gone back.

import { defined } from "../../../../proto/base/assert.ts";
import {
  type HostOrder,
  HostOrder_Action as Action,
  type PackageImage,
  type PackageInfo,
  type Upgrade,
  type UpgradeTimes,
} from "../../../../proto/gen/maintenance.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { current, setOrder } from "../run.ts";

export function upgradeOf(view: ReadTx): Upgrade & UpgradeTimes {
  const upgrade = defined(current(view).upgrade, "an upgrade");
  return { ...upgrade, ...defined(upgrade.times, "an upgrade's times") };
}

export function runsVersion(node: NormalizedNode | undefined, version: string): boolean {
  return node?.host?.installed?.version === version;
}

/** Returns the order to prepare, or why the node cannot be upgraded, as the rest of a sentence about it. */
export function firstOrder(
  { host }: NormalizedNode,
  { packages, times, version }: Upgrade,
): Partial<HostOrder> | string {
  if (host === undefined) return "has not reported its host yet: try again, or upgrade it by hand";
  const { installed } = host;
  if (installed === undefined) return "runs from a clone: install a package on it";
  if (!host.hasSystemd) return 'is not started by systemd: run "systemctl enable --now tsswarmd" on it';
  if (host.needsUnlock)
    return "would wait for its unlock key: store the key as a systemd credential and restart its daemon, or turn autolock off";
  if (installed.version.localeCompare(version, "en", { numeric: true }) > 0)
    return `runs ${installed.version}, and cannot be downgraded to ${version}`;
  const find = (info: PackageInfo): PackageImage | undefined =>
    packages.find((each) => each.info !== undefined && packageName(each.info) === packageName(info));
  const next = find({ ...installed, version });
  if (next === undefined) return `needs another package: add ${packageName({ ...installed, version })}`;
  const previous = host.hasPackage ? undefined : find(installed);
  if (!host.hasPackage && previous === undefined)
    return `has no package to roll back to: add --previous ${packageName(installed)}`;
  return { action: Action.PREPARE, next, previous, timeoutMs: times?.timeoutMs ?? 0 };
}

/** Does nothing if the node has no order from this upgrade. */
export function setAction(tx: WriteTx, nodeId: string, action: Action): void {
  const order = orderOf(tx, nodeId);
  if (order !== undefined && order.action !== action) setOrder(tx, nodeId, { ...order, action });
}

export function orderOf(view: ReadTx, nodeId: string): HostOrder | undefined {
  const order = view.nodes.get(nodeId)?.hostOrder;
  return order?.maintenanceId === current(view).id ? order : undefined;
}

/** The name of its file, followed by the version with its build revision. */
export function packageName({ architecture, format, version }: PackageInfo): string {
  const release = version.replace(/-[^-]*$/, "");
  const isAmd64 = architecture === "amd64";
  if (format === "deb") return `tsswarm_${release}_${architecture}.deb (${version})`;
  if (format === "rpm") return `tsswarm-${release}.${isAmd64 ? "x86_64" : "aarch64"}.rpm (${version})`;
  return `tsswarm-${release}-linux-${isAmd64 ? "x64" : architecture}.tar.gz (${version})`;
}
