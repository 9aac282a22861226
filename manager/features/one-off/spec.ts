// Derives the job of a `service run` from a service. Every field is named, so a new setting does not compile until it
// is either inherited or replaced.

import type { RunServiceRequest } from "../../../proto/gen/one-off.ts";
import {
  type ContainerSpec,
  DisconnectPolicy_Action,
  EndpointSpec_Mode,
  type Placement,
  RestartPolicy,
  RestartPolicy_Condition,
  type ServiceSpec,
  type TaskSpec,
  VolumePolicy,
} from "../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { NAME_MAX } from "../../mechanisms/validation/names.ts";
import type { RunMounts } from "./mounts.ts";
import { READ_ONLY_LABEL } from "../../../proto/model/volume/anonymous.ts";
import { keepsAnonymousVolumes } from "../../mechanisms/volumes/anonymous.ts";

type EveryField<T> = { readonly [K in keyof Required<T>]: T[K] };

interface Run extends RunMounts {
  readonly jobId: string;
  readonly request: RunServiceRequest;
}

export interface DerivedRun extends Pick<RunMounts, "notes"> {
  readonly spec: ServiceSpec;
}

/** A node that is down this briefly, as during an upgrade, keeps the command. */
const NODE_DOWN_MS = 60_000;

export function oneOffSpec(service: NormalizedService, run: Run): EveryField<ServiceSpec> {
  const suffix = `-run-${run.jobId.slice(-6)}`;
  return {
    name: service.spec.name.slice(0, NAME_MAX - suffix.length) + suffix,
    labels: stackLabelOf(service.spec),
    task: taskOf(service, run),
    mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1, schedule: undefined } },
    endpoint: { ports: [], mode: EndpointSpec_Mode.DNSRR },
    onDisconnect: { action: DisconnectPolicy_Action.REPLACE, replaceAfterMs: NODE_DOWN_MS },
    onVolumeUnavailable: VolumePolicy.WAIT,
    anonymousVolumes: undefined,
    update: undefined,
    rollback: undefined,
    rebalance: undefined,
    minAvailable: undefined,
    dockerForm: undefined,
    routes: undefined,
    autoscale: undefined,
    backups: undefined,
    scrub: undefined,
    failover: undefined,
  };
}

function taskOf({ id, spec }: NormalizedService, run: Run): EveryField<TaskSpec> {
  const { labels, name, task } = spec;
  const container = containerOf(task.container, run);
  const placement: EveryField<Placement> = {
    ...inherit(task.placement, ["constraints", "platforms", "imagePlatforms", "preferences", "strategy", "beside"]),
    maxReplicasPerNode: 0,
    // The services that they name may be stopped, and an anti-affinity would repel the service's own tasks.
    affinities: [],
    follows: task.networkOf === undefined ? [] : [task.networkOf.service],
  };
  return {
    ...inherit(task, ["limits", "reservations", "discovery", "networkOf"]),
    container: keepsAnonymousVolumes(spec)
      ? { ...container, labels: { ...container.labels, [READ_ONLY_LABEL]: "" } }
      : container,
    placement,
    networks: task.networks.map(({ driverOptions, target }) => ({ target, driverOptions, aliases: [], addresses: [] })),
    restart: RestartPolicy.create({ condition: RestartPolicy_Condition.NONE }),
    forceUpdate: 0,
    composeLifecycle: undefined,
    volumeRenewal: undefined,
    oneOff: { serviceId: id, serviceName: name, serviceLabels: labels, stdin: run.request.stdin, claims: run.claims },
  };
}

function containerOf(container: ContainerSpec, { mounts, request }: Run): EveryField<ContainerSpec> {
  const { args, dir, entrypoint, env, tty, user } = request;
  return {
    ...inherit(container, ["image", "imageDigest", "localImage", "pinsLater", "configs", "groups", "readOnly", "init"]),
    ...inherit(container, ["stopSignal", "stopGraceMs", "hosts", "dnsServers", "dnsSearch", "dnsOptions", "sysctls"]),
    ...inherit(container, ["capabilityAdd", "capabilityDrop", "noNewPrivileges", "privileged", "seccomp", "apparmor"]),
    ...inherit(container, ["ulimits", "oomScoreAdj", "devices", "shmBytes", "pidMode", "ipcMode", "usernsMode"]),
    allowMetadata: container.allowMetadata,
    command: entrypoint.length > 0 ? entrypoint : container.command,
    args: entrypoint.length + args.length > 0 ? args : container.args,
    env: [...container.env, ...env],
    secrets: container.secrets.filter((secret) => !env.some((entry) => entry.split("=")[0] === secret.env)),
    dir: dir || container.dir,
    user: user || container.user,
    tty,
    mounts,
    // Other tasks can resolve a hostname, so the service's is not inherited.
    hostname: "",
    labels: stackLabelOf(container),
    healthcheck: { test: ["NONE"] },
    // The output is not logged, because it may be a database dump or a console session.
    logDriver: "none",
    logOptions: {},
    logConfig: undefined,
  };
}

/** Other labels could make a proxy such as Traefik send requests to the task. */
function stackLabelOf({ labels }: Pick<ServiceSpec, "labels">): Record<string, string> {
  const stack = labels[STACK_LABEL];
  return stack === undefined ? {} : { [STACK_LABEL]: stack };
}

function inherit<T, K extends keyof T>(from: T, keys: readonly K[]): EveryField<Pick<T, K>> {
  return Object.fromEntries(keys.map((key) => [key, from[key]])) as EveryField<Pick<T, K>>;
}
