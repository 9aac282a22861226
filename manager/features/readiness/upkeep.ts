// Finds work that is due on nodes, credentials and settings, in the stored state.

import { X509Certificate } from "node:crypto";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { printUtc } from "../../../proto/base/timestamp.ts";
import type { Risk } from "../../../proto/gen/readiness.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { voterFault } from "../../../proto/model/node-health.ts";
import { isDown, nodeName, nodeNameOf } from "../../../proto/model/node.ts";
import type { MemberInfo } from "../../lifecycle/nodes/members.ts";
import { MIGRATIONS } from "../../lifecycle/migrations/list.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { broken, named, unknown, unprotected } from "./risk.ts";

const DAY_MS = 86_400_000;
const NOTICE_MS = 14 * DAY_MS;
const ROOT_NOTICE_MS = 90 * DAY_MS;

export function* nodeRisks(view: ReadTx, members: readonly MemberInfo[]): Generator<Risk> {
  const nodes = view.nodes.all().filter((node) => !isDown(node));
  const voters = members.filter(({ isLearner }) => !isLearner);
  for (const { nodeId, ...health } of voters)
    if (voterFault(health) === "disk-full")
      yield broken(`manager-disk-full/${nameOf(nodeId)}`, {
        detail: `manager ${nameOf(nodeId)} cannot store changes, because its disk is full, and does not count toward the quorum`,
        remedy: `free space there, or run "tsswarm node demote ${nameOf(nodeId)}"`,
      });
    else if (voterFault(health) === "unreachable" && !isDown(view.nodes.get(nodeId)))
      yield broken(`manager-unreachable/${nameOf(nodeId)}`, {
        detail: `the leader cannot reach manager ${nameOf(nodeId)}`,
        remedy: `check its daemon and its cluster port, or run "tsswarm node demote ${nameOf(nodeId)}"`,
      });
  if (voters.length % 2 === 0)
    yield unprotected("even-managers", {
      detail: `${voters.length} managers survive no more failures than ${voters.length - 1}`,
      remedy: 'run "tsswarm node promote NODE" or "tsswarm node demote NODE"',
    });
  const pending = nodes.filter(({ host }) => host?.rebootRequired === true);
  if (pending.length > 0)
    yield unprotected("reboot-required", {
      detail: `system updates on ${named(pending.map(nodeName))} take effect only after a reboot`,
      remedy: 'run "tsswarm node reboot --all"',
    });
  const versions = Map.groupBy(nodes, ({ description }) => description.engineVersion);
  versions.delete("");
  if (versions.size > 1)
    yield unprotected("mixed-versions", {
      detail: `the nodes run ${named([...versions].map(([version, on]) => `${version} (${named(on.map(nodeName))})`))}`,
      remedy: "install the newest of these versions on the other nodes",
    });

  function nameOf(id: string): string {
    return nodeNameOf(view.nodes, id);
  }
}

export function* expiryRisks(view: ReadTx, now: UnixMs): Generator<Risk> {
  const expires = (atMs: UnixMs): string => `${atMs > now ? "expires" : "expired"} at ${printUtc(atMs)}`;
  // Nodes renew their certificates while a fifth of the lifetime remains, so with less than a sixth left, renewal is
  // late.
  const isDue = ({ expiresAtMs, lifetimeMs }: Readonly<Record<"expiresAtMs" | "lifetimeMs", number>>): boolean =>
    expiresAtMs > 0 && expiresAtMs - now < Math.min(NOTICE_MS, lifetimeMs / 6);
  for (const { credentials, spec, suspended } of view.users.all())
    if (!suspended && credentials[0] !== undefined && isDue(credentials[0]))
      yield unprotected(`expiring/user/${spec.name}`, {
        detail: `the credential of user ${spec.name} ${expires(credentials[0].expiresAtMs)}`,
        remedy: `run "tsswarm user rotate --grace 1d ${spec.name}" and hand over the new context, or remove the user`,
      });
  for (const { rootCa, spec } of view.clusters.all()) {
    const lifetimeMs = spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs;
    const rootAtMs = expiryOf(rootCa.caCertPem);
    const remedy = 'run "tsswarm swarm ca --rotate"';
    if (rootAtMs === undefined)
      yield unknown("unchecked/root-ca", { detail: "the root certificate cannot be read", remedy });
    else if (rootAtMs - now < ROOT_NOTICE_MS)
      yield unprotected("expiring/root-ca", {
        detail: `the cluster's root certificate ${expires(rootAtMs)}`,
        remedy,
      });
    for (const node of view.nodes.all())
      if (
        !isDown(node) &&
        node.certExpiresAtMs !== rootAtMs &&
        isDue({ expiresAtMs: node.certExpiresAtMs, lifetimeMs })
      )
        yield unprotected(`expiring/node/${nodeName(node)}`, {
          detail: `node ${nodeName(node)} has not renewed its certificate, which ${expires(node.certExpiresAtMs)}`,
          remedy: "check its clock, its free disk space and its daemon's log",
        });
  }
}

export function* oldBehaviorRisks(view: ReadTx): Generator<Risk> {
  for (const { oldBehavior } of MIGRATIONS)
    for (const { id, ...texts } of oldBehavior?.(view) ?? []) yield unprotected(id, texts);
}

function expiryOf(pem: Uint8Array): UnixMs | undefined {
  try {
    return new X509Certificate(pem).validToDate.getTime();
  } catch {
    // The caller reports it.
    return undefined;
  }
}
