// Generates service specs in Docker's JSON, with absent, empty, zero, default and unusual values for every field.

import { fc } from "../../support/fast-check.ts";
import { someOf } from "./differential.ts";

const any = (...values: readonly unknown[]): fc.Arbitrary<unknown> => fc.constantFrom(...values);
const someItems = (...items: readonly unknown[]): fc.Arbitrary<unknown> => fc.shuffledSubarray([...items]);
const having = (required: object, optional: Parameters<typeof someOf>[0]): fc.Arbitrary<object> =>
  someOf(optional).map((object) => ({ ...required, ...object }));
const itemsOf = (...items: readonly fc.Arbitrary<object>[]): fc.Arbitrary<unknown> =>
  fc.tuple(...items).chain((list) => someItems(...list));

const BOOLEAN = fc.boolean();
const LABELS = any(null, {}, { a: "" }, { b: "2", a: "1" });
const DURATION = any(0, 7, 7e6, 5e9, 1e10, 9e10);
const HEALTH_DURATION = any(0, 1e6, 3e10);

/** The networks, secret and config that the specs use. A name in braces stands for an ID. */
export const REFERENCES = { networks: ["front", "back"], secrets: ["key"], configs: ["settings"] } as const;

const MOUNTS = itemsOf(
  having(
    { Source: "/tmp", Target: "/bind" },
    {
      Type: any("", "bind", "Bind"),
      ReadOnly: BOOLEAN,
      Consistency: any("cached"),
      BindOptions: having(
        { Propagation: "rslave" },
        { Propagation: any("rprivate", "shared"), NonRecursive: BOOLEAN, CreateMountpoint: BOOLEAN },
      ),
    },
  ),
  having({ Type: "bind", Source: "/tmp", Target: "/plain/" }, { BindOptions: someOf({ NonRecursive: BOOLEAN }) }),
  having(
    { Type: "volume", Target: "/data" },
    {
      Source: any("", "data"),
      VolumeOptions: someOf({
        NoCopy: BOOLEAN,
        Labels: LABELS,
        DriverConfig: someOf({ Name: any("", "local"), Options: any({}) }),
      }),
    },
  ),
  having(
    { Type: "tmpfs", Target: "/cache" },
    { TmpfsOptions: someOf({ SizeBytes: any(0, 1 << 20), Mode: any(0, 0o700) }) },
  ),
);

const file = (word: string, name: string): fc.Arbitrary<unknown> =>
  itemsOf(
    fc.record({
      [`${word}ID`]: any(`{${name}}`),
      [`${word}Name`]: any(name),
      File: fc.record({
        Name: any(name, `/etc/${name}`),
        UID: any("0", "33"),
        GID: any("0"),
        Mode: any(0, 0o400, 0o444),
      }),
    }),
  );

const CONTAINER = having(
  { Image: "web:1" },
  {
    Image: any("web", "docker.io/library/web:1", `web:1@sha256:${"a".repeat(64)}`, `web@sha256:${"b".repeat(64)}`),
    Labels: LABELS,
    Command: any(null, [], ["sh", "-c"]),
    Args: any([], ["a b", ""]),
    Hostname: any("", "web-{{.Task.Slot}}"),
    Env: someItems("A=1", "B=", "C", "A=2"),
    Dir: any("", "/srv"),
    User: any("", "33:33"),
    Groups: someItems("audio", "44"),
    Privileges: someOf({
      SELinuxContext: someOf({ Disable: BOOLEAN }),
      Seccomp: someOf({ Mode: any("", "default") }),
      AppArmor: someOf({ Mode: any("default", "disabled") }),
      NoNewPrivileges: BOOLEAN,
    }),
    Init: any(null, true, false),
    StopSignal: any("", "SIGINT", "TERM", "9"),
    TTY: BOOLEAN,
    OpenStdin: BOOLEAN,
    ReadOnly: BOOLEAN,
    Mounts: MOUNTS,
    StopGracePeriod: DURATION,
    Healthcheck: someOf({
      Test: any([], ["NONE"], ["CMD", "true"], ["CMD-SHELL", "exit 0"]),
      Interval: HEALTH_DURATION,
      Timeout: HEALTH_DURATION,
      StartPeriod: HEALTH_DURATION,
      StartInterval: HEALTH_DURATION,
      Retries: any(0, 3),
    }),
    Hosts: someItems("10.0.0.1 db", "10.0.0.2 a b"),
    DNSConfig: someOf({
      Nameservers: someItems("10.0.0.53"),
      Search: someItems("example.test"),
      Options: someItems("ndots:2"),
    }),
    Secrets: file("Secret", "key"),
    Configs: file("Config", "settings"),
    Isolation: any("", "default"),
    Sysctls: any({}, { "net.core.somaxconn": "9" }),
    CapabilityAdd: someItems("CAP_NET_ADMIN", "sys_time"),
    CapabilityDrop: someItems("ALL", "CAP_CHOWN"),
    Ulimits: someItems({ Name: "nofile", Soft: 1024, Hard: 4096 }, { Name: "core" }),
    OomScoreAdj: any(0, -500),
    Unknown: any(1),
  },
);

const AMOUNTS = { NanoCPUs: any(0, 5e8), MemoryBytes: any(0, 1 << 26) };
const NETWORKS = itemsOf(
  having({ Target: "front" }, { Aliases: someItems("a", "b") }),
  having({ Target: "{back}" }, { DriverOpts: any({}) }),
);

const TASK = fc
  .tuple(
    CONTAINER,
    someOf({
      Resources: someOf({
        Limits: someOf({ ...AMOUNTS, Pids: any(0, -1, 100) }),
        Reservations: someOf({
          ...AMOUNTS,
          GenericResources: someItems({ DiscreteResourceSpec: { Kind: "gpu", Value: 1 } }),
        }),
      }),
      RestartPolicy: someOf({
        Condition: any("", "none", "on-failure", "any"),
        Delay: DURATION,
        MaxAttempts: any(0, 3),
        Window: DURATION,
      }),
      Placement: someOf({
        Constraints: someItems("node.role == manager", "node.labels.zone!=a"),
        Preferences: someItems({ Spread: { SpreadDescriptor: "node.labels.zone" } }),
        MaxReplicas: any(0),
        Platforms: someItems({ Architecture: "amd64", OS: "linux" }, { OS: "linux" }),
      }),
      Networks: NETWORKS,
      LogDriver: someOf({ Name: any("json-file", "local"), Options: any({}, { "max-size": "1m" }) }),
      ForceUpdate: any(0, 1, 2 ** 40),
      Runtime: any("", "container"),
    }),
  )
  .map(([ContainerSpec, task]) => ({ ContainerSpec, ...task }));

const UPDATE_CONFIG = someOf({
  Parallelism: any(0, 1, 2),
  Delay: DURATION,
  FailureAction: any("", "pause", "continue"),
  Monitor: DURATION,
  MaxFailureRatio: any(0, 0.1, 1),
  Order: any("", "stop-first", "start-first"),
});

const ENDPOINT = fc.oneof(
  someOf({
    Mode: any("", "vip"),
    Ports: itemsOf(
      having(
        { TargetPort: 80, PublishedPort: 8080 },
        { Name: any("http"), Protocol: any("", "tcp", "udp", "UDP"), PublishMode: any("", "ingress", "host", "Host") },
      ),
      having({ TargetPort: 81 }, { PublishedPort: any(0, 8081) }),
    ),
  }),
  any({ Mode: "dnsrr" }),
);

const COMMON = { Labels: LABELS, EndpointSpec: ENDPOINT };
const SERVICE = someOf({ ...COMMON, UpdateConfig: UPDATE_CONFIG, RollbackConfig: UPDATE_CONFIG });

export type ServiceJson = Readonly<Record<string, unknown>> & {
  readonly TaskTemplate: Readonly<Record<string, unknown>>;
};

/** Two specs with the same mode, so that a service can be updated from one to the other. */
export const SPEC_PAIRS: fc.Arbitrary<readonly [ServiceJson, ServiceJson]> = fc
  .oneof(
    {
      weight: 3,
      arbitrary: any(undefined, {}, { Replicated: {} }, { Replicated: { Replicas: 0 } }, { Global: {} }).map(
        (Mode) => ({ Mode, settings: SERVICE }),
      ),
    },
    any(
      { GlobalJob: {} },
      { ReplicatedJob: {} },
      { ReplicatedJob: { MaxConcurrent: 2 } },
      { ReplicatedJob: { MaxConcurrent: 0, TotalCompletions: 2 } },
    ).map((Mode) => ({ Mode, settings: someOf(COMMON) })),
  )
  .chain(({ Mode, settings }) => {
    const spec = fc.tuple(settings, TASK).map(([service, TaskTemplate]) => ({ ...service, Mode, TaskTemplate }));
    return fc.tuple(spec, spec);
  });

/** Each makes any spec invalid. */
export const MISTAKES: readonly object[] = [
  { Name: "no spaces" },
  { Labels: [] },
  { Mode: { Global: {}, Replicated: {} } },
  { UpdateConfig: { Order: "sideways" } },
  { UpdateConfig: { FailureAction: "panic" } },
  { UpdateConfig: { MaxFailureRatio: 2 } },
  { UpdateConfig: { Delay: -1 } },
  { EndpointSpec: { Mode: "anycast" } },
  { EndpointSpec: { Mode: "dnsrr", Ports: [{ TargetPort: 80, PublishedPort: 80 }] } },
  { TaskTemplate: { Runtime: "other" } },
  { TaskTemplate: { RestartPolicy: { Condition: "always" } } },
  { TaskTemplate: { Resources: { Limits: { MemoryBytes: 1 } } } },
  { TaskTemplate: { Placement: { Constraints: ["zone"] } } },
  { TaskTemplate: { Networks: [{ Target: "absent" }] } },
  { TaskTemplate: { ContainerSpec: { Image: "" } } },
  { TaskTemplate: { ContainerSpec: { Image: "UPPER" } } },
  { TaskTemplate: { ContainerSpec: { Init: "yes" } } },
  { TaskTemplate: { ContainerSpec: { Hostname: "{{" } } },
  { TaskTemplate: { ContainerSpec: { Mounts: [{ Type: "other", Target: "/a" }] } } },
  { TaskTemplate: { ContainerSpec: { Privileges: { SELinuxContext: { Disable: "yes" } } } } },
];
