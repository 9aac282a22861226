// `tsswarm swarm update`: changes the cluster's settings. The CLI only parses values, and the managers validate them.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { NS_PER_MS, durationNs, parseBytes, parseDuration } from "../../../proto/base/units.ts";
import type { Cluster } from "../../../proto/gen/objects.ts";
import { ClusterSpec, type VolumePolicy } from "../../../proto/gen/specs.ts";
import { changedPools, printPools } from "../../../proto/model/network/pools.ts";
import { confirmingLosses } from "../../client/operations/confirm-losses.ts";
import { untilServed } from "../../client/operations/route/wait.ts";
import { changeCluster } from "../../client/operations/swarm/change.ts";
import { NO_CA } from "../../docker/json/swarm/unsupported.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, inform, print, warnAll } from "../context.ts";
import { addSwitch, addUnsupportedFlags, parseIntegerFlag, validatedBy } from "../options.ts";
import { showProgress } from "../service/progress.ts";
import { CLUSTER_POLICIES, VOLUME_POLICY_FLAG, parseVolumePolicy } from "../volume-policy.ts";
import { type AcmeOptions, addAcmeFlags, changeAcme, readAcme } from "./acme.ts";
import { reportAutolock } from "./autolock.ts";
import { type DefaultLogOptions, addDefaultLogFlags, defaultLogOf, warnOfDefaultLogFlags } from "./default-log.ts";
import { type EncryptionOptions, addEncryptionFlags, encryptionOf, untilEncryptionApplied } from "./encryption.ts";
import { reportIsolation } from "./isolation.ts";
import { type ManagerOptions, changedManagers } from "./managers.ts";
import { type PoolOptions, hasPoolFlags, poolRequestOf } from "./pools.ts";
import { type RaftOptions, addRaftFlags, changedRaft, warnOfRaftFlags } from "./raft-flags.ts";
import { type RedisOptions, redisRequest } from "./redis.ts";
import { type RouterOptions, addRouterFlags, changedRouter, untilRouterFlagsApplied } from "./router.ts";
import { type WebhookOptions, addWebhookFlags, changeWebhooks, readWebhooks } from "./webhook-flags.ts";

/** The settings that `swarm init` and `swarm update` have in common. */
export function addSettings(command: Command): Command {
  addSwitch(command, {
    flag: "--network-isolation",
    help: "Make tasks reachable only through their networks and published ports (default true in new clusters)",
  });
  addEncryptionFlags(command);
  addSwitch(command, { flag: "--autolock", help: "Require an unlock key to start a stopped manager" });
  addRaftFlags(command);
  addDefaultLogFlags(command);
  addRouterFlags(command);
  addAcmeFlags(command);
  return addWebhookFlags(addUnsupportedFlags(command, { "--external-ca <value>": NO_CA }))
    .option(
      "--cert-expiry <duration>",
      "Validity period for node certificates (ns|us|ms|s|m|h) (default 2160h0m0s)",
      validatedBy(parseDuration),
    )
    .option(
      "--dispatcher-heartbeat <duration>",
      "Dispatcher heartbeat period (ns|us|ms|s|m|h) (default 5s)",
      validatedBy(parseDuration),
    )
    .addOption(
      new Option(
        VOLUME_POLICY_FLAG,
        'Default action when the node with a task\'s volume is unavailable ("wait", "empty") (default "wait" in new clusters)',
      )
        .choices(CLUSTER_POLICIES)
        .argParser(validatedBy(clusterPolicy)),
    )
    .option("--task-history-limit <int>", "Task history retention limit (default 5)", validatedBy(historyLimit));
}

export interface SwarmUpdateOptions
  extends
    RaftOptions,
    RouterOptions,
    ManagerOptions,
    AcmeOptions,
    WebhookOptions,
    RedisOptions,
    PoolOptions,
    DefaultLogOptions,
    EncryptionOptions {
  readonly autolock?: boolean;
  readonly imageCheck?: boolean;
  readonly certExpiry?: string;
  readonly dispatcherHeartbeat?: string;
  readonly taskHistoryLimit?: string;
  readonly taskHistoryBytes?: string;
  readonly taskHistoryAge?: string;
  readonly nodePruneAfter?: string;
  readonly trashPeriod?: string;
  readonly yes?: boolean;
  readonly rebootWindow?: string;
  readonly rebootTimeZone?: string;
  readonly onVolumeUnavailable?: string;
  readonly networkIsolation?: boolean;
}

/** Applies the given flags to the spec. Throws InvalidArgument for a malformed value. */
export function changedCluster(spec: ClusterSpec, options: SwarmUpdateOptions): ClusterSpec {
  const { certExpiry, dispatcherHeartbeat, taskHistoryLimit, taskHistoryBytes } = options;
  const { taskHistoryAge, nodePruneAfter, networkIsolation, onVolumeUnavailable } = options;
  return {
    ...spec,
    ...encryptionOf(options),
    addressPools: changedPools(spec, poolRequestOf(options)),
    defaultLog: defaultLogOf(options) ?? spec.defaultLog,
    router: changedRouter(spec.router, options),
    raft: changedRaft(spec.raft, options),
    autolock: options.autolock ?? spec.autolock,
    imageCheck: options.imageCheck ?? spec.imageCheck,
    ...(certExpiry === undefined ? {} : { nodeCertExpiryMs: parseDuration(certExpiry) }),
    ...(dispatcherHeartbeat === undefined ? {} : { heartbeatPeriodMs: parseDuration(dispatcherHeartbeat) }),
    ...(taskHistoryLimit === undefined ? {} : { taskHistoryLimit: historyLimit(taskHistoryLimit) }),
    ...(taskHistoryBytes === undefined ? {} : { taskHistoryBytes: parseBytes(taskHistoryBytes) }),
    ...(taskHistoryAge === undefined ? {} : { taskHistoryAgeMs: parseDuration(taskHistoryAge) }),
    ...(nodePruneAfter === undefined ? {} : { nodePruneAfterMs: parseDuration(nodePruneAfter) }),
    ...(options.trashPeriod === undefined ? {} : { trashPeriodMs: parseTrashPeriod(options.trashPeriod) }),
    rebootWindow: options.rebootWindow === "none" ? "" : (options.rebootWindow ?? spec.rebootWindow),
    rebootTimeZone: options.rebootTimeZone ?? spec.rebootTimeZone,
    ...(networkIsolation === undefined ? {} : { networkIsolation }),
    ...(onVolumeUnavailable === undefined ? {} : { onVolumeUnavailable: clusterPolicy(onVolumeUnavailable) }),
  };
}

export async function updateSwarm(context: Context, options: SwarmUpdateOptions): Promise<void> {
  const { signal } = context;
  // Invalid flags fail before anything changes. Removals are checked later, against the stored settings.
  changedCluster(ClusterSpec.create(), {
    ...options,
    routerConstraintRm: [],
    routerRedirectRm: [],
    routerTrustedProxyRm: [],
  });
  warnOfDefaultLogFlags(context, options);
  warnOfRaftFlags(context, options);
  const webhooks = await readWebhooks(context, options);
  const acme = await readAcme(context, options);
  const control = await context.control();
  const redis = await redisRequest(context, options);
  const flags = Object.keys(options)
    .filter((key) => key !== "yes")
    .map((key) => `--${key.replaceAll(/[A-Z]/g, "-$&").toLowerCase()}`);
  const applied: string[] = [];
  const { dashboardRoute, ...others } = options;
  try {
    if (redis !== undefined) {
      const { warnings } = await control.setRedis(redis, { signal });
      warnAll(context, warnings);
      applied.push(...flags.filter((flag) => flag.startsWith("--redis")));
    }
    const settings = flags.filter(
      (flag) => !/^--(redis|webhook|heartbeat-url|cluster-check|acme|dashboard)/.test(flag),
    );
    if (settings.length > 0) await changeSettings(context, others);
    applied.push(...settings);
    await changeAcme(context, acme);
    applied.push(...flags.filter((flag) => flag.startsWith("--acme")));
    // After ACME, from which its certificate may come.
    if (dashboardRoute !== undefined) await changeSettings(context, { dashboardRoute });
    applied.push(...flags.filter((flag) => flag.startsWith("--dashboard")));
    if (webhooks.monitoring !== undefined) await control.setMonitoring(webhooks.monitoring, { signal });
    applied.push(...flags.filter((flag) => flag === "--heartbeat-url" || flag === "--cluster-check"));
    // Webhook changes print their own results.
    await changeWebhooks(context, webhooks);
  } catch (error) {
    if (applied.length > 0) inform(context, `Swarm updated in part: ${applied.join(", ")} took effect.`);
    if (options.autolock === true && applied.includes("--autolock")) await reportAutolock(context);
    throw error;
  }
  print(context, "Swarm updated.");
  if (options.autolock !== undefined) await reportAutolock(context);
  await untilEncryptionApplied(context, options);
  await untilRouterFlagsApplied(context, options);
  if ((dashboardRoute ?? "none") !== "none" || options.routerRedirectAdd !== undefined)
    await showProgress(context, { quiet: false }, (on) => untilServed(context, { serviceIds: [""] }, on));
  if (options.networkIsolation !== undefined) reportIsolation(context, options.networkIsolation);
}

export async function changeSettings(context: Context, options: SwarmUpdateOptions): Promise<void> {
  const changed = ({ spec = ClusterSpec.create() }: Cluster): ClusterSpec => ({
    ...changedCluster(spec, options),
    managers: changedManagers(spec.managers, options),
  });
  const choice = options.encryptDataPath === undefined ? {} : { setsEncryption: true };
  const { before } = await confirmingLosses({ confirm: confirmUnless(context, options.yes) }, (confirmedLosses) =>
    changeCluster(context, (cluster) => ({
      spec: changed(cluster),
      ...choice,
      ...(confirmedLosses !== undefined && { confirmedLosses }),
    })),
  );
  if (hasPoolFlags(options))
    print(
      context,
      `New networks get ${printPools(changed(before).addressPools)}. Existing networks keep their subnets.`,
    );
}

export function parseTrashPeriod(text: string): number {
  const ms = Math.round((durationNs(text, "compose") ?? 0) / NS_PER_MS);
  if (ms < 1_000)
    throw invalid(`invalid trash period ${JSON.stringify(text)}: expected at least 1s, such as 12h or 7d`);
  return ms;
}

function clusterPolicy(text: string): VolumePolicy {
  return parseVolumePolicy(text, CLUSTER_POLICIES);
}

function historyLimit(text: string): number {
  return parseIntegerFlag(text, { flag: "--task-history-limit", min: 0, max: 999_999_999 });
}
