// The allow-list for a service's spec, down to its container.

import type {
  CronSchedule,
  DisconnectPolicy,
  EndpointSpec,
  GlobalJob,
  GlobalService,
  Placement,
  RebalancePolicy,
  ReplicatedJob,
  ReplicatedService,
  Resources,
  RestartPolicy,
  ScrubSpec,
  ServiceSpec,
  SharedNetwork,
  TaskSpec,
  UpdateConfig,
} from "../../../proto/gen/specs.ts";
import type { AutoscalePolicy } from "../../../proto/gen/route-specs.ts";
import { never } from "../../../proto/base/assert.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { parseAffinity } from "../../../proto/model/service/affinity.ts";
import { CONTAINER_RULES } from "./container-rules.ts";
import { checkAttachment, checkPort } from "./network-rules.ts";
import { checkBackupSchedules } from "./backup-schedules.ts";
import { checkRoutes } from "./route-rules.ts";
import { type Rules, type ServiceScope, applyRules, each, fields } from "./rules.ts";
import { checkTemplates } from "./templates.ts";
import { isFixedPort } from "../../../proto/model/network/port.ts";
import { isPaused, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { specsOf } from "../../../proto/model/service/working-spec.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import { inheritsNoPidsLimit } from "../../lifecycle/services/inherited-pids.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { StackFailover } from "../../../proto/gen/stack-failover.ts";

/** limits.ts checks the totals. */
const resources = fields<Resources>({
  nanoCpus: "any",
  memoryBytes: "any",
  pids: (pids, { before, review }) => {
    if (pids === 0 || pids === before?.task.limits.pids) return;
    if (pids === -1 && inheritsNoPidsLimit(review.original.services.all().find(({ spec }) => spec === before))) return;
    // A node reports its default limit, or 0 if it has none.
    const isAbove = ({ description }: NormalizedNode): boolean => pids > (description.resources?.pids || Infinity);
    if (pids < 0 || review.view.nodes.all().some(isAbove))
      review.requireGrant("a process limit above a node's default", { kind: "pids", value: String(pids) });
  },
  generic: (generic, { review }) => {
    for (const { kind } of generic) review.adminOnly(`the generic resource ${kind}`);
  },
  memorySwapBytes: "any",
  memorySwappiness: "any",
  inheritsPids: "any",
});

const updateConfig = fields<UpdateConfig>({
  parallelism: "any",
  delayMs: "any",
  monitorMs: "any",
  failureAction: "any",
  maxFailureRatio: "any",
  order: "any",
  progressDeadlineMs: "any",
});

const schedule = fields<CronSchedule>({ expression: "any", timeZone: "any", concurrency: "any" });

export const TASK_RULES: Rules<TaskSpec> = {
  container: (container, scope) => {
    applyRules(CONTAINER_RULES, container, scope);
    checkTemplates(container, scope);
  },
  limits: resources,
  reservations: resources,
  restart: fields<RestartPolicy>({
    condition: "any",
    delayMs: "any",
    maxAttempts: "any",
    windowMs: "any",
    maxDelayMs: "any",
  }),
  placement: fields<Placement>({
    constraints: "any",
    maxReplicasPerNode: "any",
    preferences: "any",
    platforms: "any",
    strategy: "any",
    affinities: each(checkAffinity),
    follows: each(checkFollowed),
    beside: checkFollowed,
    imagePlatforms: "any",
  }),
  // A link resolves only what the task could resolve anyway.
  discovery: "any",
  composeLifecycle: "any",
  volumeRenewal: "any",
  // Only the leader sets it.
  oneOff: "any",
  forceUpdate: "any",
  networks: each(checkAttachment),
  networkOf: fields<SharedNetwork>({ service: checkJoined, awaitsHealth: "any" }),
};

export const SERVICE_RULES: Rules<ServiceSpec> = {
  // changes.ts checks the name and the labels.
  name: "any",
  labels: "any",
  task: fields(TASK_RULES),
  mode: checkMode,
  endpoint: fields<EndpointSpec>({ ports: each(checkPort), mode: "any", bypassFirewall: "any" }),
  update: updateConfig,
  rollback: updateConfig,
  onDisconnect: fields<DisconnectPolicy>({ action: "any", replaceAfterMs: "any" }),
  rebalance: fields<RebalancePolicy>({ automatic: "any", movesPerMinute: "any" }),
  minAvailable: "any",
  onVolumeUnavailable: "any",
  anonymousVolumes: "any",
  // changes.ts checks it, even in a reduction.
  dockerForm: "any",
  routes: checkRoutes,
  backups: checkBackupSchedules,
  // It has no more than the service's tasks have, and only on copies.
  failover: fields<StackFailover>({ maxLossMs: "any" }),
  scrub: fields<ScrubSpec>({ command: "any", timeoutMs: "any" }),
  autoscale: fields<AutoscalePolicy>({
    min: "any",
    max: "any",
    downDelayMs: "any",
    idleMs: "any",
    requestsPerSecond: "any",
    nanoCpus: "any",
    memoryBytes: "any",
  }),
};

/** An anti-affinity also keeps the services that it selects off the task's node. */
function checkAffinity(written: string, { review }: ServiceScope): void {
  const { label, text, together, value } = parseAffinity(written);
  const isOwn = label === undefined ? isOwnName(value, review) : review.owns({ labels: { [label]: value } });
  if (!together && !isOwn) review.adminOnly(`the anti-affinity ${text}, which can repel other stacks' services,`);
}

/** A follower restricts where the service that it follows can run. */
function checkFollowed(name: string, { review }: ServiceScope): void {
  if (!isOwnName(name, review)) review.adminOnly(`following service ${name} of another stack`);
}

function isOwnName(name: string, review: ServiceScope["review"]): boolean {
  return review.names.stackOf(name) !== undefined;
}

/**
 * A sidecar gets its target's networks and ports, and reaches whatever listens on its loopback address. So the user
 * needs permission for each version of the target that runs or may run again. A new version has its own review.
 */
function checkJoined(name: string, scope: ServiceScope): void {
  const { review } = scope;
  const target = liveServiceNamed(review.original, name);
  if (target === undefined) return;
  const { id, spec, updateStatus } = target;
  const running = review.view.tasks
    .byService(id)
    .filter(({ status }) => !isTerminal(status.state))
    .map((task) => ({
      ...spec,
      task: task.spec,
      endpoint: { ...spec.endpoint, ports: task.ports.filter(isFixedPort) },
    }));
  const stored = isUpdateInProgress(updateStatus) || isPaused(updateStatus) ? specsOf(target) : [spec];
  review.about(`it shares the network of service ${name}`, () => {
    if (!review.requireOwned(spec)) return;
    for (const version of [...stored, ...running]) {
      const theirs = { ...scope, spec: version, before: version };
      applyRules(TASK_RULES, { ...version.task, networkOf: undefined }, theirs);
      each(checkPort)(version.endpoint.ports, theirs);
      if (version.routes !== undefined) checkRoutes(version.routes, theirs);
    }
  });
}

function checkMode(mode: NonNullable<ServiceSpec["mode"]>, scope: ServiceScope): void {
  switch (mode.$case) {
    case "replicated":
      applyRules<ReplicatedService, ServiceScope>({ replicas: "any" }, mode.value, scope);
      break;
    case "global":
      applyRules<GlobalService, ServiceScope>({}, mode.value, scope);
      break;
    case "replicatedJob":
      applyRules<ReplicatedJob, ServiceScope>(
        { maxConcurrent: "any", totalCompletions: "any", schedule },
        mode.value,
        scope,
      );
      break;
    case "globalJob":
      applyRules<GlobalJob, ServiceScope>({ schedule }, mode.value, scope);
      break;
    default:
      never(mode);
  }
}
