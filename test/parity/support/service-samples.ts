// One sample for each row of the field table (proto/fields) that several front ends have. Flags and keys are written out here on purpose,
// so that a wrong name in the table fails a test.

import type { Json } from "../../../deploy/docker/json/value.ts";
import type { Requests } from "./service-front-ends.ts";

export interface Sample {
  /** The same setting for each front end that has it. */
  readonly good: Requests;
  /** A value that all of them must reject. */
  readonly bad?: Requests | undefined;
  /** Other settings that this one needs. */
  readonly needs?: Requests;
}

/** The same value for all front ends, or one for each. A flag is repeated for the items of a list. */
type Value = string | number | boolean | readonly string[] | { cli: string | string[]; api?: Json; stack: Json };

export function at(path: string, value: Json): Json {
  return path.split(".").reduceRight((inner, key) => ({ [key]: inner }), value);
}

/** `names` is "FLAG API_PATH STACK_PATH", with "-" where Docker's API lacks the setting. */
export function requests(names: string, value: Value): Requests {
  const [flag = "", api = "", stack = ""] = names.split(" ");
  const each = typeof value === "object" && "cli" in value ? value : { cli: value, api: value, stack: value };
  return {
    cli: [each.cli].flat().map((item) => `${flag}=${item}`),
    ...(api === "-" ? {} : { api: at(api, each.api ?? null) }),
    stack: at(stack, each.stack),
  };
}

function sample(names: string, good: Value, bad?: Value): Sample {
  return { good: requests(names, good), bad: bad === undefined ? undefined : requests(names, bad) };
}

function allowed(name: string, { good, bad }: Sample): Sample {
  return { good, bad, needs: { stackFlags: ["--allow", name] } };
}

export const seconds = (count: number): Value => ({ cli: `${count}s`, api: count * 1e9, stack: `${count}s` });
const mebibytes = (count: number): Value => ({ cli: `${count}m`, api: count * 2 ** 20, stack: `${count}m` });
const cpus = (count: number): Value => ({ cli: String(count), api: count * 1e9, stack: String(count) });
export const pair = (key: string, value: string): Value => ({
  cli: `${key}=${value}`,
  api: { [key]: value },
  stack: { [key]: value },
});
const [WEEK, YEAR] = [7 * 86_400, 365 * 86_400];

const CONTAINER = "TaskTemplate.ContainerSpec";
const HEALTH = `${CONTAINER}.Healthcheck`;
const LIMITS = "TaskTemplate.Resources.Limits";
const RESERVATIONS = "TaskTemplate.Resources.Reservations";
const RESTART = "TaskTemplate.RestartPolicy";
const PLACEMENT = "TaskTemplate.Placement";

const JOB: Requests = {
  cli: ["--mode=replicated-job", "--max-concurrent=1"],
  api: { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } },
  stack: { deploy: { mode: "replicated-job" } },
};
const SCHEDULED: Requests = {
  ...JOB,
  cli: [...(JOB.cli ?? []), "--schedule=@daily"],
  stack: { deploy: { mode: "replicated-job" }, "x-tsswarm": { schedule: "@daily" } },
};
const MEMORY = requests(`--limit-memory ${LIMITS}.MemoryBytes deploy.resources.limits.memory`, mebibytes(64));

function fileSample(noun: string, word: string): Sample {
  return sample(`--${noun} ${CONTAINER}.${word}s ${noun}s`, {
    cli: "source=key,target=/k,uid=1,gid=2,mode=0400",
    api: [{ [`${word}Name`]: "key", File: { Name: "/k", UID: "1", GID: "2", Mode: 0o400 } }],
    stack: [{ source: "key", target: "/k", uid: "1", gid: "2", mode: 0o400 }],
  });
}

function updateSamples(part: string, config: string): Record<string, Sample> {
  // Docker reads a config without Parallelism as 0, so its clients always send it.
  const needs = { api: { [config]: { Parallelism: 1 } } };
  const of = (flag: string, key: string, good: Value, bad: Value): Sample => ({
    ...sample(`--${part}-${flag} ${config}.${key} deploy.${part}_config.${flag.replaceAll("-", "_")}`, good, bad),
    needs,
  });
  return {
    [`${part}.parallelism`]: of("parallelism", "Parallelism", 3, -1),
    [`${part}.delayMs`]: of("delay", "Delay", seconds(2), seconds(YEAR + 1)),
    [`${part}.failureAction`]: of("failure-action", "FailureAction", "continue", "retry"),
    [`${part}.monitorMs`]: of("monitor", "Monitor", seconds(9), seconds(-1)),
    [`${part}.maxFailureRatio`]: of("max-failure-ratio", "MaxFailureRatio", 0.25, 1.5),
    [`${part}.order`]: of("order", "Order", "start-first", "sideways"),
    [`${part}.progressDeadlineMs`]: sample(
      `--${part}-progress-deadline - x-tsswarm.${part}_progress_deadline`,
      0,
      seconds(YEAR + 1),
    ),
  };
}

/** By "section.field". */
export const SAMPLES: Readonly<Record<string, Sample>> = {
  "service.name": { good: { cli: ["--name=mall_web"], api: { Name: "mall_web" }, stack: {}, stackName: "mall" } },
  "service.labels": sample("--label Labels deploy.labels", pair("tier", "web")),
  "service.mode": sample("--mode Mode deploy.mode", { cli: "global", api: { Global: {} }, stack: "global" }),
  "service.onDisconnect": sample("--on-disconnect - x-tsswarm.on_disconnect", "replace-after=10m", "never"),
  "service.anonymousVolumes": sample("--anonymous-volumes - x-tsswarm.anonymous_volumes", "discard", "move"),
  "service.onVolumeUnavailable": sample("--on-volume-unavailable - x-tsswarm.on_volume_unavailable", "empty", "move"),
  "service.minAvailable": sample("--min-available - x-tsswarm.min_available", 0, 100_001),
  "service.autoscale": sample(
    "--autoscale - x-tsswarm.autoscale",
    {
      cli: "min=2,max=5,cpu=0.5,memory=64m,down-delay=1m",
      stack: { min: 2, max: 5, cpu: 0.5, memory: "64m", down_delay: "1m" },
    },
    { cli: "min=6,max=5,cpu=1", stack: { min: 6, max: 5, cpu: 1 } },
  ),
  "service.routes": sample(
    "--route - x-tsswarm.routes",
    {
      cli: "host=A.example,path=/api/,port=80,sticky",
      stack: [{ hosts: "a.example", path: "/api", port: 80, sticky: true }],
    },
    "10.0.0.1:80",
  ),
  "service.rebalance": sample("--rebalance - x-tsswarm.rebalance", "auto=3", "auto=0"),

  "mode.replicas": sample("--replicas Mode.Replicated.Replicas deploy.replicas", 0, 100_001),
  "mode.totalCompletions": {
    ...sample("--replicas Mode.ReplicatedJob.TotalCompletions deploy.replicas", 4, 100_001),
    needs: { ...JOB, stack: { deploy: { mode: "replicated-job" }, "x-tsswarm": { max_concurrent: 1 } } },
  },
  "mode.maxConcurrent": {
    ...sample("--max-concurrent Mode.ReplicatedJob.MaxConcurrent x-tsswarm.max_concurrent", 2, 100_001),
    needs: JOB,
  },
  "schedule.expression": { ...sample("--schedule - x-tsswarm.schedule", "*/5 * * * *", "61 * * * *"), needs: JOB },
  "schedule.timeZone": {
    ...sample("--schedule-time-zone - x-tsswarm.schedule_time_zone", "Europe/Berlin", "Mars/Olympus"),
    needs: SCHEDULED,
  },
  "schedule.concurrency": {
    ...sample("--concurrency-policy - x-tsswarm.concurrency_policy", "replace", "queue"),
    needs: SCHEDULED,
  },

  "task.forceUpdate": { good: { cli: [], cliUpdate: ["--force"], api: { TaskTemplate: { ForceUpdate: 1 } } } },
  "task.networks": sample("--network TaskTemplate.Networks networks", {
    cli: "name=inner,alias=db,alias=web",
    api: [
      { Target: "front", Aliases: ["web"] },
      { Target: "inner", Aliases: ["db", "web"] },
    ],
    stack: { front: null, inner: { aliases: ["db"] } },
  }),

  "container.image": {
    good: { cli: [], cliArgs: ["db:2"], api: at(`${CONTAINER}.Image`, "db:2"), stack: { image: "db:2" } },
    bad: { cliArgs: ["DB::2"], api: at(`${CONTAINER}.Image`, "DB::2"), stack: { image: "DB::2" } },
  },
  "container.labels": sample(`--container-label ${CONTAINER}.Labels labels`, pair("tier", "web")),
  "container.command": sample(`--entrypoint ${CONTAINER}.Command entrypoint`, {
    cli: "sh -c 'a b'",
    api: ["sh", "-c", "a b"],
    stack: "sh -c 'a b'",
  }),
  "container.args": {
    good: {
      cli: [],
      cliArgs: ["web:1", "a", "b"],
      api: at(`${CONTAINER}.Args`, ["a", "b"]),
      stack: { command: "a b" },
    },
  },
  "container.hostname": sample(`--hostname ${CONTAINER}.Hostname hostname`, "www", "a".repeat(65)),
  "container.env": sample(`--env ${CONTAINER}.Env environment`, ["A=1", "B=x=y"], ["=1"]),
  "container.dir": sample(`--workdir ${CONTAINER}.Dir working_dir`, "/srv", "srv"),
  "container.user": sample(`--user ${CONTAINER}.User user`, "app:app", "a:b:c"),
  "container.groups": sample(`--group ${CONTAINER}.Groups group_add`, ["audio"], ["a\nb"]),
  "container.tty": sample(`--tty ${CONTAINER}.TTY tty`, true, "maybe"),
  "container.init": sample(`--init ${CONTAINER}.Init init`, true),
  "container.oomScoreAdj": sample(`--oom-score-adj ${CONTAINER}.OomScoreAdj oom_score_adj`, -5, 1_001),
  "container.readOnly": sample(`--read-only ${CONTAINER}.ReadOnly read_only`, true),
  "container.mounts": sample(
    `--mount ${CONTAINER}.Mounts volumes`,
    {
      cli: "type=bind,src=/a,dst=/b,ro",
      api: [{ Type: "bind", Source: "/a", Target: "/b", ReadOnly: true }],
      stack: ["/a:/b:ro"],
    },
    { cli: "type=tmpfs,dst=b", api: [{ Type: "tmpfs", Target: "b" }], stack: [{ type: "tmpfs", target: "b" }] },
  ),
  "container.secrets": fileSample("secret", "Secret"),
  "container.configs": fileSample("config", "Config"),
  "container.stopSignal": sample(`--stop-signal ${CONTAINER}.StopSignal stop_signal`, "SIGINT", "SIGNONE"),
  "container.stopGraceMs": sample(
    `--stop-grace-period ${CONTAINER}.StopGracePeriod stop_grace_period`,
    seconds(0),
    seconds(WEEK + 1),
  ),
  "container.hosts": sample(
    `--host ${CONTAINER}.Hosts extra_hosts`,
    { cli: "db:10.0.0.1", api: ["10.0.0.1 db"], stack: ["db:10.0.0.1"] },
    { cli: "db:nowhere", api: ["nowhere db"], stack: ["db:nowhere"] },
  ),
  "container.dnsServers": sample(`--dns ${CONTAINER}.DNSConfig.Nameservers dns`, ["10.0.0.2"], ["resolver"]),
  "container.dnsSearch": sample(`--dns-search ${CONTAINER}.DNSConfig.Search dns_search`, ["a.example"], ["a\nb"]),
  "container.dnsOptions": sample(`--dns-option ${CONTAINER}.DNSConfig.Options dns_opt`, ["ndots:2"], ["a\nb"]),
  "container.capabilityAdd": sample(`--cap-add ${CONTAINER}.CapabilityAdd cap_add`, ["CAP_NET_ADMIN"], ["FLY"]),
  "container.capabilityDrop": sample(`--cap-drop ${CONTAINER}.CapabilityDrop cap_drop`, ["ALL"], ["FLY"]),
  "container.ulimits": sample(
    `--ulimit ${CONTAINER}.Ulimits ulimits`,
    { cli: "nofile=1:2", api: [{ Name: "nofile", Soft: 1, Hard: 2 }], stack: { nofile: { soft: 1, hard: 2 } } },
    { cli: "nofile=2:1", api: [{ Name: "nofile", Soft: 2, Hard: 1 }], stack: { nofile: { soft: 2, hard: 1 } } },
  ),
  "container.sysctls": sample(
    `--sysctl ${CONTAINER}.Sysctls sysctls`,
    pair("net.core.somaxconn", "9"),
    pair("vm.swappiness", "1"),
  ),
  "container.noNewPrivileges": sample(`--security-opt ${CONTAINER}.Privileges.NoNewPrivileges security_opt`, {
    cli: "no-new-privileges",
    api: true,
    stack: ["no-new-privileges"],
  }),
  "container.seccomp": allowed(
    "seccomp",
    sample(`--security-opt ${CONTAINER}.Privileges.Seccomp.Mode security_opt`, {
      cli: "seccomp=unconfined",
      api: "unconfined",
      stack: ["seccomp:unconfined"],
    }),
  ),
  "container.apparmor": allowed(
    "apparmor",
    sample(`--security-opt ${CONTAINER}.Privileges.AppArmor.Mode security_opt`, {
      cli: "apparmor=unconfined",
      api: "disabled",
      stack: ["apparmor:unconfined"],
    }),
  ),
  "container.privileged": allowed("privileged", sample("--privileged - privileged", true)),
  "container.devices": allowed(
    "devices",
    sample(
      "--device - devices",
      {
        cli: ["/dev/a", "/dev/b:/dev/c:r"],
        stack: ["/dev/a:/dev/a:rwm", { source: "/dev/b", target: "/dev/c", permissions: "r" }],
      },
      ["dev/a"],
    ),
  ),
  "container.pidMode": allowed("pid", sample("--pid - pid", "host", { cli: "none", stack: ["host"] })),
  "container.ipcMode": allowed("ipc", sample("--ipc - ipc", "host", { cli: "guest", stack: ["host"] })),
  "container.usernsMode": sample("--userns - userns_mode", "private", { cli: "keep-id", stack: ["private"] }),
  "container.allowMetadata": sample("--allow-metadata - x-tsswarm.allow_metadata", true),
  "container.shmBytes": sample("--shm-size - shm_size", mebibytes(128), "much"),
  "container.logDriver": sample("--log-driver TaskTemplate.LogDriver.Name logging.driver", "local"),
  "container.logOptions": sample(
    "--log-opt TaskTemplate.LogDriver.Options logging.options",
    pair("max-file", "2"),
    pair("max-file", "0"),
  ),

  "health.test": sample(`--health-cmd ${HEALTH}.Test healthcheck.test`, {
    cli: "true",
    api: ["CMD-SHELL", "true"],
    stack: "true",
  }),
  "health.intervalMs": sample(
    `--health-interval ${HEALTH}.Interval healthcheck.interval`,
    seconds(3),
    seconds(WEEK + 1),
  ),
  "health.timeoutMs": sample(`--health-timeout ${HEALTH}.Timeout healthcheck.timeout`, seconds(3), seconds(-1)),
  "health.retries": sample(`--health-retries ${HEALTH}.Retries healthcheck.retries`, 2, 1_000_001),
  "health.startPeriodMs": sample(
    `--health-start-period ${HEALTH}.StartPeriod healthcheck.start_period`,
    seconds(3),
    seconds(-1),
  ),
  "health.startIntervalMs": sample(
    `--health-start-interval ${HEALTH}.StartInterval healthcheck.start_interval`,
    seconds(3),
    seconds(-1),
  ),

  "limits.nanoCpus": sample(`--limit-cpu ${LIMITS}.NanoCPUs deploy.resources.limits.cpus`, cpus(0.5), cpus(5_000)),
  "limits.memoryBytes": sample(
    `--limit-memory ${LIMITS}.MemoryBytes deploy.resources.limits.memory`,
    mebibytes(64),
    mebibytes(1),
  ),
  // The flag takes the swap alone, as Docker's does. Compose's key takes memory and swap together.
  "limits.memorySwapBytes": {
    ...sample("--memory-swap TaskTemplate.Resources.SwapBytes memswap_limit", {
      cli: "32m",
      api: 2 ** 25,
      stack: "96m",
    }),
    needs: MEMORY,
  },
  "limits.memorySwappiness": sample(
    "--memory-swappiness TaskTemplate.Resources.MemorySwappiness mem_swappiness",
    0,
    101,
  ),
  "limits.pids": sample(`--limit-pids ${LIMITS}.Pids deploy.resources.limits.pids`, 9, 4_194_305),
  "reservations.nanoCpus": sample(
    `--reserve-cpu ${RESERVATIONS}.NanoCPUs deploy.resources.reservations.cpus`,
    cpus(0.5),
    cpus(-1),
  ),
  "reservations.memoryBytes": sample(
    `--reserve-memory ${RESERVATIONS}.MemoryBytes deploy.resources.reservations.memory`,
    mebibytes(64),
    mebibytes(1),
  ),
  "reservations.generic": sample(
    `--generic-resource ${RESERVATIONS}.GenericResources deploy.resources.reservations.generic_resources`,
    {
      cli: "gpu=2",
      api: [{ DiscreteResourceSpec: { Kind: "gpu", Value: 2 } }],
      stack: [{ discrete_resource_spec: { kind: "gpu", value: 2 } }],
    },
  ),

  "restart.condition": sample(
    `--restart-condition ${RESTART}.Condition deploy.restart_policy.condition`,
    "on-failure",
    "sometimes",
  ),
  "restart.delayMs": sample(
    `--restart-delay ${RESTART}.Delay deploy.restart_policy.delay`,
    seconds(0),
    seconds(YEAR + 1),
  ),
  "restart.maxAttempts": sample(
    `--restart-max-attempts ${RESTART}.MaxAttempts deploy.restart_policy.max_attempts`,
    3,
    -1,
  ),
  "restart.windowMs": sample(
    `--restart-window ${RESTART}.Window deploy.restart_policy.window`,
    seconds(60),
    seconds(-1),
  ),
  "restart.maxDelayMs": sample("--restart-max-delay - x-tsswarm.restart_max_delay", seconds(60), seconds(1)),

  "placement.constraints": sample(
    `--constraint ${PLACEMENT}.Constraints deploy.placement.constraints`,
    ["node.role==worker"],
    ["worker"],
  ),
  "placement.preferences": sample(`--placement-pref ${PLACEMENT}.Preferences deploy.placement.preferences`, {
    cli: "spread=node.labels.zone",
    api: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }],
    stack: [{ spread: "node.labels.zone" }],
  }),
  "placement.maxReplicasPerNode": sample(
    `--replicas-max-per-node ${PLACEMENT}.MaxReplicas deploy.placement.max_replicas_per_node`,
    2,
    -1,
  ),
  "placement.platforms": sample(
    `--platform ${PLACEMENT}.Platforms x-tsswarm.platform`,
    {
      cli: ["linux/amd64", "linux/arm64"],
      api: [
        { OS: "linux", Architecture: "amd64" },
        { OS: "linux", Architecture: "arm64" },
      ],
      stack: ["linux/amd64", "linux/arm64"],
    },
    { cli: "a b", api: [{ OS: "a".repeat(65) }], stack: "a b" },
  ),
  "placement.strategy": sample("--strategy - x-tsswarm.strategy", "binpack", "random"),
  "placement.affinities": sample("--affinity - x-tsswarm.affinity", ["service != db"], ["service=db"]),

  ...updateSamples("update", "UpdateConfig"),
  ...updateSamples("rollback", "RollbackConfig"),

  "endpoint.mode": sample("--endpoint-mode EndpointSpec.Mode deploy.endpoint_mode", "dnsrr", "lvs"),
  "endpoint.bypassFirewall": sample("--bypass-firewall EndpointSpec.BypassFirewall x-tsswarm.bypass_firewall", true),
  "endpoint.ports": sample(
    "--publish EndpointSpec.Ports ports",
    { cli: "8080:80/udp", api: [{ PublishedPort: 8_080, TargetPort: 80, Protocol: "udp" }], stack: ["8080:80/udp"] },
    { cli: "8080:70000", api: [{ PublishedPort: 8_080, TargetPort: 70_000 }], stack: ["8080:70000"] },
  ),
};
